package import Basics
import Membership
package import Platform

/// A clock for several tasks, which moves only while a test waits for a fact.
package final class ManualClock: ServiceClock {
  private static let step = Duration.milliseconds(50)
  /// A fact that has not come about in this many steps never will.
  private static let stepLimit = 10_000

  private let ticks = VersionSignal()

  package init() {}

  package var now: Instant { Instant(nanoseconds: ticks.version) }
  package var wall: Timestamp { timeOfDay.value }
  /// It stands still unless a test sets it.
  package let timeOfDay = Shared(Timestamp(milliseconds: 1_800_000_000_000))

  package func sleep(_ duration: Duration) async -> Bool {
    let end = now + duration
    while case let seen = now, seen < end, !Task.isCancelled {
      await ticks.wait(above: seen.nanoseconds)
    }
    return !Task.isCancelled
  }

  /// Moves the clock in one leap.
  package func advance(by duration: Duration) { ticks.advance(to: (now + duration).nanoseconds) }

  /// Lets time pass until a fact holds, and throws if it never does.
  package func wait(for what: String, moving: Bool = true, _ holds: () throws -> Bool) async throws
  {
    for _ in 0..<Self.stepLimit {
      if try holds() { return }
      if moving { advance(by: Self.step) }
      try await Task.sleep(for: .milliseconds(1))
    }
    throw Failure("waited in vain for \(what)")
  }
}
