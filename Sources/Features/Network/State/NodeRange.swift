// Each node has a number, and from it its part of the pods' range. The network of the pods is a
// function of these numbers and of the nodes' addresses.

package import Basics

/// A node's number, and the address at which its pods are reached.
package struct NodeRange: Hashable, Sendable {
  package var node: NodeID
  /// In a request, the number that the node would like.
  package var number: Int?
  /// With the prefix of its link, like `10.0.0.2/24`. Empty once the node has departed.
  package var address: String
  /// Nil if its pods' traffic is plain. In a request, nil keeps what the log has.
  package var encryption: NodeEncryption?

  package init(node: NodeID, number: Int?, address: String, encryption: NodeEncryption? = nil) {
    self.node = node
    self.number = number
    self.address = address
    self.encryption = encryption
  }

  package var host: Host? { AddressRange.host(in: address) }
}

/// The pods' range, or one of each family, cut into equal parts.
package struct PodRanges: Hashable, Sendable {
  package let whole: [AddressRange]

  package init?(_ text: String?) {
    guard let whole = text.flatMap(AddressRange.list) else { return nil }
    self.whole = whole
  }

  private static func bits(ofPartOf range: AddressRange) -> Int {
    range.isIPv6 ? min(120, max(64, range.bits + 8)) : min(28, max(24, range.bits + 4))
  }

  /// The number of parts.
  package var count: Int {
    whole.map { 1 << min(16, Self.bits(ofPartOf: $0) - $0.bits) }.min() ?? 0
  }

  /// How many pods of one node can have an address. The first two addresses of a part are its own
  /// and the node's, and the last one is the probes'.
  package var podsPerNode: Int {
    whole.map { (1 << min(16, ($0.isIPv6 ? 128 : 32) - Self.bits(ofPartOf: $0))) - 3 }.min() ?? 0
  }

  /// Returns a node's part of each range.
  package subscript(number: Int) -> [AddressRange] {
    whole.map { $0.part(number, bits: Self.bits(ofPartOf: $0)) }
  }

  package func number(of part: AddressRange) -> Int? { (0..<count).first { self[$0][0] == part } }
}

extension KubernetesSetup {
  package var podRanges: PodRanges? { PodRanges(self[SettingKey.podRange]) }

  /// The numbers of the members that have one.
  package var numbers: [NodeID: Int] {
    Dictionary(nodeRanges.filter { !$1.value.address.isEmpty }.map { ($1.value.node, $0) }) { $1 }
  }

  mutating func assign(_ range: NodeRange, at index: UInt64) {
    if let number = range.number { nodeRanges[number] = Indexed(range, at: index) }
  }

  /// Drops what a node that departs has.
  mutating func forget(_ node: NodeID, at index: UInt64) {
    if ownFlags[node] != nil { ownFlags[node] = nil }
    failover.forget(node)
    assign(NodeRange(node: node, number: numbers[node], address: ""), at: index)
  }

  func contradiction(_ range: NodeRange) -> String? {
    guard let number = range.number else { return "it has no number" }
    if let own = numbers[range.node] { return own == number ? nil : "the node has another number" }
    return nodeRanges[number]?.value.address.isEmpty == false ? "that number is taken" : nil
  }

  /// A machine that comes back under its name keeps its range, and so its pods. Other numbers of
  /// former members are used last: their pods may still run somewhere.
  func assignment(for request: NodeRange, in cluster: Cluster) throws(Refusal) -> NodeRange {
    if let why = cluster.inactiveReason(request.node) { throw .requestInvalid(why) }
    guard let ranges = podRanges, request.host != nil, AddressRange(request.address) != nil else {
      throw .requestInvalid("the cluster has no pod CIDR, or the node names no address")
    }
    let freed = nodeRanges.filter { $1.value.address.isEmpty }
      .sorted { ($0.value.index, $0.key) < ($1.value.index, $1.key) }
    let name = cluster.name(of: request.node)
    let requested = request.number.flatMap {
      (0..<ranges.count).contains($0) && contradiction(request) == nil ? $0 : nil
    }
    var number =
      numbers[request.node] ?? freed.last { cluster.name(of: $1.value.node) == name }?.key
    number = number ?? requested ?? (0..<ranges.count).first { nodeRanges[$0] == nil }
    guard let number = number ?? freed.first?.key else { throw .setupRefused(usedUp(ranges)) }
    return NodeRange(
      node: request.node, number: number, address: request.address,
      encryption: try encryption(after: request))
  }

  private func usedUp(_ ranges: PodRanges) -> String {
    "the pod CIDR \(ranges.whole[0]) has room for \(ranges.count) nodes. Remove one, or begin a "
      + "cluster with a larger --pod-range"
  }

  /// Returns why the ranges keep a node from joining; nil if they do not.
  func obstacle(toJoinOf record: NodeRecord, in cluster: Cluster, replaces: Bool) -> String? {
    let all = [SettingKey.podRange, SettingKey.serviceRange].compactMap { self[$0] }
      .flatMap { AddressRange.list($0) ?? [] }
    if let range = all.first(where: { $0.contains(record.endpoints.cluster.host) }) {
      return "the pods or services have its network, \(range)"
    }
    let host = record.endpoints.cluster.host
    if host == apiAddress || pool?.hosts.contains(host) == true {
      return "its address \(host) is one that floats among the nodes"
    }
    guard has(.network), record.kubernetes != nil, !replaces, let ranges = podRanges,
      cluster.activeCount >= ranges.count,
      cluster.nodes.count(where: { $0.runs(.kubelet) }) >= ranges.count
    else { return nil }
    return usedUp(ranges)
  }
}
