// The members as Kubernetes knows them: a projection of the log onto roles, bindings and Nodes.
//
// Kubernetes cannot revoke a certificate. So that of a node names a user without rights of its own,
// `muster:node:ID`, and a role lets this user act as the node's kubelet and kube-proxy. Deleting
// the role's binding revokes the certificate, also if another machine takes the node's name.
//
// Every control-plane node makes the same changes, and each can be repeated.

package import Membership
import NIOHTTP1

/// What Kubernetes has of the members.
struct NodeAccess: Equatable {
  enum Change: Equatable {
    case grant(NodeID, name: String)
    /// Also deletes the Node with that name, if one is given.
    case revoke(NodeID, node: String?)
    case label(node: String, isControlPlane: Bool)
  }

  static let prefix = "muster:node:"
  static let apiserverUser = "kube-apiserver-kubelet-client"
  static let controlPlaneLabel = "node-role.kubernetes.io/control-plane"

  var roles: Set<NodeID> = []
  var bindings: Set<NodeID> = []
  /// The Nodes, and whether they are labelled as control-plane nodes.
  var nodes: [String: Bool] = [:]

  /// Returns the changes after which Kubernetes agrees with the log.
  func changes(toward cluster: Cluster) -> [Change] {
    var changes: [Change] = []
    for id in roles.union(bindings).sorted() {
      let gone = cluster.departed(id)
      // An unknown id may be that of a member which this node's log does not have yet.
      guard gone != nil || cluster.node(id)?.record.isArbiter == true else { continue }
      let name = cluster.name(of: id)
      let isTaken = cluster.node(named: name).map { $0.isActive && !$0.record.isArbiter } ?? false
      // The machines of a restored cluster come back, and their pods must go on.
      changes.append(.revoke(id, node: isTaken || gone?.how == .clusterSuperseded ? nil : name))
    }
    for member in cluster.kubelets {
      if !roles.contains(member.id) || !bindings.contains(member.id) {
        changes.append(.grant(member.id, name: member.name))
      }
      if nodes[member.name] == !member.isControlPlane {
        changes.append(.label(node: member.name, isControlPlane: member.isControlPlane))
      }
    }
    return changes
  }
}

extension Cluster {
  /// The members on which muster runs a kubelet.
  fileprivate var kubelets: [Member] { nodes.filter { $0.isActive && $0.record.kubernetes != nil } }
}

extension AdminClient {
  private static let roles = "/apis/rbac.authorization.k8s.io/v1/clusterroles"
  private static let bindings = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings"

  /// Makes Kubernetes agree with the log.
  /// - Returns: whether every control-plane node has registered, and so has its label.
  package func reconcile(_ cluster: Cluster) async throws -> Bool {
    func ids(_ objects: [Metadata]) -> Set<NodeID> {
      Set(objects.compactMap { NodeID(String($0.name.trimmingPrefix(NodeAccess.prefix))) })
    }
    let own = "?labelSelector=app.kubernetes.io%2Fmanaged-by%3Dmuster"
    let bindings = try await list(Self.bindings + own)
    var access = NodeAccess(roles: ids(try await list(Self.roles + own)), bindings: ids(bindings))
    for node in try await list("/api/v1/nodes") {
      access.nodes[node.name] = node.labels?[NodeAccess.controlPlaneLabel] != nil
    }
    for change in access.changes(toward: cluster) { try await apply(change) }
    let name = "muster:" + NodeAccess.apiserverUser
    if !bindings.contains(where: { $0.name == name }) {
      try await bind(name, user: NodeAccess.apiserverUser, role: "system:kubelet-api-admin")
    }
    return cluster.kubelets.allSatisfy { !$0.isControlPlane || access.nodes[$0.name] != nil }
  }

  private func apply(_ change: NodeAccess.Change) async throws {
    switch change {
    case .grant(let id, let name):
      let user = NodeAccess.prefix + id.description
      let users = CertificateUse.allCases.map { quoted($0.commonName(of: name)) }
      let rules = """
        "rules": [
          {"apiGroups": [""], "resources": ["users"], "verbs": ["impersonate"],
           "resourceNames": [\(users.joined(separator: ","))]},
          {"apiGroups": [""], "resources": ["groups"], "verbs": ["impersonate"],
           "resourceNames": ["system:nodes"]},
          {"apiGroups": [""], "resources": ["nodes"], "verbs": ["get", "list", "watch"]}]
        """
      try await create(user, in: Self.roles, rules)
      try await bind(user, user: user, role: user)
    case .revoke(let id, let node):
      try await send(.DELETE, "\(Self.bindings)/\(NodeAccess.prefix)\(id)", tolerating: [404])
      if let node { try await send(.DELETE, "/api/v1/nodes/\(node)", tolerating: [404]) }
      // The role goes last: while it exists, an interrupted revocation is repeated.
      try await send(.DELETE, "\(Self.roles)/\(NodeAccess.prefix)\(id)", tolerating: [404])
    case .label(let node, let isControlPlane):
      let label = "\(quoted(NodeAccess.controlPlaneLabel)): \(isControlPlane ? quoted("") : "null")"
      try await send(
        .PATCH, "/api/v1/nodes/\(node)", #"{"metadata": {"labels": {\#(label)}}}"#,
        tolerating: [404])
    }
  }

  private func bind(_ name: String, user: String, role: String) async throws {
    let group = #""apiGroup": "rbac.authorization.k8s.io""#
    try await create(
      name, in: Self.bindings,
      """
      "roleRef": {\(group), "kind": "ClusterRole", "name": \(quoted(role))},
      "subjects": [{\(group), "kind": "User", "name": \(quoted(user))}]
      """)
  }

  private func create(_ name: String, in list: String, _ fields: String) async throws {
    let labels = #""labels": {"app.kubernetes.io/managed-by": "muster"}"#
    try await send(
      .POST, list, #"{"metadata": {"name": \#(quoted(name)), \#(labels)}, \#(fields)}"#,
      tolerating: [409])
  }
}
