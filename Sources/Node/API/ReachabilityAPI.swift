// The request that asks a control-plane node which other nodes it reaches.

import Basics
package import Membership

/// `POST /v1/reach` on the cluster port, for control-plane nodes: asks which nodes the answering
/// one reaches.
package struct ReachRequest: Codable, Sendable {
  package struct Target: Codable, Sendable {
    package var name: String
    /// Hex SHA-256 of its public key.
    package var key: String
    package var addresses: [String]

    package init(name: String, key: String, addresses: [String]) {
      self.name = name
      self.key = key
      self.addresses = addresses
    }
  }
  package var targets: [Target]

  package init(targets: [Target]) {
    self.targets = targets
  }
}

package struct ReachAnswer: Codable, Sendable {
  /// The problems by name of the unreachable node, like `n1 is not reachable from n2: cannot
  /// connect to 10.0.0.1:19001: it does not answer`.
  package var problems: [String: String]

  package init(problems: [String: String]) {
    self.problems = problems
  }
}

extension ReachRequest.Target {
  package init(_ entry: MemberDirectory.Entry) {
    self.init(
      name: entry.name, key: entry.key.description,
      addresses: [entry.cluster, entry.datastore].compactMap { $0?.description })
  }

  package init(_ record: NodeRecord) {
    let endpoints = record.endpoints
    self.init(
      name: record.name, key: record.key.description,
      addresses: [endpoints.cluster, endpoints.datastore].compactMap { $0?.description })
  }
}
