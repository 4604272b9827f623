package import Membership

/// What the NetworkPolicies of a cluster allow the pods of one node. It has only addresses and
/// numbers, so no text of a policy can reach a firewall.
package struct NodePolicy: Codable, Equatable, Sendable {
  /// A pod that is bound to the node. It is known before it has an address.
  package struct BoundPod: Codable, Equatable, Sendable {
    package var namespace: String
    package var name: String
    /// The UID of its object.
    package var uid: String
    /// Those by which other nodes know it.
    package var addresses: [AddressRange]
    /// Places in `profiles`; nil if no policy restricts that direction.
    package var ingress: Int?
    package var egress: Int?
    /// The UID of the static pod that it claims to mirror, if another pod has or claims that, too.
    var contestedUID: String?

    var fullName: String { "\(namespace)/\(name)" }
  }

  /// Whether the cluster has any policy.
  package var isActive: Bool = false
  /// By the UID that the kubelet knows. A pod with a `contestedUID` is under that of its object.
  package var pods: [String: BoundPod] = [:]
  /// All that some pod may do in one direction. Pods with the same rights share one.
  package var profiles: [[Allowance]] = []
  /// Sets of addresses, whose ranges do not overlap.
  package var peers: [[AddressRange]] = []

  /// Creates that of a cluster without policies.
  package init() {}
}

/// Allows connections with some peers, at some ports.
package struct Allowance: Codable, Hashable, Sendable {
  /// A place in `NodePolicy.peers`; nil for all addresses.
  package var peers: Int?
  /// Nil for all ports and protocols.
  package var ports: PortRange?
}

/// The ports of one protocol from a first to a last.
package struct PortRange: Codable, Hashable, Sendable {
  package enum Transport: String, Codable, Sendable {
    case tcp = "TCP"
    case udp = "UDP"
    case sctp = "SCTP"
  }

  package var transport: Transport
  package var first: UInt16
  package var last: UInt16

  init(_ transport: Transport, _ numbers: ClosedRange<UInt16>) {
    self.transport = transport
    first = numbers.lowerBound
    last = numbers.upperBound
  }

  func contains(_ number: UInt16, of other: Transport) -> Bool {
    transport == other && first <= number && number <= last
  }
}
