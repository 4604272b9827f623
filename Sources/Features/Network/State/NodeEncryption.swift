// Each node records its public key for WireGuard, and how far it is with a switch to WireGuard or
// away from it. What two nodes send each other follows from their two records.

package import Basics

/// The values of the setting `network.encryption`.
package enum EncryptionMode: String, Sendable {
  case auto, on, off

  /// Returns whether the pods' traffic is to be encrypted among nodes with these addresses.
  package func applies(to hosts: some Sequence<Host>) -> Bool {
    self == .on || self == .auto && hosts.contains(where: \.isPublic)
  }
}

/// A node's part in the encryption of the pods' traffic.
package struct NodeEncryption: Hashable, Codable, Sendable {
  /// A switch moves the probes to the new way first. Pods follow once the probes have got through.
  package enum Stage: String, Codable, CaseIterable, Sendable {
    /// The node has no key. Only a request has this stage: the log has no record instead.
    case plain
    /// The probes try WireGuard, and pods send plain packets.
    case testing
    /// Pods use WireGuard. Plain packets are still accepted.
    case sending
    /// Nothing but WireGuard is sent or accepted.
    case sealed
    /// The probes try the plain way, and pods use WireGuard.
    case opening
    /// Pods send plain packets. WireGuard is still accepted.
    case opened
  }

  package var stage: Stage
  /// The public key in base64; empty until the node has made one.
  package var key: String

  package init(_ stage: Stage, key: String = "") {
    self.stage = stage
    self.key = key
  }

  /// Returns whether a text is a key as `wg` prints it: 32 bytes in base64.
  package static func isKey(_ text: some StringProtocol) -> Bool {
    let digits = text.dropLast()
    // The last digit has two spare bits. With them, one key would have four spellings.
    return text.utf8.count == 44 && text.last == "="
      && digits.allSatisfy { $0.isASCII && ($0.isLetter || $0.isNumber || "+/".contains($0)) }
      && digits.last.map("AEIMQUYcgkosw048".contains) == true
  }
}

extension NodeRange {
  package var stage: NodeEncryption.Stage { encryption?.stage ?? .plain }
  /// Its public key for WireGuard; nil if it has none.
  package var key: String? { encryption.flatMap { $0.key.isEmpty ? nil : $0.key } }
}

extension KubernetesSetup {
  /// Returns whether the pods' traffic is to be encrypted once a node with that address has joined.
  package func encrypts(with host: Host) -> Bool {
    has(.network)
      && self[\.encryption].applies(to: nodeRanges.values.compactMap(\.value.host) + [host])
  }

  /// Returns what the log gets for a request. One that says nothing of it changes nothing.
  func encryption(after request: NodeRange) throws(Refusal) -> NodeEncryption? {
    let old = numbers[request.node].flatMap { nodeRanges[$0]?.value }
    guard let wanted = request.encryption else { return old?.encryption }
    // After `muster stop`, a node takes itself for new. It must not skip the proofs.
    if wanted == NodeEncryption(.sealed), let old, old.host == request.host, numbers.count > 1 {
      return old.encryption
    }
    if let key = request.key {
      // Peers would send the other node's packets to this one.
      let isTaken = nodeRanges.values.contains {
        $0.value.key == key && $0.value.node != request.node
      }
      guard NodeEncryption.isKey(key), !isTaken else {
        throw .requestInvalid("the key for WireGuard is malformed, or another node has it")
      }
    }
    return wanted.stage == .plain ? nil : wanted
  }
}

extension Host {
  private static let privateRanges = [
    "0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12",
    "192.168.0.0/16", "198.18.0.0/15", "224.0.0.0/3",
  ].compactMap { AddressRange($0) }

  /// Whether the internet may carry packets to it. The addresses for documentation count as public.
  package var isPublic: Bool {
    switch self {
    case .ipv4: !Self.privateRanges.contains { $0.contains(self) }
    case .ipv6(let high, _): high >> 61 == 1
    case .name: false
    }
  }
}
