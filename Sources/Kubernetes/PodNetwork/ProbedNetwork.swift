package import Membership

/// A node's network as its probes need to know it.
package struct ProbedNetwork: Sendable {
  /// Another node.
  package struct Peer: Sendable {
    /// That of its probes.
    package let address: Host
    package let isDirect: Bool
  }

  /// The range of all pods.
  package let pods: AddressRange
  package let own: NodeRange
  /// The largest packet of a pod.
  package let mtu: Int
  /// The smaller sizes that the node may take instead; empty if the operator has chosen one.
  package let smallerMTUs: Range<Int>
  /// The other nodes by their numbers, beginning behind this one.
  package let order: [NodeID]
  package let peers: [NodeID: Peer]

  /// Returns nil without IPv4.
  init?(_ layout: NetworkLayout, of ranges: [Int: NodeRange], mtu: Int, isMTUFixed: Bool) {
    guard let own = ranges[layout.number], !layout.ranges.whole[0].isIPv6 else { return nil }
    pods = layout.ranges.whole[0]
    self.own = own
    self.mtu = mtu
    // IPv6 needs 1280 bytes.
    let least = layout.ranges.whole.count > 1 ? 1280 : 1000
    smallerMTUs = (isMTUFixed ? mtu : min(least, mtu))..<mtu
    let sorted = ranges.sorted { $0.key < $1.key }
    let others = sorted.filter { $0.key > layout.number } + sorted.filter { $0.key < layout.number }
    order = others.map(\.value.node)
    peers = others.reduce(into: [:]) { peers, other in
      peers[other.value.node] = Peer(
        address: ProbePlaces.address(in: layout.ranges[other.key][0]),
        isDirect: layout.isDirect(to: other.value))
    }
  }
}
