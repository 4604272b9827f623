import Basics
package import Membership
import NodeKit
import Platform
package import Projections
import Replication

/// The recorded state and the observed health at one moment.
package struct ClusterView: Sendable {
  package var state: Cluster
  package var observedHealth: ObservedHealth
  package var basis: StatusReport.Basis
  /// Who reported each suspected node.
  var suspicions: [NodeID: Suspicion]
  /// When nodes were last promoted or demoted.
  var roleChanges: [NodeID: Timestamp]

  /// Returns this node's current view, confirmed by the leader if that takes no longer than
  /// `timeout`.
  package static func current(on node: ControlPlane, timeout: Duration) async -> ClusterView {
    let confirmed = await node.driver.confirm(timeout: timeout)
    // After a join, a start or an election, wait for the leader's first report.
    for _ in 0..<150 {
      guard await node.driver.withReplica({ $0.awaitsLeaderReport }) else { break }
      try? await Task.sleep(for: .milliseconds(10))
    }
    let timeSinceLeader = node.appliedState.sinceLeader
    let (cluster, observedHealth) = await node.observed()
    return ClusterView(
      state: cluster, observedHealth: observedHealth,
      basis: confirmed
        ? .confirmed
        : .local(sinceLeader: timeSinceLeader),
      suspicions: Suspicion.all(cluster, in: node.log),
      roleChanges: cluster.runsKubernetes ? node.log.roleChanges(in: cluster) : [:])
  }

  /// The facts of `status` that the view has.
  package var facts: StatusFacts {
    var facts = StatusFacts(state, now: .now, observedHealth: observedHealth, basis: basis)
    facts.suspicions = suspicions
    facts.roleChanges = roleChanges
    return facts
  }
}
