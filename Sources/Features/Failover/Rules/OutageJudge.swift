// Every agent sends a heartbeat to every control-plane node each second. If the leader misses those
// of a node, it has all control-plane nodes connect to that node's agent and kubelet, again and
// again. After one such survey without a sign of life the node is missing. Only if none of them
// gets any sign for 8 s is it down.
//
// All times are those of one node's monotonic clock. Between nodes only durations travel.

package import Basics
package import Membership

/// A leader's judgement of which machines are down.
package struct OutageJudge: Sendable {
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
  package typealias Answers = [NodeID: [NodeID: Instant]]

  /// Surveys in a row that found no sign of a machine.
  private struct Streak {
    var first: Instant
    var last: Instant
    var count = 1
  }
  private var streaks: [NodeID: Streak] = [:]
  private var asked: [NodeID: Instant] = [:]

  package init() {}

  /// Returns whether a member sends heartbeats, and has pods to lose.
  package static func watches(_ member: Member) -> Bool {
    member.runs(.kubelet) && !member.record.hasNoNodeKey && !member.record.isOutdated
  }

  /// Returns the members whose kubelet this node has yet to reach for the first time.
  package static func unreached(in cluster: Cluster, _ signs: LastContacts) -> [Member] {
    cluster.nodes.filter { watches($0) && !signs.reachable.contains($0.id) }
  }

  /// Returns the control-plane nodes that a survey asks.
  package static func witnesses(in cluster: Cluster, _ signs: LastContacts, at now: Instant)
    -> [Member]
  {
    let outages = cluster.setup.failover.outages
    return cluster.controlPlane.filter { outages[$0.id] == nil || signs.hearsAgent($0.id, at: now) }
  }

  /// Returns the machines to look for now.
  package mutating func suspects(
    among members: [NodeID], _ state: FailoverState, _ signs: LastContacts, at now: Instant
  ) -> [NodeID] {
    let due = members.filter { node in
      guard signs.isOverdue(node, at: now) else { return false }
      return asked[node].map { now - $0 >= .seconds(state.outages[node] == nil ? 1 : 10) } ?? true
    }
    for node in due { asked[node] = now }
    return due
  }

  /// Returns whether a survey has to wait for more answers. It does not once all suspects are
  /// found, nor for a witness that the asking node has itself looked for in vain.
  /// - Parameter awaited: the witnesses that have neither answered nor failed.
  package static func waits(
    for awaited: Set<NodeID>, suspects: [NodeID], _ signs: LastContacts, from start: Instant,
    to now: Instant
  ) -> Bool {
    let silent = suspects.filter { signs.knownSilence(of: $0, at: now) >= now - start }
    return !silent.isEmpty && !awaited.isSubset(of: silent)
  }

  /// Takes in the answers of a survey.
  /// - Returns: whether they suffice to say that a machine gave no sign: they are those of a
  ///   majority, and of every control-plane node whose agent is heard.
  package static func absorb(
    _ answers: Answers, into signs: inout LastContacts, _ cluster: Cluster, at now: Instant
  ) -> Bool {
    for (node, time) in answers.values.joined() { signs.note(node, at: time) }
    let voters = cluster.voters
    return 2 * voters.count { answers[$0] != nil } > voters.count
      && cluster.controlPlane.allSatisfy {
        answers[$0.id] != nil || !signs.hearsAgent($0.id, at: now)
      }
  }

  /// Returns the machines that are down, after a survey that began at `start`, and notes in `signs`
  /// which ones are missing.
  /// - Parameter unready: the members whose Node is not Ready. That decides for one that has been
  ///   silent since this node started.
  package mutating func judge(
    _ suspects: [NodeID], _ answers: Answers, _ signs: inout LastContacts, in cluster: Cluster,
    unready: Set<NodeID>, from start: Instant, to now: Instant
  ) -> [NodeID] {
    let suffices = Self.absorb(answers, into: &signs, cluster, at: now)
    // After a pause of this node, its signs of life are outdated.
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
    let unfound = suspects.filter { signs.knownSilence(of: $0, at: now) > now - start }
    signs.vanished.formUnion(unfound)
    for node in unfound where outages[node] == nil {
      let wasGoneAtStart = !signs.hasHeard(node) && unready.contains(node)
      guard signs.reachable.contains(node) || wasGoneAtStart else { continue }
      let old = streaks[node]
      streaks[node] = Streak(first: old?.first ?? start, last: now, count: (old?.count ?? 0) + 1)
    }
    let silent = suspects.filter { streaks[$0] != nil && !Self.mayBeAway($0, in: cluster) }
    guard !silent.isEmpty else { return [] }
    // If most machines vanish together, the network is the likelier cause. The remaining machines
    // would also have no room for their pods.
    let running = cluster.nodes.count { Self.watches($0) && outages[$0.id] == nil }
    guard streaks.count == 1 || 2 * streaks.count <= running else { return [] }
    var down: [NodeID] = []
    for node in silent {
      guard let streak = streaks[node] else { continue }
      let silence = signs.knownSilence(of: node, at: now)
      signs.missing.miss(node, since: streak.first, silence: silence, at: now)
      if streak.count >= 3, now - streak.first >= .seconds(4), silence >= Self.downAfter {
        down.append(node)
      }
    }
    return down
  }

  /// Returns whether an operator has announced that a node is away.
  package static func mayBeAway(_ id: NodeID, in cluster: Cluster) -> Bool {
    if cluster.node(id)?.maintenance != nil { return true }
    // A reboot that is paused may stay so for good.
    guard let rollout = cluster.setup.rollout, rollout.isMoving else { return false }
    return rollout.plan.task == .reboot && rollout.position.step?.node == id
  }
}
