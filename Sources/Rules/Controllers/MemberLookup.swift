// What controllers of several subjects ask about a member.

package import Membership

extension Member {
  /// Returns the active member with a name.
  package static func named(_ name: String?, in cluster: Cluster) -> Member? {
    name.flatMap { cluster.node(named: $0) }.flatMap { $0.isActive ? $0 : nil }
  }

  /// Returns whether nothing of the cluster runs on a machine: it is no member, or it is fenced.
  package static func isGone(_ name: String, in cluster: Cluster) -> Bool {
    named(name, in: cluster).map { cluster.setup.failover.outages[$0.id]?.fence != nil } ?? true
  }
}

extension KubernetesSetup {
  /// Returns whether the log has a member as down.
  package func isDown(_ member: Member) -> Bool { failover.outages[member.id] != nil }
}

extension ControllerPass {
  /// Returns whether the node was a member before a restore or an import, and has not joined since.
  package func isLeftBehind(_ name: String) -> Bool {
    cluster.node(named: name)?.isActive != true
      && cluster.departed.last(where: { $0.name == name })?.how == .clusterSuperseded
  }
}
