package import Basics
package import Membership

/// One family of a node's network, as its probes need to know it.
package struct ProbedNetwork: Sendable {
  /// Another node.
  package struct Peer: Sendable {
    /// The address of the node's probes.
    package let address: Host
    package let isDirect: Bool
    /// Whether WireGuard carries the probes.
    package let isEncrypted: Bool
    /// Whether the pods still take another way than the probes.
    package let isOnTrial: Bool
  }

  /// The range of all pods.
  package let pods: AddressRange
  package var isIPv6: Bool { pods.isIPv6 }
  package let own: NodeRange
  /// The largest packet of a pod.
  package let mtu: Int
  /// The smaller sizes that the node may take instead; empty if the operator has chosen one.
  package let smallerMTUs: Range<Int>
  /// The other nodes by their numbers, beginning behind this one.
  package let order: [NodeID]
  package let peers: [NodeID: Peer]

  /// Returns nil if `ranges` lack the node.
  /// - Parameter family: its place among the pods' ranges.
  init?(
    _ layout: NetworkLayout, family: Int, of ranges: [Int: NodeRange], mtu: Int, isMTUFixed: Bool
  ) {
    guard let own = ranges[layout.number] else { return nil }
    pods = layout.ranges.whole[family]
    self.own = own
    self.mtu = mtu
    // IPv6 needs 1280 bytes.
    let least = layout.ranges.whole.contains(where: \.isIPv6) ? 1280 : 1000
    smallerMTUs = (isMTUFixed ? mtu : min(least, mtu))..<mtu
    let sorted = ranges.sorted { $0.key < $1.key }
    let others = sorted.filter { $0.key > layout.number } + sorted.filter { $0.key < layout.number }
    order = others.map(\.value.node)
    peers = others.reduce(into: [:]) { peers, other in
      let range = layout.ranges[other.key][family]
      let paths = layout.paths(to: other.value)
      let isDirect = layout.isDirect(to: other.value) && range.isIPv6 == layout.host.isIPv6
      peers[other.value.node] = Peer(
        address: ProbeNamespaces.address(in: range),
        isDirect: isDirect && !paths.encryptsProbes, isEncrypted: paths.encryptsProbes,
        isOnTrial: paths.encryptsProbes != paths.encryptsPods)
    }
  }
}
