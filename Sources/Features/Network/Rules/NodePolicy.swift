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
    /// The addresses by which other nodes know the pod.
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
  /// All that the policies of one namespace allow in one direction.
  package var profiles: [[AllowRule]] = []
  /// Sets of addresses, whose ranges do not overlap.
  package var peers: [[AddressRange]] = []

  /// Sets of pods, by the UIDs of their objects. Nil if no rule needs one.
  package var podSets: [[String]]?

  /// Creates that of a cluster without policies.
  package init() {}
}

/// Allows connections with some peers, at some ports.
package struct AllowRule: Codable, Hashable, Sendable {
  /// A place in `NodePolicy.peers`; nil for all addresses.
  package var peers: Int?
  /// Nil for all ports and protocols.
  package var ports: PortRange?
  /// More of the same protocol. No two ranges overlap.
  package var furtherPorts: [PortRange]?
  /// A place in `NodePolicy.podSets`; nil for all pods that have the profile.
  package var pods: Int?

  /// Returns one for each set of peers and each protocol.
  /// - Parameter ports: a nil among them stands for all.
  static func list(peers: [Int?], ports: [PortRange?]) -> [AllowRule] {
    if ports.contains(nil) { return peers.map { AllowRule(peers: $0) } }
    return PortRange.Transport.allCases.flatMap { transport -> [AllowRule] in
      let ranges = PortRange.union(ports.compactMap(\.self).filter { $0.transport == transport })
      guard let first = ranges.first else { return [] }
      let further = ranges.count > 1 ? Array(ranges.dropFirst()) : nil
      return peers.map { AllowRule(peers: $0, ports: first, furtherPorts: further) }
    }
  }
}

/// The ports of one protocol from a first to a last.
package struct PortRange: Codable, Hashable, Sendable {
  package enum Transport: String, CaseIterable, Codable, Sendable {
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

  /// Sorts ranges of one protocol, and joins those that overlap.
  fileprivate static func union(_ ranges: [PortRange]) -> [PortRange] {
    ranges.sorted { $0.first < $1.first }.reduce(into: []) { all, next in
      guard let end = all.last?.last, next.first <= end else { return all.append(next) }
      all[all.count - 1].last = max(end, next.last)
    }
  }

  func contains(_ number: UInt16, of other: Transport) -> Bool {
    transport == other && first <= number && number <= last
  }
}
