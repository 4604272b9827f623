package import Basics

/// Says which pods may reach others.
package struct NetworkPolicy: APIObject {
  package struct Spec: OmittedIfEmpty, Sendable {
    /// Nil chooses all pods of its namespace.
    package var podSelector: LabelSelector?
    /// `Ingress`, `Egress` or both. The API server fills it in.
    package var policyTypes: [String] = []
    package var ingress: [Rule] = []
    package var egress: [Rule] = []

    package init() {}
  }

  /// Allows some peers at some ports. An empty list stands for all.
  package struct Rule: Codable, Equatable, Sendable {
    var from: [Peer]
    var to: [Peer]
    package var ports: [Port]

    package var peers: [Peer] { from + to }
  }

  package struct Peer: Codable, Hashable, Sendable {
    package var podSelector: LabelSelector?
    package var namespaceSelector: LabelSelector?
    package var ipBlock: Block?
  }

  package struct Block: Codable, Hashable, Sendable {
    package var cidr: String
    package var except: [String]
  }

  package struct Port: Codable, Equatable, Sendable {
    package var `protocol`: String?
    /// A number, or the name of a container's port; nil for all.
    package var port: JSONValue?
    package var endPort: Int?
  }

  package static let kind: ObjectKind = .init(
    "NetworkPolicy", resource: "networkpolicies", apiVersion: "networking.k8s.io/v1")

  package var metadata: ObjectMetadata = .init()
  package var spec: Spec = .init()

  package init() {}
}

/// A namespace, whose labels policies read.
package struct Namespace: APIObject {
  package static let kind: ObjectKind = .init("Namespace", resource: "namespaces")

  package var metadata: ObjectMetadata = .init()

  package init() {}
}
