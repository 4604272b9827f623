package import Basics
package import Membership
package import Projections

/// When a leader whose cluster takes writes calls `notify.ping`.
package enum Ping {
  /// The time between two calls.
  package static let interval: Duration = .seconds(60)
  /// The conditions that fail while pings or messages do not get through.
  package static let condition: ConditionID = "notify-ping"
  package static let messageCondition: ConditionID = "notify"

  /// A lesser trouble stops the pings only if no message can tell of it. Pings that have stopped
  /// say nothing about a later outage.
  package static func isAllowed(in cluster: Cluster, at now: Timestamp) -> Bool {
    // The trouble of a failing ping does not count, or it could never end.
    let concerns = Concern.all(in: cluster, at: now).filter {
      !$0.isExcused && $0.trouble.key.condition != condition.name
    }
    let canSend =
      cluster.setup[\.notifyURL] != nil
      && !concerns.contains { $0.trouble.key.condition == messageCondition.name }
    return concerns.allSatisfy { canSend && $0.impact < .api }
  }
}
