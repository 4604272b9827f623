import Basics
package import Membership

/// A control-plane node that may have the only copy of some objects, because no other one counts in
/// the datastore. An operator is told so before the node goes.
package struct LastCopyRisk: Equatable, Sendable {
  private let name: String
  package let isInContact: Bool
  /// The other nodes that are in contact.
  private let unready: [String]

  /// Returns nil if another node has the objects, or none is in contact.
  package init?(of node: NodeID, in cluster: Cluster, _ observation: Observation) {
    guard cluster.datastore != nil, observation.hasLeader, let member = cluster.node(node),
      member.datastoreRole != nil
    else { return nil }
    let others = cluster.controlPlane.filter { $0.id != node && observation[$0.id] < .silent }
    guard !others.isEmpty, !others.contains(where: { observation[$0.id].acknowledgesWrites }) else {
      return nil
    }
    name = member.name
    isInContact = observation[node] < .silent
    unready = others.map(\.name)
  }

  /// The line for a preview.
  package var warning: String {
    "WARNING: \(name) may have the only copy of some Kubernetes objects, because the datastore is "
      + "not ready on \(joinedList(unready, "and")). They are lost if \(name) goes"
  }
}
