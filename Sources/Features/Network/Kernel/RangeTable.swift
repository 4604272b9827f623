package import Membership

/// The nodes' parts of the pods' range, or what has changed of them.
package struct RangeTable: Equatable, Sendable {
  /// The cluster's incarnation, and the index of the last change.
  package private(set) var version: [UInt64] = [0, 0]
  package private(set) var isWhole: Bool = true
  /// By number. In a change, one without an address is free now.
  package private(set) var ranges: [Int: NodeRange] = [:]

  package init() {}

  /// Returns nil if nothing has changed since that version.
  package init?(_ cluster: Cluster, since known: [UInt64]) {
    let all = cluster.setup.nodeRanges
    version = [cluster.incarnation, all.values.lazy.map(\.index).max() ?? 0]
    guard known.lexicographicallyPrecedes(version) else { return nil }
    let after = known.first == cluster.incarnation ? known.last : nil
    isWhole = after == nil
    ranges = all.filter { _, range in
      after.map { range.index > $0 } ?? !range.value.address.isEmpty
    }.mapValues(\.value)
  }

  /// Applies a change, and returns the ranges that it has replaced.
  package mutating func merge(_ change: RangeTable) -> [NodeRange] {
    let replaced = change.ranges.keys.compactMap { ranges[$0] }
    if change.isWhole { ranges = [:] }
    for (number, range) in change.ranges { ranges[number] = range.address.isEmpty ? nil : range }
    version = change.version
    return replaced
  }
}

extension RangeTable: Codable {
  private struct Wire: Codable {
    struct Row: Codable {
      var node, address: String
      var encryption: NodeEncryption?
    }
    var version: [UInt64]
    var isWhole: Bool
    var ranges: [Int: Row]
  }

  package init(from decoder: any Decoder) throws {
    let wire = try Wire(from: decoder)
    version = wire.version
    isWhole = wire.isWhole
    for (number, row) in wire.ranges {
      ranges[number] = NodeID(row.node).map {
        NodeRange(node: $0, number: number, address: row.address, encryption: row.encryption)
      }
    }
  }

  package func encode(to encoder: any Encoder) throws {
    let rows = ranges.mapValues {
      Wire.Row(node: $0.node.description, address: $0.address, encryption: $0.encryption)
    }
    try Wire(version: version, isWhole: isWhole, ranges: rows).encode(to: encoder)
  }
}
