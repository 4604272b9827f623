package import Basics

/// The role of a node in the cluster.
package enum NodeRole: UInt8, Codable, Sendable, CaseIterable {
  /// Keeps the log and serves the API.
  case controlPlane = 1
  /// Runs workloads and reaches the API servers through its proxy.
  case worker = 2
}

/// The role of a control-plane node in the datastore, as in go-dqlite.
package enum DatastoreRole: UInt8, Codable, Sendable, CaseIterable {
  /// Votes and keeps the log. MicroK8s calls it a datastore master node.
  case voter = 1
  /// Keeps the log and is next in line for a vote.
  case standby = 2
  /// Keeps the log and may become a standby.
  case spare = 3
}

/// The addresses at which a node is reachable.
package struct Endpoints: Codable, Hashable, Sendable {
  /// The cluster API (HTTPS).
  package var cluster: Address
  /// Raft (mutual TLS); nil for workers.
  package var datastore: Address?
  /// The Kubernetes API (HTTPS); nil for workers.
  package var apiserver: Address?
  /// Further addresses of the cluster API.
  package var extra: [Address]

  package init(
    cluster: Address, datastore: Address? = nil, apiserver: Address? = nil, extra: [Address] = []
  ) {
    self.cluster = cluster
    self.datastore = datastore
    self.apiserver = apiserver
    self.extra = extra
  }
}

extension Endpoints {
  /// All addresses, possibly with duplicates.
  var allWithDuplicates: [Address] { [cluster, datastore, apiserver].compactMap { $0 } + extra }
}

/// A node's identity, role, endpoints and version.
package struct NodeRecord: Hashable, Sendable {
  package var id: NodeID
  package var name: String
  package var role: NodeRole
  package var endpoints: Endpoints
  /// SHA-256 of the DER of its public key (SubjectPublicKeyInfo).
  package var key: Digest
  /// The failure domain that the node joined with, as `FailureDomain` encodes it.
  package var domainField: String { didSet { readFields() } }
  /// The node's version, and its failure domain if that has changed since the join.
  package var versionField: String {
    didSet { if versionField != oldValue { readFields() } }
  }
  /// The current failure domain, as the operator typed it.
  package private(set) var failureDomain = ""
  /// The parts of `versionField`.
  package private(set) var reported = NodeVersion("")

  package init(
    id: NodeID, name: String, role: NodeRole, endpoints: Endpoints, key: Digest,
    failureDomain: String, version: String
  ) {
    self.id = id
    self.name = name
    self.role = role
    self.endpoints = endpoints
    self.key = key
    domainField = failureDomain
    versionField = version
    readFields()
  }

  private mutating func readFields() {
    reported = NodeVersion(field: versionField)
    failureDomain = reported.failureDomain ?? FailureDomain.decoded(domainField)
  }
}
