// Explains why a node leads: its election, and what the log says about the time before it.

import Basics
import Membership
import Projections

extension Why {
  static func leader(_ history: EventHistory, _ state: Cluster) throws -> Why {
    guard let leader = state.leader,
      let election = try history.last(atOrBefore: state.lastIndex, types: [.leaderElected])
    else {
      let beginning = try history.last(
        atOrBefore: state.lastIndex, types: [.clusterFormed, .clusterImported, .clusterRecovered])
      return try Why(
        history, verdict: ["no leader is recorded: nobody was elected yet"],
        citing: [(beginning?.index, "the cluster begins here")], depth: 0)
    }
    let name = state.name(of: leader)
    let isHere = state.node(leader)?.isActive == true
    var verdict = [
      "\(name) \(isHere ? "leads" : "led last,") in term \(state.term), since "
        + "\(position(election.index, election.envelope.time)), as recorded"
        + (isHere ? "" : "; \(name) is no member any more, and nobody was elected since"),
      try history.count(ofElectionsThrough: state),
    ]
    var citations: [Citation] = [(election.index, "\(name) leads from here on")]
    guard election.index > history.first, try history.knowsState(at: election.index - 1) else {
      verdict.append("\(history.source.name) holds nothing that was before that election")
      return try Why(history, verdict: verdict, citing: citations, depth: 0)
    }
    let before = try history.state(at: election.index - 1)
    if let old = before.leader {
      let earlier = try history.last(atOrBefore: election.index - 1, types: [.leaderElected])
      citations.append((earlier?.index, "\(before.name(of: old)) led from here on"))
      var reasons = try history.reasons(for: election, before, old)
      if old != leader {
        reasons += try history.suspicion(of: old, after: election, through: state)
      }
      if case .leaderElected(let elected) = election.envelope.event,
        let reason = elected.reason(in: before)
      {
        verdict.append("\(name) was elected because \(reason)")
      } else if reasons.isEmpty {
        verdict.append(
          old == leader
            ? "no event says why \(name), which led before as well, was elected anew"
            : "no event says why the leadership changed from \(before.name(of: old))")
      }
      verdict += reasons.map(\.verdict)
      citations += reasons.map { ($0.index, $0.words) }
    } else if let mark = before.recovery, mark.incarnation == before.incarnation,
      mark.index > history.first, try history.knowsState(at: mark.index - 1)
    {
      let recovery = try history.event(at: mark.index)
      let lost = try history.state(at: mark.index - 1)
      verdict.append(
        "\(name) leads because \(recovery.envelope.actor) overrode a lost quorum at "
          + position(mark.index, recovery.envelope.time)
          + (lost.leader.map { "; \(lost.name(of: $0)) led before" } ?? ""))
      if let gap = try history.gap(endedBy: recovery) { verdict.append(gap.sentence) }
      citations.append((mark.index, "the recovery"))
    } else {
      verdict.append("nobody led before that election: no other is recorded of this cluster")
      citations.append((election.index - 1, "the cluster begins here"))
    }
    return try Why(history, verdict: verdict, citing: citations, depth: 1)
  }
}

/// An event, how it relates to the question, and a sentence about it.
private typealias Reason = (index: UInt64, words: String, verdict: String)

extension EventHistory {
  /// Describes how many elections there were, without reading all of a long history.
  fileprivate func count(ofElectionsThrough state: Cluster) throws -> String {
    let (found, start) = try elections(through: state.lastIndex)
    let number = counted(found.count, "election")
    let words = "\(number) \(found.count == 1 ? "is" : "are") recorded "
    return start == 1
      ? words + "up to index \(state.lastIndex)"
      : words + "from index \(start) on; by the term there were \(state.term) in all, or fewer"
  }

  /// Returns what the event or the gap directly before an election says about the previous leader.
  fileprivate func reasons(
    for election: RecordedEvent, _ before: Cluster, _ old: NodeID
  ) throws -> [Reason] {
    let last = try event(at: election.index - 1)
    let name = before.name(of: old)
    var cause = last
    // A leader that lost its vote leads until the joint configuration ends.
    if last.envelope.event.type == .rolesSettled, try knowsState(at: last.index - 1),
      let joint = try state(at: last.index - 1).joint?.index, joint >= first
    {
      cause = try event(at: joint)
    }
    var reasons: [Reason] = []
    if let act = cause.envelope.event.endOfLeadership(of: old) {
      let actor = cause.envelope.actor
      let by = NodeID(actor).map { before.name(of: $0) } ?? actor
      reasons.append(
        (
          cause.index, "\(name), which led, \(act)",
          "directly before that election \(name), which led, \(act): "
            + "\(Why.position(cause.index, cause.envelope.time)) by \(by)"
        ))
    }
    if let gap = try gap(endedBy: election) {
      reasons.append(
        (last.index, "nothing was recorded from here on until the election", gap.sentence))
    }
    return reasons
  }

  /// Returns the suspicion of the old leader, if the new one had no contact with it from the start.
  fileprivate func suspicion(
    of old: NodeID, after election: RecordedEvent, through state: Cluster
  ) throws -> [Reason] {
    let start = election.envelope.time
    let silence = state.policy.suspectDelay
    var found: RecordedEvent?
    try forEachEvent(from: election.index + 1, through: state.lastIndex) { recorded in
      guard recorded.envelope.time - start < silence * 2 else { return false }
      if case .nodeSuspected(let suspected) = recorded.envelope.event, suspected.node == old {
        found = recorded
      }
      return found == nil
    }
    guard let found else { return [] }
    let name = state.name(of: old)
    let time = found.envelope.time
    return [
      (
        found.index, "\(name), which led before, was out of contact",
        "\(name), which led before, was suspected at \(Why.position(found.index, time)), "
          + "\(roundedDuration(time - start)) after that election, "
          + "after \(roundedDuration(silence)) of silence or more"
      )
    ]
  }
}

extension Event {
  /// Describes how the event took the leadership from a node; nil if it did not.
  fileprivate func endOfLeadership(of node: NodeID) -> String? {
    switch self {
    case .maintenanceEntered(let entered) where entered.node == node: "was taken into maintenance"
    case .nodeLeft(let left) where left.node == node: "left"
    case .nodeRemoved(let removed) where removed.node == node: "was removed"
    case .nodeReplaced(let replaced) where replaced.node == node: "was replaced"
    case .nodeDemoted(let demoted) where demoted.node == node: "became a worker"
    case .roleAssigned(let assigned)
    where assigned.assignments.contains { $0.node == node && $0.role != .voter }:
      "lost its vote"
    default: nil
    }
  }
}
