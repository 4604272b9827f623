package import Basics

/// Allows a repair at once, and ever more rarely while it does not help.
package struct RepairPacing: Sendable {
  private static let firstPause = Duration.seconds(30)
  private static let longestPause = Duration.seconds(3600)

  private var pause = firstPause
  private var next: Instant?

  package init() {}

  /// Returns whether to repair now.
  package mutating func isDue(isFailing: Bool, at now: Instant) -> Bool {
    guard isFailing else {
      self = RepairPacing()
      return false
    }
    if let next, now < next { return false }
    next = now + pause
    pause = min(pause * 2, Self.longestPause)
    return true
  }
}
