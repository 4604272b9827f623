// The file of an exported datastore:
//
//     the line "muster datastore 1"
//     pieces: 1 byte kind, 4 bytes length, then that many bytes
//     the SHA-256 of everything before it
//
// The kinds of pieces, in this order:
//
//     1 start   8 bytes revision
//     2 lease   8 bytes id, 8 bytes seconds; before the first record with that lease
//     3 record  etcd's KeyValue; in the order of the keys
//     4 end     8 bytes number of records
//
// Numbers are big-endian.

import Crypto
import Datastore

enum ExportFormat {
  static let firstLine = Array("muster datastore 1\n".utf8)
  static let digestSize = 32
  /// The largest piece. A record has less than 2 MiB in muster, but may have more in etcd.
  static let maxPiece = 64 << 20
  /// The revisions at which a datastore can go on.
  static let revisions: ClosedRange<Revision> = 1...1 << 62

  enum Kind: UInt8 {
    case start = 1
    case lease, record, end
  }

  static func bytes(_ number: UInt64) -> [UInt8] {
    (0..<8).reversed().map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
  }

  static func number(_ bytes: ArraySlice<UInt8>) -> UInt64 {
    bytes.reduce(0) { $0 << 8 | UInt64($1) }
  }

  static func piece(_ kind: Kind, _ content: [UInt8]) -> [UInt8] {
    [kind.rawValue] + bytes(UInt64(content.count)).suffix(4) + content
  }

  /// Reads the content of a lease's piece.
  static func lease(_ content: ArraySlice<UInt8>) -> LoadRequest.GrantedLease {
    LoadRequest.GrantedLease(
      id: LeaseID(bitPattern: number(content.prefix(8))),
      seconds: Int64(bitPattern: number(content.dropFirst(8))))
  }

  /// Returns a record in the same bytes, whichever server sent it.
  static func encode(_ record: Record) -> [UInt8] {
    var writer = ProtobufWriter()
    writer.reserveCapacity(record.key.count + record.value.count + 64)
    writer.add(1, record.key.span)
    writer.add(2, record.fields.created)
    writer.add(3, record.id.revision)
    writer.add(4, record.fields.version)
    writer.add(5, record.value.span)
    writer.add(6, record.fields.lease)
    return writer.bytes
  }
}

/// What all records of a datastore have in common: two with equal summaries have equal records.
package struct ContentSummary: Hashable, Sendable {
  package private(set) var records = 0
  /// The number of records without a lease. The others end by themselves.
  private(set) var lasting = 0
  private var hash = SHA256()
  package private(set) var digest: [UInt8] = []

  package static func == (left: ContentSummary, right: ContentSummary) -> Bool {
    left.records == right.records && left.digest == right.digest
  }

  package func hash(into hasher: inout Hasher) { hasher.combine(digest) }

  /// Adds the next record, in the order of the keys.
  mutating func add(_ encoded: [UInt8], hasLease: Bool) {
    records += 1
    if !hasLease { lasting += 1 }
    hash.update(data: ExportFormat.piece(.record, encoded))
  }

  mutating func finish() { digest = Array(hash.finalize()) }
}
