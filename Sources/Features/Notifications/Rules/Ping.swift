package import Basics
package import Membership
package import Projections

/// When a leader whose cluster takes writes calls `notify.ping`.
package struct Ping: Sendable {
  /// The time between two calls.
  private static let interval = Duration.seconds(60)
  /// The conditions that fail while pings or messages do not get through.
  package static let condition: ConditionID = "notify-ping"
  package static let messageCondition: ConditionID = "notify"

  /// The earliest time of the next call.
  package private(set) var next = Instant.zero
  private var lastLook: (term: UInt64, instant: Instant, wall: Timestamp)?

  package init() {}

  /// Takes a leader's look at its cluster. After an election or a standstill it vouches for nothing
  /// until it can have learned which disks are slow or full.
  package mutating func look(at cluster: Cluster, now: Instant, wall: Timestamp) {
    let hasWatched = lastLook.map { last in
      last.term == cluster.term && max(now - last.instant, wall - last.wall) < MessageQueue.delay
    }
    if hasWatched != true { next = max(next, now + MessageQueue.delay) }
    lastLook = (cluster.term, now, wall)
  }

  /// Notes a call that has arrived.
  package mutating func noteCall(at now: Instant) { next = now + Self.interval }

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
