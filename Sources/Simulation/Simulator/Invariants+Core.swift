// Invariants of a single node's state. Breaking one may have no visible effect for a long time.

import Membership
import Raft
import Replication

extension Invariants {
  /// Adds up how long a leader has been running. A gap longer than a heartbeat is a pause, and
  /// counts as one heartbeat.
  func countLeadingTime(_ node: SimulatedNode, at reading: UInt64) {
    let gap = reading - min(reading, node.seen.lastTurn)
    node.seen.lastTurn = reading
    if node.seen.leads { node.seen.ledFor += min(gap, 250 * millisecond) }
  }

  /// Checks a node that has just started to campaign.
  func checkCampaign(
    _ node: SimulatedNode, _ running: SimulatedNode.RunningAgent
  ) throws(Violation) {
    let raft = running.raft
    let open = node.seen.changes.filter { $0 > raft.appliedIndex && $0 <= raft.commitIndex }
    guard open.isEmpty else {
      throw Violation(
        .readyCandidate, "\(node.name) campaigns in term \(raft.term), changes unapplied: \(open)")
    }
  }

  func checkDurable(_ node: SimulatedNode, applied: Index) throws(Violation) {
    guard applied > node.seen.applied else { return }
    let own = node.running?.raft.term(at: applied)
    let durable = node.disk.syncedTerm(at: applied)
    // A replaced entry does not count as its replacement.
    guard durable != own else { return }
    throw Violation(
      .appliedDurable,
      "\(node.name) has applied \(applied) of term \(own ?? 0), and its disk, which ends at "
        + "\(node.disk.syncedLast), has it of term \(durable ?? 0)")
  }

  /// Checks a leader whose commit index has just risen: nodes that abstain must not have counted,
  /// whatever is on their disks.
  func checkAbstainers(_ node: SimulatedNode, _ raft: Machine) -> Violation? {
    let members = raft.progress
    guard members.contains(where: \.abstains) else { return nil }
    let counted = Quorum.committed(raft.configuration) { id in
      members.first { $0.id == id }.flatMap { $0.abstains ? nil : $0.match }
    }
    guard counted < raft.commitIndex else { return nil }
    return Violation(
      .abstainersExcluded,
      "\(node.name) committed \(raft.commitIndex), but a quorum of nodes that do not abstain has "
        + "only \(counted)")
  }

  /// - Parameter after: The node's present state; this fills in the part about its leadership.
  func checkLeader(
    _ node: SimulatedNode, _ running: SimulatedNode.RunningAgent,
    before: SimulatedNode.CheckedState,
    after: inout SimulatedNode.CheckedState, _ options: WorldOptions
  ) throws(Violation) {
    let goesOn = before.leads && before.term == after.term
    if !goesOn {
      after.ledFor = 0
      after.suspectedFrom = nil
      after.heard = [:]
      after.extraTimeout = 0
    }
    if goesOn, after.commit > before.commit, running.raft.term(at: after.commit) != after.term {
      throw Violation(
        .ownTerm,
        "\(node.name) leads in term \(after.term) and commits \(after.commit) of term "
          + "\(running.raft.term(at: after.commit) ?? 0)")
    }
    try checkProgress(node, running, before: goesOn ? before.matches : [], after: &after)
    try checkTail(node, running, options)
    // A leader checks its quorum every election timeout. A handover delays the check by one more.
    // Each check waits for a heartbeat, and under overload for longer.
    after.extraTimeout = max(after.extraTimeout, node.host.delays.allowance(at: after.lastTurn))
    let limit = 6 * second + 3 * after.extraTimeout
    guard after.ledFor > limit else { return }
    let since = after.ledFor - limit
    let isHeard =
      Quorum.vote(after.configuration) { id in
        NodeID(id) == node.id || (after.heard[NodeID(id)] ?? 0) >= since
      } == .won
    if !isHeard {
      throw Violation(
        .activeQuorum,
        "\(node.name) leads in term \(after.term), and has not heard from a majority of "
          + "\(after.configuration) for \(limit / second) s")
    }
  }

  private func checkProgress(
    _ node: SimulatedNode, _ running: SimulatedNode.RunningAgent,
    before: [(id: PeerID, match: Index)], after: inout SimulatedNode.CheckedState
  ) throws(Violation) {
    var place = 0
    let members = running.raft.progress
    for progress in members {
      guard progress.match < progress.next else {
        throw Violation(
          .progress,
          "\(node.name) has match \(progress.match) for \(NodeID(progress.id)), and next "
            + "\(progress.next)")
      }
      while place < before.count, before[place].id < progress.id { place += 1 }
      // A member that was removed and added again starts anew, as does one that abstains.
      if place < before.count, before[place].id == progress.id,
        progress.match < before[place].match, progress.match > 0, !progress.abstains
      {
        throw Violation(
          .progress,
          "\(node.name) lowered the match of \(NodeID(progress.id)) from \(before[place].match) to "
            + "\(progress.match)")
      }
    }
    after.matches = members.map { ($0.id, $0.match) }
  }

  private func checkTail(
    _ node: SimulatedNode, _ running: SimulatedNode.RunningAgent, _ options: WorldOptions
  ) throws(Violation) {
    let raft = running.raft
    let count = Int(raft.lastIndex - raft.appliedIndex)
    guard count > 8, options.maxUncommittedBytes < 1 << 20,
      let tail = raft.entries(from: raft.appliedIndex + 1)
    else { return }
    let own = tail.filter { $0.term == raft.term }
    let bytes = own.reduce(0) { $0 + $1.payload.count }
    // One proposal is always accepted, and the core's own entries are exempt from the limit.
    let largest = own.reduce(0) { max($0, $1.payload.count) }
    guard bytes <= options.maxUncommittedBytes + 2 * largest else {
      throw Violation(
        .boundedTail,
        "\(node.name) has \(bytes) bytes in \(count) unapplied entries, the limit is "
          + "\(options.maxUncommittedBytes)")
    }
  }
}
