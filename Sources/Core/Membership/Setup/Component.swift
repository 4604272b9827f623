/// A program of Kubernetes. They start in this order.
package enum Component: String, CaseIterable, Codable, CodingKeyRepresentable, Sendable {
  case apiserver = "kube-apiserver"
  case controllers = "kube-controller-manager"
  case scheduler = "kube-scheduler"
  case kubelet
  case proxy = "kube-proxy"

  /// The order of a rollout. No component may be newer than an API server that it calls, and the
  /// kubelet is last because it may need a drain.
  package static let rolloutOrder: [Component] = [
    .apiserver, .controllers, .scheduler, .proxy, .kubelet,
  ]

  /// Returns the components of a node with that role.
  package static func all(for role: NodeRole) -> [Component] {
    role == .worker ? [.kubelet, .proxy] : allCases
  }
}

extension Member {
  /// Returns whether muster runs that component on this node.
  package func runs(_ component: Component) -> Bool {
    isActive && record.kubernetes != nil && Component.all(for: record.role).contains(component)
  }
}
