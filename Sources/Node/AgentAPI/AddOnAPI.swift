// JSON types about the programs and the network of Kubernetes.

package import Membership
package import NetworkPolicies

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

  /// Asks for what has changed since this table.
  package var requestForChanges: API.Get<RangeTable?> {
    API.ranges.with(.incarnation, version.first ?? 0).with(.after, version.last ?? 0)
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

/// Asks a control-plane node for a part of a program.
package struct ProgramRequest: Codable, Sendable {
  /// The secret of an invitation, from a node that is no member yet.
  package var token: String?
  /// As `ProgramSet.name`.
  package var set: String
  package var name: String
  package var offset: Int64

  package init(token: String?, set: String, name: String, offset: Int64) {
    self.token = token
    self.set = set
    self.name = name
    self.offset = offset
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
