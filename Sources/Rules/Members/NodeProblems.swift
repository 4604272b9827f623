import Basics
package import Membership

extension CachedObjects {
  /// The queries from which `problems(in:)` answers. `AccessController` keeps them watched.
  package static let aboutMembers: Set<AnyObjectQuery> = [
    Node.all.erased, ClusterRole.allManaged.erased, ClusterRoleBinding.allManaged.erased,
  ]

  /// Returns why members cannot run pods; nil if that is not known. Arbiters are not meant to.
  package func problems(in cluster: Cluster) -> [NodeID: String]? {
    guard let nodes = self[Node.all], let roles = self[ClusterRole.allManaged],
      let bindings = self[ClusterRoleBinding.allManaged]
    else { return nil }
    var problems: [NodeID: String] = [:]
    for member in cluster.nodes where member.isActive && !member.record.isArbiter {
      let user = AccessController.user(of: member.id)
      let hasRights = roles[user] != nil && bindings[user] != nil
      if member.runs(.kubelet), !hasRights {
        problems[member.id] = "the kubelet has no rights in Kubernetes"
      } else if let node = nodes[member.name] {
        problems[member.id] = node.problem
      } else if member.runs(.kubelet) || member.record.hasNoNodeKey {
        problems[member.id] = "the Node is missing"
      } else {
        problems[member.id] = "no kubelet runs there"
      }
    }
    return problems
  }

  /// Returns whether Kubernetes is known to have a Node as not Ready.
  package func isUnready(_ name: String) -> Bool { self[Node.all]?[name]?.isReady == false }

  /// Returns whether Kubernetes is known to give a Node no new pods.
  package func isCordoned(_ name: String) -> Bool {
    self[Node.all]?[name]?.spec.unschedulable == true
  }
}

extension Node {
  fileprivate var problem: String? {
    if has(.leaving) { return "it is drained to leave; to keep it: kubectl uncordon \(fullName)" }
    guard isReady else {
      let words = status.conditions.ready?.message ?? "its kubelet has not reported yet"
      return escapedForDisplay(words, upTo: 300)
    }
    return address == nil ? "the Node has no address" : nil
  }
}
