// Kubernetes cannot revoke a certificate. So that of a node names a user without rights of its own,
// `muster:node:ID`, and a role lets this user act as the node's kubelet and kube-proxy. Deleting
// the role's binding revokes the certificate, also if another machine takes the node's name.
//
// A user's certificate is revoked in the same way.

import Basics
package import Membership

/// Gives members and users their rights in Kubernetes. Takes them, and the Node, from former ones.
struct AccessController: Controller {
  fileprivate static let userPrefix = "muster:user:"

  let name = "access"
  /// A revocation must not wait for a leader that reaches no API server.
  let needsLeadership = false

  func plan(_ pass: inout ControllerPass) {
    let roles = pass.list(ClusterRole.allManaged)
    let bindings = pass.list(ClusterRoleBinding.allManaged)
    let nodes = pass.list(Node.all)
    guard let roles, let bindings, let nodes else { return }

    let cluster = pass.cluster
    for id in formerMembers(among: roles.names + bindings.names, in: cluster) {
      let name = cluster.name(of: id)
      let role = roles[Self.user(of: id)]
      if let binding = bindings[Self.user(of: id)] {
        let failure = pass.change("revoke the rights of \(name)", .write(.delete, binding))
        // Until then, its kubelet could still register the Node.
        if failure == nil, role != nil { continue }
      }
      var steps: [PlannedChange.Step] = []
      if !keepsNode(id, in: cluster) {
        // A Node that has just been registered may not be in the cache yet.
        steps.append(.write(.delete, nodes[name] ?? Node(named: name)))
      }
      // The role goes last: while it exists, an interrupted removal is repeated.
      if let role { steps.append(.write(.delete, role)) }
      pass.change("delete the Node or the role of \(name)", steps: steps)
    }
    planUsers(bindings, &pass)
    for member in cluster.nodes where member.runs(.kubelet) {
      let user = Self.user(of: member.id)
      if roles[user] == nil || bindings[user] == nil { grant(member, &pass) }
    }
    var binding = ClusterRoleBinding.managed("muster:" + KubernetesNames.apiserverUser)
    if bindings[binding.fullName] == nil {
      binding.bind(user: KubernetesNames.apiserverUser, toRole: "system:kubelet-api-admin")
      pass.change("let API servers call kubelets", .write(.create, binding))
    }
  }

  static func user(of id: NodeID) -> String { KubernetesNames.nodePrefix + id.description }

  /// An unknown id is not among them: it may be that of a member which this log does not have yet.
  private func formerMembers(among names: [String], in cluster: Cluster) -> [NodeID] {
    Set(names).compactMap { NodeID(String($0.trimmingPrefix(KubernetesNames.nodePrefix))) }
      .filter { cluster.departed($0) != nil || cluster.node($0)?.record.isArbiter == true }
      .sorted()
  }

  /// Returns whether a machine goes on under the name of a former member.
  private func keepsNode(_ id: NodeID, in cluster: Cluster) -> Bool {
    // The machines of a restored cluster come back, and their pods must go on.
    if cluster.departed(id)?.how == .clusterSuperseded { return true }
    guard let successor = cluster.node(named: cluster.name(of: id)) else { return false }
    return successor.isActive && !successor.record.isArbiter
  }

  private func grant(_ member: Member, _ pass: inout ControllerPass) {
    let user = Self.user(of: member.id)
    let components = CertificateUse.allCases.map { $0.commonName(of: member.name) }
    var role = ClusterRole.managed(user)
    role.rules = [
      .init(["impersonate"], on: "users", named: components),
      .init(["impersonate"], on: "groups", named: ["system:nodes"]),
      .init(["get", "list", "watch"], on: "nodes"),
    ]
    var binding = ClusterRoleBinding.managed(user)
    binding.bind(user: user, toRole: user)
    pass.change(
      "give \(member.name) its rights", steps: [.write(.create, role), .write(.create, binding)])
  }

  /// Only `muster user add` makes a binding in a namespace. That binding ends with the namespace,
  /// because a later one of the same name may be another team's.
  private func planUsers(_ bindings: ObjectList<ClusterRoleBinding>, _ pass: inout ControllerPass) {
    deleteRevoked(among: bindings, &pass)
    let users = pass.cluster.setup.users.values.map(\.value).sorted { $0.name < $1.name }
    for user in users where user.namespaces.isEmpty {
      for binding in user.bindings where bindings[binding.fullName] == nil {
        pass.change("give the user \(user.name) the rights", .write(.create, binding))
      }
    }
    // The admin of a team can take muster's label off a binding.
    if let bindings = pass.list(RoleBinding.all) { deleteRevoked(among: bindings, &pass) }
  }

  private func deleteRevoked<Binding>(
    among bindings: ObjectList<Binding>, _ pass: inout ControllerPass
  ) {
    let valid = pass.cluster.setup.userBindings
    for binding in bindings where binding.metadata.name.hasPrefix(Self.userPrefix) {
      let id = binding.metadata.name.dropFirst(Self.userPrefix.count)
      guard id.count == 16, UInt64(id, radix: 16) != nil, !valid.contains(binding.fullName) else {
        continue
      }
      pass.change(
        "delete the binding \(binding.fullName) of a revoked user", steps: Self.removal(of: binding)
      )
    }
  }

  /// A binding that a finalizer keeps still gives its rights.
  private static func removal(of binding: some APIObject) -> [PlannedChange.Step] {
    var free = binding
    free.metadata.finalizers = []
    return [free == binding ? .write(.delete, binding) : .write(.update(from: binding), free)]
  }
}

extension KubernetesSetup {
  /// The full names of the bindings of all users that are not revoked.
  package var userBindings: Set<String> {
    Set(users.values.flatMap(\.value.bindings).map(\.fullName))
  }
}

extension KubernetesUser {
  /// The name in the user's certificate and in the audit log.
  package var commonName: String { "\(AccessController.userPrefix)\(name):\(hex(id))" }

  /// The objects that give the user the rights.
  package var bindings: [any APIObject] {
    let name = AccessController.userPrefix + hex(id)
    guard !namespaces.isEmpty else {
      var binding = ClusterRoleBinding.managed(name)
      binding.bind(user: commonName, toRole: role == .admin ? "cluster-admin" : role.rawValue)
      return [binding]
    }
    // With cluster-admin, a team could take the label of Pod Security off its namespace.
    return namespaces.map { namespace in
      var binding = RoleBinding.managed(name, in: namespace)
      binding.bind(user: commonName, toRole: role.rawValue)
      return binding
    }
  }
}
