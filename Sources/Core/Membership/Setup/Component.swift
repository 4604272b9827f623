/// A program that muster runs for Kubernetes. They start in this order.
package enum Component: String, CaseIterable, Codable, CodingKeyRepresentable, Sendable {
  case containerd
  case apiserver = "kube-apiserver"
  case controllers = "kube-controller-manager"
  case scheduler = "kube-scheduler"
  case kubelet
  case proxy = "kube-proxy"
  case dns = "coredns"

  /// The order of a rollout. No component may be newer than an API server that it calls, and the
  /// kubelet is last because it may need a drain.
  package static let rolloutOrder: [Component] = [
    .apiserver, .controllers, .scheduler, .proxy, .dns, .containerd, .kubelet,
  ]

  /// The components that are no part of Kubernetes's release. Only some clusters have them.
  package static let companions: [Component] = [.containerd, .dns]

  /// Returns the components of Kubernetes's release on a node with that role.
  package static func all(for role: NodeRole) -> [Component] {
    role == .worker ? [.kubelet, .proxy] : allCases.filter { !companions.contains($0) }
  }

  /// Returns whether a node with that role may run it.
  package func belongs(to role: NodeRole) -> Bool {
    role == .controlPlane || ![.apiserver, .controllers, .scheduler].contains(self)
  }
}

extension Member {
  /// Returns whether muster runs that component on this node, if the cluster has it.
  package func runs(_ component: Component) -> Bool {
    isActive && record.kubernetes != nil && component.belongs(to: record.role)
  }
}
