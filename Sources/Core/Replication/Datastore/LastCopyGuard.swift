import Basics
import Membership
import PlainText
import Schema

/// Keeps a change of the roles from leaving the only copy of some objects behind.
///
/// Every event that takes a node's role or changes the voters passes here: a leave, a removal, a
/// replacement, a demotion, and what follows from a policy or a maintenance. A majority of the old
/// voters and one of the new voters must acknowledge writes in the datastore.
///
/// The one exception is the removal of a node that is gone, whose preview names the loss. An
/// election may be waiting for that node, so that only its removal makes the others count again.
struct LastCopyGuard {
  private let cluster: Cluster
  private let reachable: Set<NodeID>
  /// The nodes that acknowledge writes, however slowly.
  private let ready: Set<NodeID>

  /// - Parameter cluster: The state that the event would change.
  init(of replica: Replica, in cluster: Cluster) {
    self.cluster = cluster
    reachable = replica.roleReconciler.observation(of: replica).reachable
    ready = reachable.filter { [.fit, .slow].contains(replica.datastoreCondition(of: $0)) }
  }

  /// Returns why the event must wait; nil if it may happen.
  func refusal(of event: Event) -> RequestOutcome? {
    guard cluster.datastore != nil else { return nil }
    switch event {
    case .roleAssigned(let assigned):
      guard let departing = assigned.departing else {
        return assigned.joint ? refusal(of: assigned.assignments, counting: ready) : nil
      }
      if departing.kind == .remove, !reachable.contains(departing.node) { return nil }
      // A departing voter stays until the datastore has the new voters.
      return refusal(
        of: assigned.assignments, counting: ready.union([departing.node]), without: departing.node)
    case .nodeReplaced(let replaced) where !replaced.assignments.isEmpty:
      return refusal(of: replaced.assignments, counting: ready, without: replaced.node)
    default: return nil
    }
  }

  private func refusal(
    of assignments: [RoleAssigned.Assignment], counting: Set<NodeID>, without leaving: NodeID? = nil
  ) -> RequestOutcome? {
    let old = cluster.nodes(.voter).map(\.id)
    let new =
      old.filter { id in !assignments.contains { $0.node == id } }
      + assignments.filter { $0.role == .voter }.map(\.node)
    guard [old, new].contains(where: { !FaultTolerance(voters: $0, healthy: counting).hasQuorum })
    else { return nil }
    let unready = cluster.controlPlane.filter {
      (old + new).contains($0.id) && !ready.contains($0.id)
    }
    let holder = leaving.map { cluster.name(of: $0) } ?? "a voter"
    return .refused(
      code: "quorum-loss", exitCode: .dangerous,
      message: "\(holder) may have the only copy of some Kubernetes objects, because the datastore "
        + "is not ready on \(joinedList(unready.map(\.name), "and")). To see what it needs: "
        + "muster recover --dry-run")
  }
}
