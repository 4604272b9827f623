// What a node remembers of a peer's votes and acknowledgements. A node cannot find out by itself
// that its disk was restored or copied. Its peers can, and they tell it when they connect.

package import Membership
import SwiftProtobuf

/// What is remembered of a control-plane node. It is sent to that node when a link opens, and
/// stored beside the log.
package struct PeerRecord: Hashable, Sendable {
  package var node: NodeID
  /// The highest boot number in its hellos, and the nonce of that start.
  package var boot: UInt64
  package var nonce: UInt64
  /// The highest term that it durably entered.
  package var term: UInt64
  /// The last entry that it acknowledged in that term.
  package var acknowledged: UInt64
  /// The last committed entry that it acknowledged.
  package var committed: UInt64
  /// Whether two of its starts ran at once, which means that its disk was copied.
  package var isContested: Bool

  package init(
    node: NodeID, boot: UInt64 = 0, nonce: UInt64 = 0, term: UInt64 = 0, acknowledged: UInt64 = 0,
    committed: UInt64 = 0, isContested: Bool = false
  ) {
    self.node = node
    self.boot = boot
    self.nonce = nonce
    self.term = term
    self.acknowledged = acknowledged
    self.committed = committed
    self.isContested = isContested
  }
}

extension PeerRecord {
  /// Returns the bytes to store: the same for equal values.
  package static func encode(_ all: [PeerRecord]) -> [UInt8] {
    serialized(WireRecollections.with { $0.peers = all.map(WireRecollection.init) })
  }

  /// Reads what `encode` wrote. Throws `MalformedData`.
  package static func decode(_ bytes: [UInt8]) throws(MalformedData) -> [PeerRecord] {
    try WireRecollections(parsing: bytes).peers.map { (wire) throws(MalformedData) in
      try PeerRecord(wire)
    }
  }

  init(_ wire: WireRecollection) throws(MalformedData) {
    self.init(
      node: try nodeID(wire.node, "Recollection.node"), boot: wire.boot, nonce: wire.nonce,
      term: try bounded(wire.term, "Recollection.term"),
      acknowledged: try bounded(wire.acknowledged, "Recollection.acknowledged"),
      committed: try bounded(wire.committed, "Recollection.committed"),
      isContested: wire.contested)
  }
}

extension WireRecollection {
  init(_ value: PeerRecord) {
    self.init()
    node = value.node.rawValue
    boot = value.boot
    nonce = value.nonce
    term = value.term
    acknowledged = value.acknowledged
    committed = value.committed
    contested = value.isContested
  }
}
