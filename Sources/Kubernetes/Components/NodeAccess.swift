// The members as Kubernetes knows them: a projection of the log onto roles, bindings and Nodes.
//
// Kubernetes cannot revoke a certificate. So that of a node names a user without rights of its own,
// `muster:node:ID`, and a role lets this user act as the node's kubelet and kube-proxy. Deleting
// the role's binding revokes the certificate, also if another machine takes the node's name.
//
// A user's certificate is revoked in the same way.
//
// Every control-plane node makes the same changes, and each can be repeated.

package import Membership
import NIOHTTP1

/// What Kubernetes has of the members.
struct NodeAccess: Equatable {
  enum Change: Hashable {
    /// Ends the rights of a former member.
    case revoke(NodeID)
    case revokeUser(binding: String)
    case grantUser(KubernetesUser)
    /// Ends a cordon of muster's, whose maintenance or turn in a rollout is over.
    case uncordon(node: String)
    /// Deletes its role, and before that the Node with that name, if one is given.
    case remove(NodeID, node: String?)
    case grant(NodeID, name: String)
    case label(node: String, isControlPlane: Bool)
    /// A kubelet reports only addresses of its own interfaces, so behind NAT it reports none.
    case address(node: String, Host)
    /// Removes the taint that an interrupted drain has left, once the operator uncordons the Node.
    case untaint(node: String)
    /// Tells Kubernetes a Node's part of the pods' range. That can be set only once.
    case range(node: String, [AddressRange])
    /// Lets API servers call kubelets.
    case admitAPIServers
  }

  struct NodeSummary: Equatable {
    var isLabelled = false
    var address: String?
    /// The last address that muster gave it.
    var givenAddress: String?
    /// Why it is not Ready; nil if it is.
    var unreadiness: String?
    var isCordoned = false
    /// Whether muster cordoned it for a maintenance or a rollout.
    var isCordonedForAWhile = false
    /// Whether it has the taint of a drain.
    var isLeaving = false
    var hasPodRange = false
    /// Whether it has the taint of a fence.
    var isFenced = false

    /// Returns the address that muster should give it; nil if it has the right one.
    func missingAddress(of host: Host) -> Host? {
      guard case .name = host else {
        let isOurs = address == nil || address == givenAddress
        return isOurs && !host.isLoopback && address != "\(host)" ? host : nil
      }
      // Control-plane nodes may resolve a name differently, so the first one decides.
      guard address == nil, case let resolved = host.resolved, resolved != host else { return nil }
      return resolved.isLoopback ? nil : resolved
    }
  }

  static let prefix = "muster:node:"
  static let apiserverUser = "kube-apiserver-kubelet-client"
  static let controlPlaneLabel = "node-role.kubernetes.io/control-plane"
  static let leavingTaint = "muster/leaving"
  static let addressAnnotation = "muster/address"
  static let cordonAnnotation = "muster/cordoned"
  static let userPrefix = "muster:user:"

  /// The objects by their names.
  var roles: [String: Bool] = [:]
  var bindings: [String: Bool] = [:]
  var nodes: [String: NodeSummary] = [:]

  private func hasRights(_ id: NodeID) -> Bool {
    roles["\(Self.prefix)\(id)"] != nil && bindings["\(Self.prefix)\(id)"] != nil
  }

  /// Returns the changes after which Kubernetes agrees with the log, revocations first. None
  /// depends on another.
  func changes(toward cluster: Cluster) -> [Change] {
    // An unknown id may be that of a member which this node's log does not have yet.
    func former(_ names: some Sequence<String>) -> [NodeID] {
      Set(names).compactMap { NodeID(String($0.trimmingPrefix(Self.prefix))) }
        .filter { cluster.departed($0) != nil || cluster.node($0)?.record.isArbiter == true }
        .sorted()
    }
    var changes: [Change] = former(bindings.keys).map { .revoke($0) }
    let users = cluster.setup.users.values.map(\.value).sorted { $0.name < $1.name }
    changes += Set(bindings.keys).subtracting(users.map(\.binding)).sorted()
      .filter { $0.hasPrefix(Self.userPrefix) }.map { .revokeUser(binding: $0) }
    changes += users.filter { bindings[$0.binding] == nil }.map { .grantUser($0) }
    let turn = cluster.setup.rollout.flatMap { $0.isMoving ? $0.position.step?.node : nil }
    for id in former(Array(roles.keys) + bindings.keys) {
      let name = cluster.name(of: id)
      let isTaken = cluster.node(named: name).map { $0.isActive && !$0.record.isArbiter } ?? false
      // The machines of a restored cluster come back, and their pods must go on.
      let stays = isTaken || cluster.departed(id)?.how == .clusterSuperseded
      changes.append(.remove(id, node: stays ? nil : name))
    }
    let numbers = cluster.setup.has(.network) ? cluster.setup.numbers : [:]
    for member in cluster.nodes where member.isActive && member.record.kubernetes != nil {
      if !hasRights(member.id) { changes.append(.grant(member.id, name: member.name)) }
      guard let node = nodes[member.name] else { continue }
      if node.isLabelled != member.isControlPlane {
        changes.append(.label(node: member.name, isControlPlane: member.isControlPlane))
      }
      if !node.hasPodRange, let number = numbers[member.id], let ranges = cluster.setup.podRanges {
        changes.append(.range(node: member.name, ranges[number]))
      }
      if node.isLeaving, !node.isCordoned { changes.append(.untaint(node: member.name)) }
      if node.isCordonedForAWhile, member.maintenance == nil, member.id != turn {
        changes.append(.uncordon(node: member.name))
      }
      if let host = node.missingAddress(of: member.record.endpoints.cluster.host) {
        changes.append(.address(node: member.name, host))
      }
    }
    if bindings["muster:" + Self.apiserverUser] == nil { changes.append(.admitAPIServers) }
    return changes
  }

  /// Returns why members cannot run pods. Arbiters are not meant to.
  func problems(in cluster: Cluster) -> [NodeID: String] {
    var problems: [NodeID: String] = [:]
    for member in cluster.nodes where member.isActive && !member.record.isArbiter {
      let (node, isOurs) = (nodes[member.name], member.record.kubernetes != nil)
      if isOurs, !hasRights(member.id) {
        problems[member.id] = "the kubelet has no rights in Kubernetes"
      } else if node?.isLeaving == true {
        problems[member.id] = "it is drained to leave; to keep it: kubectl uncordon \(member.name)"
      } else if let node {
        problems[member.id] =
          node.unreadiness ?? (node.address == nil ? "the Node has no address" : nil)
      } else {
        problems[member.id] =
          isOurs || member.record.isKeyless ? "the Node is missing" : "no kubelet runs there"
      }
    }
    return problems
  }
}

extension KubernetesClient {
  static let roles = "/apis/rbac.authorization.k8s.io/v1/clusterroles"
  static let bindings = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings"

  func apply(_ change: NodeAccess.Change) async throws {
    switch change {
    case .grant(let id, let name):
      let user = NodeAccess.prefix + id.description
      let users = CertificateUse.allCases.map { $0.commonName(of: name) }
      let rules: [ClusterRole.Rule] = [
        .init(resources: ["users"], verbs: ["impersonate"], resourceNames: users),
        .init(resources: ["groups"], verbs: ["impersonate"], resourceNames: ["system:nodes"]),
        .init(resources: ["nodes"], verbs: ["get", "list", "watch"]),
      ]
      let role = ClusterRole(metadata: .managed(user), rules: rules)
      try await send(.POST, Self.roles, role, tolerating: [409])
      try await bind(user, user: user, role: user)
    case .revoke(let id):
      try await send(.DELETE, "\(Self.bindings)/\(NodeAccess.prefix)\(id)", tolerating: [404])
    case .remove(let id, let node):
      if let node { try await send(.DELETE, "/api/v1/nodes/\(node)", tolerating: [404]) }
      // The role goes last: while it exists, an interrupted removal is repeated.
      try await send(.DELETE, "\(Self.roles)/\(NodeAccess.prefix)\(id)", tolerating: [404])
    case .label(let node, let isControlPlane):
      let head = ObjectHead(labels: [NodeAccess.controlPlaneLabel: isControlPlane ? "" : nil])
      try await send(.PATCH, "/api/v1/nodes/\(node)", NodePatch(metadata: head), tolerating: [404])
    case .address(let node, let host):
      let patch = NodePatch(
        metadata: ObjectHead(annotations: [NodeAccess.addressAnnotation: "\(host)"]),
        status: .init(addresses: [
          .init(type: "InternalIP", address: "\(host)"), .init(type: "Hostname", address: node),
        ]))
      try await send(.PATCH, "/api/v1/nodes/\(node)/status", patch, tolerating: [404])
    case .range(let node, let ranges):
      let spec = NodePatch.Spec(podCIDR: "\(ranges[0])", podCIDRs: ranges.map(\.description))
      try await send(
        .PATCH, "/api/v1/nodes/\(node)", NodePatch(spec: spec), tolerating: [404, 422])
    case .grantUser(let user): try await grant(user)
    case .revokeUser(let binding):
      try await send(.DELETE, "\(Self.bindings)/\(binding)", tolerating: [404])
    case .uncordon(let node):
      let head = ObjectHead(annotations: [NodeAccess.cordonAnnotation: nil])
      let patch = NodePatch(metadata: head, spec: .init(unschedulable: false))
      try await send(.PATCH, "/api/v1/nodes/\(node)", patch, tolerating: [404])
    case .untaint(let node): try await markLeaving(node, false)
    case .admitAPIServers:
      let user = NodeAccess.apiserverUser
      try await bind("muster:" + user, user: user, role: "system:kubelet-api-admin")
    }
  }

  package func grant(_ user: KubernetesUser) async throws {
    let role = user.role == .admin ? "cluster-admin" : user.role.rawValue
    try await bind(user.binding, user: user.commonName, role: role)
  }

  package func revoke(_ user: KubernetesUser) async throws {
    try await apply(.revokeUser(binding: user.binding))
  }

  private func bind(_ name: String, user: String, role: String) async throws {
    let binding = ClusterRoleBinding(
      metadata: .managed(name), roleRef: .init(kind: "ClusterRole", name: role),
      subjects: [.init(kind: "User", name: user)])
    try await send(.POST, Self.bindings, binding, tolerating: [409])
  }
}

extension KubernetesUser {
  /// The name in the user's certificate and in the audit log.
  package var commonName: String { "\(NodeAccess.userPrefix)\(name):\(hex(id))" }
  var binding: String { NodeAccess.userPrefix + hex(id) }
}
