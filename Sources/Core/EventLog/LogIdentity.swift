package import Raft

/// The cluster and the node that a log belongs to.
///
/// It is stored in `data.mdb` and in a file beside it. If one is missing or differs, files were
/// lost or replaced. LMDB would silently create a missing `data.mdb` again, and a voter would have
/// forgotten its vote.
package struct LogIdentity: Equatable, Sendable, CustomStringConvertible {
  /// The layout of new logs.
  package static let currentLayout = EntryLayout.short

  package let cluster: UInt64
  package let node: UInt64
  /// The first index when the log was created; above 1 if it started from a state.
  package let firstIndex: Index
  /// The encoding of the entries, which never changes in a log.
  package let layout: EntryLayout

  package init(
    cluster: UInt64, node: UInt64, firstIndex: Index = 1,
    layout: EntryLayout = Self.currentLayout
  ) {
    self.cluster = cluster
    self.node = node
    self.firstIndex = firstIndex
    self.layout = layout
  }

  /// The text of the identity file, with one `name value` per line.
  package var description: String {
    """
    muster-log \(layout.rawValue)
    cluster \(String(cluster, radix: 16))
    node \(String(node, radix: 16))
    first-index \(firstIndex)

    """
  }

  /// Returns whether both name the same log. The layout is ignored.
  package func isSameLog(as other: LogIdentity) -> Bool {
    (cluster, node, firstIndex) == (other.cluster, other.node, other.firstIndex)
  }

  /// The content of an identity file: an identity, or the number of an unknown layout.
  enum ParseResult {
    case known(LogIdentity)
    case unknownFormat(Int)
  }

  /// Parses the text of an identity file; nil if it is malformed.
  static func parse(_ text: String) -> ParseResult? {
    let lines = text.split(separator: "\n").map { $0.split(separator: " ") }
    guard lines.count == 4, lines.allSatisfy({ $0.count == 2 }),
      lines.map({ $0[0] }) == ["muster-log", "cluster", "node", "first-index"],
      let format = Int(lines[0][1]), let cluster = UInt64(lines[1][1], radix: 16),
      let node = UInt64(lines[2][1], radix: 16), let firstIndex = Index(lines[3][1])
    else { return nil }
    guard let layout = EntryLayout(rawValue: format) else { return .unknownFormat(format) }
    return .known(
      LogIdentity(cluster: cluster, node: node, firstIndex: firstIndex, layout: layout))
  }
}

/// The position before the first entry: the very beginning, or that of a state from which the log
/// started.
package struct LogBase: Equatable, Sendable {
  package let index: Index
  package let term: Term
  package let chainHash: ChainHash

  package init(index: Index, term: Term, chainHash: ChainHash) {
    self.index = index
    self.term = term
    self.chainHash = chainHash
  }

  /// The position before index 1.
  package static let genesis = LogBase(index: 0, term: 0, chainHash: .genesis)
}

/// The state at an index, in a format that only the caller knows.
package struct Checkpoint: Equatable, Sendable {
  package let index: Index
  package let bytes: [UInt8]

  package init(index: Index, bytes: [UInt8]) {
    self.index = index
    self.bytes = bytes
  }
}

/// The bounds and the hard state of the log at one moment.
package struct LogTip: Equatable, Sendable {
  /// The position before the first entry.
  package var base: LogBase
  package var lastIndex: Index
  package var lastTerm: Term
  package var hardState: HardState
}
