package import Membership
import PlainText

/// A control-plane node that may have the only copy of some objects, because no other one counts in
/// the datastore. An operator is told so before the node goes.
package struct LastCopyRisk: Equatable, Sendable {
  private let name: String
  package let isInContact: Bool
  /// The other nodes that are in contact.
  package let unready: [String]

  /// Returns nil if another node has the objects, or none is in contact.
  package init?(of target: String, in cluster: Cluster, _ health: ObservedHealth) {
    guard cluster.datastore != nil, health.hasLeader, let member = cluster.node(matching: target),
      member.datastoreRole != nil
    else { return nil }
    func isPresent(_ id: NodeID) -> Bool {
      id == health.observer || health.observations[id]?.ready == true
    }
    let others = cluster.controlPlane.filter { $0.id != member.id && isPresent($0.id) }
    guard !others.isEmpty, others.allSatisfy({ health.unhealthyReasons[$0.id] != nil }) else {
      return nil
    }
    name = member.name
    isInContact = isPresent(member.id)
    unready = others.map(\.name)
  }

  /// The line for a preview.
  package var warning: String {
    "WARNING: \(name) may have the only copy of some Kubernetes objects, because the datastore is "
      + "not ready on \(joinedList(unready, "and")). They are lost if \(name) goes"
  }
}
