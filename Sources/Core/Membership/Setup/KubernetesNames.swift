/// Names and numbers on which a node's components and the objects in Kubernetes have to agree.
package enum KubernetesNames {
  /// The user as which API servers call kubelets.
  package static let apiserverUser: String = "kube-apiserver-kubelet-client"
  /// Begins the name of a node's user, role and binding. The node's id follows.
  package static let nodePrefix: String = "muster:node:"
  /// Begins the UID of a pod that a probe starts. No pod of Kubernetes has such a UID.
  package static let probeUIDPrefix: String = "probe"
  /// Where CoreDNS listens on each node.
  package static let dnsPort: Int = 1053

  /// Begins a role label, and the label that stands for it while a kubelet registers its Node.
  package static let roleLabel: String = "node-role.kubernetes.io/"
  package static let requestedRoleLabel: String = "role.muster/"
  /// The label of control-plane Nodes, and the key of their taint.
  package static let controlPlaneLabel: String = "node-role.kubernetes.io/control-plane"
  /// The roles that no node may give itself.
  package static let reservedRoles: Set<String> = ["control-plane", "master", "etcd"]
}
