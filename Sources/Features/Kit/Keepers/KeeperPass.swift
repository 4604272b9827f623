import Basics
package import Logging
package import Platform
package import Projections

/// What a keeper gets for one pass, and what it has found.
package struct KeeperPass: Sendable {
  /// The name of this node.
  package let node: String
  package let clock: any ServiceClock
  package let logger: Logger
  /// Whether the last pass has thrown, and whether that fails the condition already.
  package let isRetry: Bool
  package let hasLastingFailure: Bool

  private(set) var findings: [Condition] = []
  private(set) var pause: Duration?
  private(set) var isSkipped = false

  /// Reports a problem that is certain. It stands until a pass ends without it.
  package mutating func report(_ alert: Alert) { findings.append(Condition(failing: alert)) }

  /// Reports a problem that counts once all passes have had it for some time.
  package mutating func suspect(
    _ alert: Alert, gracePeriod: Duration = Condition.defaultGracePeriod
  ) {
    findings.append(Condition(unknown: alert, since: clock.now, gracePeriod: gracePeriod))
  }

  /// Says that the condition does not apply to this node now.
  package mutating func skip() { isSkipped = true }

  /// Asks for the next pass, even without a signal. The shortest time counts. The pass may
  /// come up to a second sooner, together with other work.
  package mutating func again(after time: Duration) { pause = min(pause ?? time, time) }
}
