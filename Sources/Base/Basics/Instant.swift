/// A reading of a monotonic clock. It means nothing on another machine, or after a reboot.
///
/// The pure layers take instants from their callers, and the simulator makes up its own. So this is
/// not the standard library's `ContinuousClock.Instant`, which only a clock can create.
package struct Instant: Hashable, Comparable, Sendable {
  /// The clock's origin, which is not after any of its readings.
  package static let zero: Instant = Instant(nanoseconds: 0)
  /// An instant that never comes.
  package static let distantFuture: Instant = Instant(nanoseconds: .max)

  /// The nanoseconds since the clock's origin, as Raft and NIO take them.
  package let nanoseconds: UInt64

  package init(nanoseconds: UInt64) { self.nanoseconds = nanoseconds }

  package static func < (a: Instant, b: Instant) -> Bool { a.nanoseconds < b.nanoseconds }

  /// Returns a later instant, clamped to `zero...distantFuture`.
  package static func + (instant: Instant, span: Duration) -> Instant {
    let change = span.wholeNanoseconds
    let start = instant.nanoseconds
    let room = change < 0 ? start : .max - start
    let distance = min(change.magnitude, room)
    return Instant(nanoseconds: change < 0 ? start - distance : start + distance)
  }

  /// Returns an earlier instant, but none before `zero`.
  package static func - (instant: Instant, span: Duration) -> Instant { instant + (.zero - span) }

  /// Returns how much later the first instant is. The result is negative if it is earlier.
  package static func - (later: Instant, earlier: Instant) -> Duration {
    .nanoseconds(later.nanoseconds) - .nanoseconds(earlier.nanoseconds)
  }

  package static func += (instant: inout Instant, span: Duration) { instant = instant + span }

  /// Returns the time since another instant; zero if that one is later.
  package func elapsed(since start: Instant) -> Duration { self > start ? self - start : .zero }

  /// Returns the next instant that is a whole number of steps after `zero`. Timers that use it wake
  /// together.
  /// - Precondition: `step` is at least a nanosecond.
  package func nextMultiple(of step: Duration) -> Instant {
    Instant(nanoseconds: nanoseconds - nanoseconds % step.nanoseconds) + step
  }
}
