// Every agent sends a heartbeat to every control-plane node each second. If the leader misses those
// of a node, it has all control-plane nodes connect to that node's agent and kubelet, again and
// again. Only if none of them gets any sign of life for 8 s is the node down.
//
// All times are those of one node's monotonic clock. Between nodes only durations travel.

package import Membership

/// When a control-plane node last knew each machine to be alive.
package struct SignsOfLife: Sendable {
  /// The time between two heartbeats.
  package static let interval: Duration = .seconds(1)
  private static let patience = Duration.seconds(2)

  private let began: Duration
  private var heartbeats: [NodeID: Duration] = [:]
  private var signs: [NodeID: Duration] = [:]
  /// The machines whose kubelet this node has reached at some time. Others may be behind NAT, where
  /// a stopped agent looks like a dead machine.
  package var reachable: Set<NodeID> = []

  package init(at now: Duration) { began = now }

  package mutating func hear(_ node: NodeID, at time: Duration) {
    heartbeats[node] = time
    note(node, at: time)
  }

  /// Notes that the machine was alive, whether or not its agent was.
  package mutating func note(_ node: NodeID, at time: Duration) {
    signs[node] = max(signs[node] ?? time, time)
  }

  /// Returns the time since the last sign; nil if there never was one.
  package func silence(of node: NodeID, at now: Duration) -> Duration? {
    signs[node].map { now - $0 }
  }

  /// Returns for how long the machine is known to have given no sign.
  package func knownSilence(of node: NodeID, at now: Duration) -> Duration {
    now - (signs[node] ?? began)
  }

  package func isAlive(_ node: NodeID, at now: Duration) -> Bool {
    signs[node].map { now - $0 < Self.patience } ?? false
  }

  package func hearsAgent(_ node: NodeID, at now: Duration) -> Bool {
    heartbeats[node].map { now - $0 < Self.patience } ?? false
  }

  /// Returns whether this node has had a heartbeat of that agent since it started.
  func hasHeard(_ node: NodeID) -> Bool { heartbeats[node] != nil }

  /// Returns whether the agent was heard at some time, but not lately.
  package func missesAgent(_ node: NodeID, at now: Duration) -> Bool {
    hasHeard(node) && !hearsAgent(node, at: now)
  }
}

/// A leader's judgement of which machines are down.
package struct OutageWatch: Sendable {
  package static let downAfter: Duration = .seconds(8)
  /// The time between two looks for suspects.
  package static let lookInterval: Duration = .milliseconds(250)
  /// How long a connection, and the answer of a control-plane node, may take.
  package static let probeLimit: Duration = .seconds(1)
  package static let answerLimit: Duration = .seconds(2)
  /// How long a machine is down before its pods are replaced, or the operator's hook runs.
  package static let grace: Duration = .seconds(20)

  /// What each control-plane node that answered says: when each machine was last alive, by the
  /// clock of the node that asked.
  package typealias Answers = [NodeID: [NodeID: Duration]]

  /// Surveys in a row that found no sign of a machine.
  private struct Streak {
    var first: Duration
    var last: Duration
    var count = 1
  }
  private var streaks: [NodeID: Streak] = [:]
  private var asked: [NodeID: Duration] = [:]

  package init() {}

  /// Returns whether a member sends heartbeats, and has pods to lose.
  package static func watches(_ member: Member) -> Bool {
    member.runs(.kubelet) && !member.record.isKeyless && member.record.reported.hasSettings
  }

  /// Returns the members whose kubelet this node has yet to reach for the first time.
  package static func unreached(in cluster: Cluster, _ signs: SignsOfLife) -> [Member] {
    cluster.nodes.filter { watches($0) && !signs.reachable.contains($0.id) }
  }

  /// Returns the control-plane nodes that a survey asks.
  package static func witnesses(in cluster: Cluster, _ signs: SignsOfLife, at now: Duration)
    -> [Member]
  {
    let outages = cluster.setup.failover.outages
    return cluster.controlPlane.filter { outages[$0.id] == nil || signs.hearsAgent($0.id, at: now) }
  }

  /// Returns the machines to look for now.
  package mutating func suspects(
    among members: [NodeID], _ state: FailoverState, _ signs: SignsOfLife, at now: Duration
  ) -> [NodeID] {
    let due = members.filter { node in
      guard !signs.isAlive(node, at: now) else { return false }
      return asked[node].map { now - $0 >= .seconds(state.outages[node] == nil ? 1 : 10) } ?? true
    }
    for node in due { asked[node] = now }
    return due
  }

  /// Takes in the answers of a survey.
  /// - Returns: whether they suffice to say that a machine gave no sign: they are those of a
  ///   majority, and of every control-plane node whose agent is heard.
  package static func absorb(
    _ answers: Answers, into signs: inout SignsOfLife, _ cluster: Cluster, at now: Duration
  ) -> Bool {
    for (node, time) in answers.values.joined() { signs.note(node, at: time) }
    let voters = cluster.voters
    return 2 * voters.count { answers[$0] != nil } > voters.count
      && cluster.controlPlane.allSatisfy {
        answers[$0.id] != nil || !signs.hearsAgent($0.id, at: now)
      }
  }

  /// Returns the machines that are down, after a survey that began at `start`.
  /// - Parameter unready: the members whose Node is not Ready. That decides for one that has been
  ///   silent since this node started.
  package mutating func judge(
    _ suspects: [NodeID], _ answers: Answers, _ signs: inout SignsOfLife, in cluster: Cluster,
    unready: Set<NodeID>, from start: Duration, to now: Duration
  ) -> [NodeID] {
    let suffices = Self.absorb(answers, into: &signs, cluster, at: now)
    // After a pause of this node, what it knows is old.
    guard now - start < Self.answerLimit * 2 else {
      streaks = [:]
      return []
    }
    let outages = cluster.setup.failover.outages
    streaks = streaks.filter { node, streak in
      now - streak.last < Self.answerLimit * 3 && outages[node] == nil
        && signs.knownSilence(of: node, at: now) > now - streak.first
    }
    guard suffices else { return [] }
    for node in suspects where outages[node] == nil {
      let wasGoneAtStart = !signs.hasHeard(node) && unready.contains(node)
      let isKnown = signs.reachable.contains(node) || wasGoneAtStart
      guard isKnown, signs.knownSilence(of: node, at: now) > now - start else { continue }
      let old = streaks[node]
      streaks[node] = Streak(first: old?.first ?? start, last: now, count: (old?.count ?? 0) + 1)
    }
    let down = suspects.filter { node in
      guard let streak = streaks[node], streak.count >= 3, now - streak.first >= .seconds(4)
      else { return false }
      return signs.knownSilence(of: node, at: now) >= Self.downAfter
        && !Self.mayBeAway(node, in: cluster)
    }
    guard !down.isEmpty else { return [] }
    // If most vanish together, the network is the likelier cause, and the rest has no room.
    let running = cluster.nodes.count { Self.watches($0) && outages[$0.id] == nil }
    return streaks.count > 1 && 2 * streaks.count > running ? [] : down
  }

  /// Returns whether an operator has announced that a node is away.
  package static func mayBeAway(_ id: NodeID, in cluster: Cluster) -> Bool {
    if cluster.node(id)?.maintenance != nil { return true }
    // A reboot that is paused may stay so for good.
    guard let rollout = cluster.setup.rollout, rollout.isMoving else { return false }
    return rollout.plan.task == .reboot && rollout.position.step?.node == id
  }
}
