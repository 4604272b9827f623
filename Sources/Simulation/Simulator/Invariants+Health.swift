// Invariants of failure detection: the health that the log records soon matches what nodes observe.

import Membership
import Projections
import Raft
import Replication

extension Invariants {
  /// How long a leader may stay suspected while it could record its recovery.
  private static var suspicionLimit: UInt64 { 3 * second }

  /// - Parameter after: The present state of this leader; this fills in since when it is suspected.
  func checkTrust(
    _ node: SimulatedNode, _ running: SimulatedNode.RunningAgent,
    after: inout SimulatedNode.CheckedState,
    at now: UInt64
  ) throws(Violation) {
    if after.applied != node.seen.applied || !node.seen.leads {
      after.isSuspected = running.replica.cluster.node(node.id)?.isSuspected == true
    }
    guard after.isSuspected, couldRecord(node, running, at: now) else {
      after.suspectedFrom = nil
      return
    }
    let since = after.suspectedFrom ?? after.ledFor
    after.suspectedFrom = since
    if after.ledFor - min(after.ledFor, since) > Self.suspicionLimit {
      throw Violation(
        .leaderRecovery, "\(node.name) leads in term \(after.term), and is still suspected")
    }
  }

  /// Returns whether nothing keeps a leader from recording what it observes.
  private func couldRecord(
    _ node: SimulatedNode, _ running: SimulatedNode.RunningAgent, at now: UInt64
  ) -> Bool {
    let cluster = running.replica.cluster
    return cluster.leader == node.id && cluster.term == running.raft.term && cluster.joint == nil
      && running.raft.commitIndex == running.raft.lastIndex && node.diskFullUntil <= now
      && node.diskHangsUntil <= now
  }
}

extension World {
  /// Waits until all nodes in contact count as healthy, and until every node observes what the log
  /// records. The limit allows for two rounds of recovery, because leadership may change meanwhile.
  func awaitHealthAgreement() {
    let judged = truth.policy.recoverAfter.map { UInt64($0) * millisecond } ?? options.damping
    let factor = UInt64(truth.controlPlane.map(\.recoveryFactor).max() ?? 1)
    let end = now + 2 * factor * judged + 10 * second
    while violation == nil, let found = healthMismatch {
      if now >= end { violation = found }
      run(for: 100 * millisecond)
    }
  }

  /// A node whose recorded health is wrong or differs from the observed one, while all nodes are
  /// up; nil if there is none.
  private var healthMismatch: Violation? {
    let present = truth.controlPlane.filter { !workload.lostNodes.contains($0.id) }
    if let member = present.first(where: \.isSuspected) {
      return Violation(.contactRecovery, "\(member.name) is up, and is still suspected")
    }
    // A summary stays open although its node is fit.
    let flapping = truth.troubles.open.filter(\.trouble.isSummary).map(\.trouble.node)
    let names = Set(present.filter { !flapping.contains($0.id) }.map(\.name))
    for node in nodes where present.contains(where: { $0.id == node.id }) {
      guard let health = node.running?.replica.observedHealth else { continue }
      let available = HighAvailability(node.cluster, observedHealth: health)
      let recorded = names.intersection(available.recorded.healthy)
      let observed = names.intersection(available.observed?.verdict.healthy ?? [])
      if recorded != observed {
        return Violation(
          .healthAgreement,
          "\(node.name) observes \(observed.sorted()) as healthy, the log has \(recorded.sorted())")
      }
    }
    return nil
  }
}
