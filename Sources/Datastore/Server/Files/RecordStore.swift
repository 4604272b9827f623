// The records on the disk: an LMDB environment.
//
// Its tables:
// - `keys`: each key and the id of its newest record (`KeyTable`).
// - `records`: each record under its id. So new records are written one after another, and a watch
//   reads them in order.
// - `leases`: the terms of each lease.
// - `state`: revision, compaction, digest, size and the position in the log of requests.
//
// Keys and records have checksums: LMDB has none, and would return damaged bytes as they are.
//
// One transaction has all changes up to a position of the log. After a crash, the log's entries
// from there on are applied again.

package import Datastore
import Platform

/// The datastore's records on the disk. One thread writes; any thread reads.
package final class RecordStore: DurableRecords, Sendable {
  package let directory: String
  let environment: Environment
  let keys: KeyTable
  let records: Table
  let leases: Table
  let state: Table
  /// The transaction that a snapshot reads in.
  private let held: HeldRead?

  /// The names in `state`.
  static let summaryKey = Array("summary".utf8)
  static let positionKey = Array("position".utf8)
  /// The first record that `clean` has not looked at, and for which compaction that holds.
  static let cleanedKey = Array("cleaned".utf8)
  static let sizeKey = Array("size".utf8)
  static let markKey = Array("log".utf8)

  /// Opens the records in an existing directory, or creates them.
  /// - Parameter isReadOnly: Only reads, also beside the process that writes.
  package init(directory: String, isReadOnly: Bool = false) throws {
    self.directory = directory
    // Objects can take twice their counted size, and long readers keep old pages in use.
    environment = try Environment(
      directory: directory, options: .init(isReadOnly: isReadOnly, mapSize: 64 << 30, maxTables: 8))
    keys = KeyTable(table: try environment.table("keys", create: !isReadOnly))
    records = try environment.table("records", create: !isReadOnly)
    leases = try environment.table("leases", create: !isReadOnly)
    state = try environment.table("state", create: !isReadOnly)
    held = nil
  }

  private init(snapshotOf other: RecordStore) throws {
    directory = other.directory
    environment = other.environment
    keys = other.keys
    records = other.records
    leases = other.leases
    state = other.state
    held = try HeldRead(environment)
  }

  package func close() { environment.close() }

  /// Returns the state that was stored last; nil for a new store.
  package func restored() throws -> (summary: Store.Summary, position: [UInt8])? {
    try environment.read { transaction in
      guard let row = try transaction.getSealed(Self.summaryKey, in: state),
        let position = try transaction.getSealed(Self.positionKey, in: state)
      else { return nil }
      var summary = Store.Summary()
      guard let revision = row.span.bigEndian64(at: 0), let compacted = row.span.bigEndian64(at: 8),
        let copy = row.span.bigEndian64(at: 16)
      else { throw DatastoreFault("the datastore's state is damaged") }
      summary.revision = revision
      summary.compacted = compacted
      summary.copy = copy
      summary.digest = row.span.bigEndian64(at: 24)
      try transaction.withCursor(on: leases) { cursor in
        var isFound = try cursor.move(to: .first)
        while isFound {
          let key = cursor.key
          let terms = cursor.value
          guard terms.span.isSealed(after: Zlib.checksum(key.span)),
            let id = key.span.bigEndian64(at: 0), let seconds = terms.span.bigEndian64(at: 4),
            let renewals = terms.span.bigEndian64(at: 12)
          else { throw DatastoreFault("a lease is damaged") }
          summary.leases[LeaseID(bitPattern: id)] = LeaseLifetime(
            seconds: Int64(bitPattern: seconds), renewals: renewals)
          isFound = try cursor.move(to: .next)
        }
      }
      return (summary, position)
    }
  }

  /// Writes a consistent copy without free pages into an empty directory.
  package func copy(to destination: String, cachingUpTo limit: Int = 256 << 20) throws {
    try environment.copy(to: destination, cachingUpTo: limit)
  }

  // MARK: DurableRecords

  package func snapshot() throws -> any DurableRecords { try RecordStore(snapshotOf: self) }

  private func read<R>(_ body: (borrowing ReadTransaction) throws -> R) throws -> R {
    if let held { return try held.read(body) }
    return try environment.read(body)
  }

  package func outline(at id: RecordID) throws -> RecordOutline? {
    try read { transaction in
      try transaction.withValue(id.row, in: records) { row in
        let content = try RecordRow(row, id, verifies: false)
        return RecordOutline(content.fields, content.key.count, row.count - content.key.upperBound)
      }
    }
  }

  package func newest(of key: Key) throws -> RecordPointer? {
    // LMDB has no empty keys.
    key.isEmpty ? nil : try read { try keys.find(key, $0) }
  }

  package func withRecord(
    at id: RecordID, _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Void
  ) throws -> Bool {
    var exists = false
    try read { transaction in
      _ = try transaction.withValue(id.row, in: records) { row in
        exists = true
        let content = try RecordRow(row, id)
        try body(
          content.fields, row.extracting(content.key), row.extracting(content.key.upperBound...))
      }
    }
    return exists
  }

  package func forEachKey(
    in range: KeyRange, _ body: (Span<UInt8>, RecordPointer) throws -> Bool
  ) throws {
    try read { try keys.forEach(in: range, $0, body) }
  }

  package func forEachRecord(
    from first: RecordID,
    _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Bool
  ) throws {
    try read { transaction in
      try transaction.withCursor(on: records) { cursor in
        var isFound = try cursor.move(to: .atOrAfter(first.row))
        while isFound {
          let goesOn = try cursor.withEntry { key, row in
            guard let id = RecordID(row: key) else {
              throw DatastoreFault("a record has no id")
            }
            let content = try RecordRow(row, id)
            return try body(
              content.fields, row.extracting(content.key),
              row.extracting(content.key.upperBound...))
          }
          if !goesOn { return }
          isFound = try cursor.move(to: .next)
        }
      }
    }
  }
}

/// The row of a record. Numbers are big-endian:
///
///     4 checksum    8 revision that created the key    8 version    8 lease
///     8 + 8 the record before    8 bytes of the key    the key    the value
struct RecordRow {
  let fields: RecordFields
  /// Where the key is in the row. The value follows.
  let key: Range<Int>

  static let headerSize = 52

  /// - Throws: `DatastoreFault` if the row is not what was written for this id.
  init(_ row: Span<UInt8>, _ id: RecordID, verifies: Bool = true) throws {
    func number(_ place: Int) -> UInt64 { row.bigEndian64(at: 4 + 8 * place) ?? 0 }
    guard row.count >= Self.headerSize, !verifies || row.isSealed(after: id.checksum),
      number(5) <= UInt64(row.count - Self.headerSize)
    else {
      throw DatastoreFault("the record of revision \(id.revision) is damaged")
    }
    let previous = RecordID(number(3), UInt32(truncatingIfNeeded: number(4)))
    fields = RecordFields(
      id: id, created: number(0), version: number(1), lease: LeaseID(bitPattern: number(2)),
      previous: previous.revision == 0 ? nil : previous)
    key = Self.headerSize..<Self.headerSize + Int(number(5))
  }

  static func encode(_ record: Record) -> [UInt8] {
    var row: [UInt8] = [0, 0, 0, 0]
    row.reserveCapacity(headerSize + record.key.count + record.value.count)
    let fields = record.fields
    for number in [
      fields.created, fields.version, UInt64(bitPattern: fields.lease),
      fields.previous?.revision ?? 0, UInt64(fields.previous?.part ?? 0), UInt64(record.key.count),
    ] {
      row.append(bigEndian: number)
    }
    row += record.key
    row += record.value
    row.seal(after: record.id.checksum)
    return row
  }
}
