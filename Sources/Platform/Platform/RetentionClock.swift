package import Basics

/// The time by which data expires. It follows the wall clock, but takes a jump ahead only once that
/// has lasted for as long as the data is kept. So no jump makes data expire early.
package struct RetentionClock: Sendable {
  /// The milliseconds by which ordinary corrections move a clock.
  private static let tolerance: Int64 = 60_000

  /// The trusted wall time minus the monotonic time, in milliseconds.
  private var offset: Int64?
  private var aheadSince: Duration?

  package init() {}

  /// Returns the time now.
  /// - Parameter latest: the latest time that the first call believes; nil for any.
  package mutating func now(
    on clock: any ServiceClock, retention: Duration, latest: Timestamp? = nil
  ) -> Timestamp {
    let wall = clock.wall.milliseconds
    let elapsed = Int64(clock.now / 1_000_000)
    var trusted = offset ?? min(wall, latest?.milliseconds ?? wall) - elapsed
    aheadSince = wall - elapsed > trusted + Self.tolerance ? aheadSince ?? clock.time : nil
    if let aheadSince, clock.time - aheadSince >= retention { trusted = wall - elapsed }
    offset = trusted
    return Timestamp(milliseconds: min(wall, trusted + elapsed))
  }
}
