// The routes of the pods' network, and their JSON types.

package import Membership
import NIOHTTP1
package import NodeKit
package import PodNetwork
package import Rules

extension API {
  /// Waits until the caller's rules differ from the parameter `version`; nil if they have not.
  package static let policyRules = Get<PolicyUpdate?>(
    .GET, "/v1/network-policy/rules", .member, on: .cluster)
  /// Waits some seconds until the rules for a new pod of this node are in force.
  package static let guardPod = Route<LocalPod, Nothing>(.POST, "/v1/network-policy/pods", .local)
  /// With the parameters `from` and `to`.
  package static let policyVerdict = Get<PolicyVerdict>(.GET, "/v1/network-policy/why", .local)
  /// Waits for a change. The answer is nil if none came.
  package static let ranges = Get<RangeTable?>(.GET, "/v1/ranges", .member, on: .cluster)
  /// The name of the node with the id `node` if its probes answer those of the caller; else empty.
  package static let probePeer = Get<String>(.GET, "/v1/probes/peer", .member, on: .cluster)
  /// Whether the probes of this node answer those of the node with the id `node`.
  package static let probesAnswer = Get<Bool>(.GET, "/v1/probes/answer", .peer, on: .cluster)
  /// Why this node cannot encrypt; empty if it can.
  package static let encryptionObstacle = Get<String>(
    .GET, "/v1/encryption/obstacle", .peer, on: .cluster)
  /// Fails if a member cannot encrypt.
  package static let tryEncryptedPort = Route<PortTrialRequest, Nothing>(
    .POST, "/v1/encryption/trial", .anyKey, on: .cluster)
}

extension Parameter where Value == String {
  /// The two ends of a connection.
  package static let source = Self("from")
  package static let destination = Self("to")
}

extension Parameter where Value == Bool {
  package static let sets = Self("sets")
}

extension Parameter where Value == NodeID {
  /// Takes the place of `nodeID` in a question about probes over IPv6.
  package static let ipv6NodeID = Self("ipv6-node")
}

extension RangeTable {
  /// Asks for what has changed since this table.
  var requestForChanges: API.Get<RangeTable?> {
    API.ranges.with(.incarnation, version.first ?? 0).with(.after, version.last ?? 0)
  }
}

/// Asks a server for a few datagrams to WireGuard's port, from a machine that is about to join.
package struct PortTrialRequest: Codable, Sendable {
  /// The secret of its invitation.
  package var token: String
  /// The address with which it joins.
  package var host: String

  package init(token: String, host: String) {
    self.token = token
    self.host = host
  }
}

/// The rules for the pods of one node.
package struct PolicyUpdate: Codable, Sendable {
  /// A digest of the rules, which is the same on every control-plane node.
  package var version: String
  package var policy: NodePolicy

  package init(version: String, policy: NodePolicy) {
    self.version = version
    self.policy = policy
  }
}
