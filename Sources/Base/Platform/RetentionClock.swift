package import Basics

/// The time by which data expires. It follows the wall clock, but takes a jump ahead only once that
/// has lasted for as long as the data is kept. So no jump makes data expire early.
package struct RetentionClock: Sendable {
  /// How far ordinary corrections move a clock.
  private static let tolerance = Duration.seconds(60)

  /// The trusted wall time at the monotonic clock's origin.
  private var origin: Timestamp?
  private var aheadSince: Instant?

  package init() {}

  /// Returns the time now.
  /// - Parameter latest: the latest time that the first call believes; nil for any.
  package mutating func now(
    on clock: any ServiceClock, retention: Duration, latest: Timestamp? = nil
  ) -> Timestamp {
    let wall = clock.wall
    let now = clock.now
    let elapsed = now - Instant.zero
    var trusted = origin ?? min(wall, latest ?? wall) - elapsed
    aheadSince = wall - elapsed > trusted + Self.tolerance ? aheadSince ?? now : nil
    if let aheadSince, now - aheadSince >= retention { trusted = wall - elapsed }
    origin = trusted
    return min(wall, trusted + elapsed)
  }
}
