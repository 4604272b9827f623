// A history in one file that can be mailed. It holds the log's own bytes, so it can become a log
// again:
//
//     muster-history 1\n
//     name value\n …     cluster, node, first, last, base-term, base-hash, redacted
//     \n
//     for each entry:  size (4)  index (8)  the entry (size), as `EntryLayout.whole` has it
//     size 0xffffffff, seal (32)
//
// An entry's chain hash covers its index, its body and all earlier entries; the seal is the SHA-256
// of the header and the last chain hash. So every changed byte is detected, and the first wrong
// index is known. Numbers are big-endian.

import Basics
import Crypto
package import EventLog
package import Membership
import Raft

/// The header of an exported file.
package struct ExportHeader: Hashable, Sendable {
  static let magic = "muster-history 1"
  package var cluster: ClusterID
  package var node: NodeID
  package var first: UInt64
  package var last: UInt64
  package var baseTerm: UInt64
  /// The chain hash before `first`.
  package var baseHash: ChainHash
  /// What was redacted; nil if nothing was.
  package var redaction: String?

  /// The file's first lines, including the empty one after them.
  package var text: String {
    """
    \(Self.magic)
    cluster \(cluster)
    node \(node)
    first \(first)
    last \(last)
    base-term \(baseTerm)
    base-hash \(baseHash)
    redacted \(redaction ?? "no")


    """
  }

  /// Parses a header; nil unless it is exactly as `text` writes it.
  static func parse(_ head: [UInt8]) -> ExportHeader? {
    let text = String(decoding: head, as: UTF8.self)
    let lines = text.split(separator: "\n")
    let names = ["cluster", "node", "first", "last", "base-term", "base-hash", "redacted"]
    guard lines.first == Self.magic[...], lines.count == names.count + 1 else { return nil }
    var values: [String] = []
    for (name, line) in zip(names, lines.dropFirst()) {
      guard line.hasPrefix(name + " ") else { return nil }
      values.append(String(line.dropFirst(name.count + 1)))
    }
    guard let cluster = UInt64(values[0], radix: 16), let node = NodeID(values[1]),
      let first = UInt64(values[2]), let last = UInt64(values[3]), let term = UInt64(values[4]),
      let hash = bytes(hex: values[5]).flatMap({ ChainHash(bytes: $0) }), first > 0,
      last < 1 << 62, first <= last
    else { return nil }
    let header = ExportHeader(
      cluster: ClusterID(cluster), node: node, first: first, last: last, baseTerm: term,
      baseHash: hash, redaction: values[6] == "no" ? nil : values[6])
    return header.text == text ? header : nil
  }
}

/// The bytes around the entries.
enum ExportFraming {
  static let end = UInt32.max

  /// Returns the bytes after the last entry.
  static func trailer(_ header: ExportHeader, _ last: ChainHash) -> [UInt8] {
    bigEndian(end) + seal(Array(header.text.utf8), last)
  }

  static func seal(_ header: [UInt8], _ last: ChainHash) -> [UInt8] {
    Array(SHA256.hash(data: header + last.bytes))
  }

  static func bigEndian<T: FixedWidthInteger>(_ value: T) -> [UInt8] {
    stride(from: T.bitWidth - 8, through: 0, by: -8).map {
      UInt8(truncatingIfNeeded: value >> T($0))
    }
  }
}

extension EventHistory {
  /// Exports a range of events as a file.
  /// - Parameters:
  ///   - range: the indexes to export; all if nil.
  ///   - redaction: removes what must not be mailed, which changes the chain hashes.
  ///   - write: receives the file in pieces.
  /// - Throws: `HistoryQueryError` if the range is empty or not held, `LogError` or `HistoryError`
  ///   if the source is damaged, and any error of `write`.
  @discardableResult
  package func export(
    _ range: ClosedRange<UInt64>? = nil, redaction: Redaction? = nil,
    write: ([UInt8]) throws -> Void
  ) throws -> ExportHeader {
    guard first <= head else {
      throw HistoryQueryError("there is nothing to export: no event is held")
    }
    let range = range ?? first...head
    guard range.lowerBound >= first, range.upperBound <= head,
      let base = try source.chainHash(at: range.lowerBound - 1)
    else {
      throw HistoryQueryError(
        "cannot export \(range.lowerBound)..\(range.upperBound): \(source.name) holds "
          + "\(first)..\(head)")
    }
    let before =
      range.lowerBound > first ? try event(at: range.lowerBound - 1).term : source.baseTerm
    let header = ExportHeader(
      cluster: source.cluster, node: source.node, first: range.lowerBound, last: range.upperBound,
      baseTerm: before, baseHash: base, redaction: redaction.map(\.name) ?? source.redaction)
    try write(Array(header.text.utf8))
    var hash = base
    var redaction = redaction
    var buffer: [UInt8] = []
    try source.forEach(from: range.lowerBound, through: range.upperBound) { entry in
      var entry = entry
      try redaction?.apply(to: &entry, after: hash)
      let (value, next) = EntryLayout.whole.encode(entry, after: hash)
      hash = next
      buffer += ExportFraming.bigEndian(UInt32(value.count))
      buffer += ExportFraming.bigEndian(entry.index)
      buffer += value
      if buffer.count > 1 << 16 {
        try write(buffer)
        buffer.removeAll(keepingCapacity: true)
      }
      return true
    }
    try write(buffer + ExportFraming.trailer(header, hash))
    return header
  }
}
