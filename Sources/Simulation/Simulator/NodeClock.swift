// Simulated clocks.

package import Basics
import Membership
import Raft
import Replication

/// The clocks of one machine. The monotonic one starts anywhere at each boot and runs slightly fast
/// or slow; the wall clock is off and may jump.
package struct NodeClock {
  /// How many microseconds pass on this clock in one second.
  var rate: UInt64
  /// What the monotonic clock showed at `start`, in nanoseconds.
  var base: UInt64
  /// The true time of the boot.
  var start: UInt64
  /// Milliseconds by which the wall clock is ahead of the true time.
  package var offset: Int64

  private static let parts: UInt64 = 1_000_000
  /// The true wall time at which the world starts, 2026-01-01, in milliseconds.
  static let epoch: Int64 = 1_767_225_600_000

  /// The division comes first, since the product would overflow after five hours.
  func monotonic(at time: UInt64) -> UInt64 {
    let (whole, rest) = (time - start).quotientAndRemainder(dividingBy: Self.parts)
    return base + whole * rate + rest * rate / Self.parts
  }

  func clock(at time: UInt64) -> ClockReading {
    let wall = Self.wall(at: time).milliseconds + offset
    return ClockReading(
      monotonic: Instant(nanoseconds: monotonic(at: time)), wall: Timestamp(milliseconds: wall))
  }

  /// Returns the first moment of true time at which the monotonic clock shows `reading`.
  func time(of reading: UInt64) -> UInt64 {
    guard reading > base else { return start }
    // No deadline is months away.
    guard reading - base < 10_000_000 * second else { return .max }
    let (whole, rest) = (reading - base).quotientAndRemainder(dividingBy: rate)
    return start + whole * Self.parts + (rest * Self.parts + rate - 1) / rate
  }

  /// Returns what a correct wall clock shows.
  package static func wall(at time: UInt64) -> Timestamp {
    Timestamp(milliseconds: epoch + Int64(time / millisecond))
  }
}
