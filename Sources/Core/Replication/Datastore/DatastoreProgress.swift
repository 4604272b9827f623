// How the roles wait for the datastore: both groups must have the same voters, or one of them could
// lose its majority while the other one has it. For the same reason, a voter is only healthy if it
// counts in both.

import Membership
package import Raft
import Schema

/// How far a node's datastore has followed the datastore roles.
package struct DatastoreProgress: Hashable, Sendable {
  /// The datastore's members are those of the events up to this index.
  package var rolesIndex: UInt64
  /// The index of the newest roles towards which the datastore has made a step.
  package internal(set) var begunIndex: UInt64 = 0
  /// The members that have the datastore's newest records; nil if this node does not lead it.
  package var caughtUp: [PeerID]?

  package var condition: Condition
  /// Whether the datastore ended on this node. The membership then goes on without it.
  package private(set) var hasEnded = false

  /// Whether a node counts in the datastore.
  package enum Condition: Sendable {
    case fit
    /// It has no leader, abstains, or is far behind.
    case unfit
    /// It has ended, or its disk is full or hangs.
    case broken
  }

  package init(rolesIndex: UInt64, caughtUp: [PeerID]?, condition: Condition = .fit) {
    self.rolesIndex = rolesIndex
    self.caughtUp = caughtUp
    self.condition = condition
  }

  /// The progress of a datastore that ended on this node.
  package static let ended = {
    var progress = DatastoreProgress(rolesIndex: .max, caughtUp: nil, condition: .broken)
    progress.hasEnded = true
    return progress
  }()
}

extension Observation {
  /// Returns false for the removal of a node that is gone: an election may be waiting for that
  /// node, and then only its removal makes the others count again.
  fileprivate func canWait(for node: NodeID, departingBy kind: RoleAssigned.Departing.Kind) -> Bool
  {
    kind != .remove || reachable.contains(node)
  }
}

extension Replica {
  /// Returns whether a node counts in the datastore: this one, or a peer of this leader. Without a
  /// datastore, all do.
  func countsInDatastore(_ node: NodeID) -> Bool {
    guard cluster.datastore != nil else { return true }
    return node == options.node
      ? datastoreProgress?.condition == .fit : roleReconciler.fitDatastores.contains(node)
  }

  /// Whether the datastore has the voters of the newest assignment, so that the old ones may go.
  var datastoreHasNewVoters: Bool {
    guard cluster.datastore != nil else { return true }
    // A datastore that has ended cannot tell. Another new voter must then have the objects.
    if datastoreProgress?.hasEnded == true, let departure = cluster.departure,
      roleReconciler.observation(of: self).canWait(for: departure.node, departingBy: departure.kind)
    {
      let reachable = roleReconciler.observation(of: self).reachable
      return cluster.nodes(.voter).contains {
        reachable.contains($0.id) && countsInDatastore($0.id)
      }
    }
    return (datastoreProgress?.rolesIndex ?? 0) >= rolesIndex
  }

  /// Returns the refusal of a departure while too few of the old or the new voters count in the
  /// datastore: the departing node may have writes that they lack.
  func refusalToLoseObjects(by event: Event, in state: Cluster) -> RequestOutcome? {
    guard case .roleAssigned(let assigned) = event, let departing = assigned.departing,
      roleReconciler.observation(of: self).canWait(for: departing.node, departingBy: departing.kind)
    else { return nil }
    let reachable = roleReconciler.observation(of: self).reachable
    // A departing voter stays until `datastoreHasNewVoters`.
    let counting = reachable.filter(countsInDatastore).union([departing.node])
    let old = state.nodes(.voter).map(\.id)
    let new =
      old.filter { id in !assigned.assignments.contains { $0.node == id } }
      + assigned.assignments.filter { $0.role == .voter }.map(\.node)
    let short = [old, new].first { !FaultTolerance(voters: $0, healthy: counting).hasQuorum }
    guard let unfit = short?.filter({ !counting.contains($0) }) else { return nil }
    let names = unfit.map { state.name(of: $0) }.joined(separator: " and ")
    return .refused(
      code: "quorum-loss", exitCode: .dangerous,
      message: "\(state.name(of: departing.node)) may have the only copy of some Kubernetes "
        + "objects, because the datastore is not ready on \(names). Repair it first; see: "
        + "muster datastore status")
  }

  /// Returns the observation for the choice of new voters, who must be caught up in both groups.
  func includingDatastore(_ observation: Observation) -> Observation {
    guard cluster.datastore != nil, datastoreProgress?.hasEnded != true else { return observation }
    var both = observation
    both.caughtUp.formIntersection((datastoreProgress?.caughtUp ?? []).map { NodeID($0) })
    both.caughtUp.insert(options.node)
    return both
  }
}
