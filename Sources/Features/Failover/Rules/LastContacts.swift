package import Basics
package import Membership

/// When a control-plane node last knew each machine to be alive.
package struct LastContacts: Sendable {
  /// A heartbeat is noted up to a quarter of a second late.
  private static let overdueAfter = Duration.milliseconds(1400)
  private static let timeout = Duration.seconds(2)

  private let began: Instant
  private var heartbeats: [NodeID: Instant] = [:]
  private var signs: [NodeID: Instant] = [:]
  /// The machines whose kubelet this node has reached at some time. Others may be behind NAT, where
  /// a stopped agent looks like a dead machine.
  package var reachable: Set<NodeID> = []
  /// Only a leader finds machines missing.
  package var missing: MissingNodes = .init()
  /// The machines whose agents can read none of their volumes.
  package var deadDisks: Set<NodeID> = []
  /// The names of the machines whose agents have stopped in order.
  package var stoppedAgents: Set<String> = []
  /// The machines that a survey has not found since their last heartbeat. One that answers again
  /// may be booting.
  package var vanished: Set<NodeID> = []

  package init(at now: Instant) { began = now }

  package mutating func hear(_ node: NodeID, at time: Instant) {
    heartbeats[node] = time
    vanished.remove(node)
    note(node, at: time)
  }

  /// Notes that the machine was alive, whether or not its agent was.
  package mutating func note(_ node: NodeID, at time: Instant) {
    signs[node] = max(signs[node] ?? time, time)
    missing.noteSign(of: node, at: time)
  }

  /// Returns the time since the last sign; nil if there never was one.
  package func silence(of node: NodeID, at now: Instant) -> Duration? {
    signs[node].map { now - $0 }
  }

  /// Returns for how long the machine is known to have given no sign.
  package func knownSilence(of node: NodeID, at now: Instant) -> Duration {
    now - (signs[node] ?? began)
  }

  package func isAlive(_ node: NodeID, at now: Instant) -> Bool {
    signs[node].map { now - $0 < Self.timeout } ?? false
  }

  /// Returns whether it is time to look for the machine.
  package func isOverdue(_ node: NodeID, at now: Instant) -> Bool {
    signs[node].map { now - $0 >= Self.overdueAfter } ?? true
  }

  /// Returns whether the last heartbeat is so recent that nobody has to connect to the machine.
  package func hasFreshHeartbeat(_ node: NodeID, at now: Instant) -> Bool {
    heartbeats[node].map { now - $0 < Outage.heartbeatInterval } ?? false
  }

  package func hearsAgent(_ node: NodeID, at now: Instant) -> Bool {
    heartbeats[node].map { now - $0 < Self.timeout } ?? false
  }

  /// Returns whether this node has had a heartbeat of that agent since it started.
  func hasHeard(_ node: NodeID) -> Bool { heartbeats[node] != nil }

  /// Returns whether the agent was heard at some time, but not lately.
  package func missesAgent(_ node: NodeID, at now: Instant) -> Bool {
    hasHeard(node) && !hearsAgent(node, at: now)
  }
}
