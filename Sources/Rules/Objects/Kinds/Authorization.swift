private let group = "rbac.authorization.k8s.io"

/// Rights in all namespaces.
package struct ClusterRole: APIObject {
  /// Allows verbs on a resource of the core API.
  package struct Rule: Codable, Equatable, Sendable {
    var apiGroups = [""]
    var resources: [String]
    var verbs: [String]
    var resourceNames: [String]

    /// - Parameter names: empty for all objects.
    package init(_ verbs: [String], on resource: String, named names: [String] = []) {
      self.verbs = verbs
      resources = [resource]
      resourceNames = names
    }
  }

  package static let kind: ObjectKind = .init(
    "ClusterRole", resource: "clusterroles", apiVersion: group + "/v1")

  package var metadata: ObjectMetadata = .init()
  package var rules: [Rule] = []

  package init() {}
}

/// Gives users the rights of a `ClusterRole`.
package struct ClusterRoleBinding: APIObject {
  struct Reference: Codable, Equatable, Sendable {
    var apiGroup = group
    var kind: String
    var name: String
  }

  package static let kind: ObjectKind = .init(
    "ClusterRoleBinding", resource: "clusterrolebindings", apiVersion: group + "/v1")

  package var metadata: ObjectMetadata = .init()
  var roleRef: Reference?
  var subjects: [Reference] = []

  package init() {}

  /// Makes it give a role to one user, and to no other.
  package mutating func bind(user: String, toRole role: String) {
    roleRef = Reference(kind: "ClusterRole", name: role)
    subjects = [Reference(kind: "User", name: user)]
  }
}

/// Gives a user the rights of a `ClusterRole` in one namespace.
package struct RoleBinding: APIObject {
  package static let kind: ObjectKind = Kinds.RoleBinding.kind
  package var metadata: ObjectMetadata = .init()
  var roleRef: ClusterRoleBinding.Reference?
  var subjects: [ClusterRoleBinding.Reference] = []

  package init() {}

  /// Makes it give a role to one user, and to no other.
  package mutating func bind(user: String, toRole role: String) {
    roleRef = .init(kind: "ClusterRole", name: role)
    subjects = [.init(kind: "User", name: user)]
  }
}
