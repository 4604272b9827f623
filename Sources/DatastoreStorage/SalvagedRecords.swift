// Reads the records that are left in a damaged `RecordStore`, for an export.
//
// Each record has its key, so the records replace damaged rows of the keys. The keys in turn name
// the damaged records.

package import Datastore
import LMDB

/// The intact records of a store. A damaged record has its key here, and cannot be read.
package struct SalvagedRecords: DurableRecords {
  private let store: RecordStore
  private var pointers: [Key: RecordPointer] = [:]
  private var sortedKeys: [Key] = []
  /// Intact records that LMDB's search misses, because the id of a neighbour is damaged.
  private var misplaced: [RecordID: Record] = [:]
  package private(set) var summary = Store.Summary()
  /// The encoded position in the log; nil if it is damaged.
  package private(set) var position: [UInt8]?
  /// Whether pages of the records cannot be read, so that unknown objects may be missing.
  package private(set) var isPartial = false

  /// The time that a lease gets if its row is damaged.
  private static let lostLeaseSeconds: Int64 = 60

  /// Reads all rows.
  package init(_ store: RecordStore) {
    self.store = store
    func state(_ key: [UInt8]) -> [UInt8]? {
      try? store.environment.read { try $0.getSealed(key, in: store.state) }
    }
    position = state(RecordStore.positionKey)
    if let row = state(RecordStore.summaryKey) {
      summary.revision = row.span.bigEndian64(at: 0) ?? 1
      summary.compacted = row.span.bigEndian64(at: 8) ?? 0
      summary.copy = row.span.bigEndian64(at: 16) ?? 0
    }
    _ = Self.forEachRow(of: store.leases, in: store) { key, row in
      guard row.span.isSealed(after: Checksum.of(key.span)), let id = key.span.bigEndian64(at: 0),
        let seconds = row.span.bigEndian64(at: 4), let renewals = row.span.bigEndian64(at: 12)
      else { return }
      summary.leases[LeaseID(bitPattern: id)] = LeaseTerms(
        seconds: Int64(bitPattern: seconds), renewals: renewals)
    }
    let damaged = readRecords()
    _ = Self.forEachRow(of: store.keys.table, in: store) { key, row in
      // Rows that long keys share are left to the records.
      guard key.count <= 510, let pointer = RecordPointer(row: row.span, at: 4),
        row.span.isSealed(after: Checksum.of(key.span)) || damaged.contains(pointer.id)
      else { return }
      pointers[key] = pointer
    }
    sortedKeys = pointers.keys.sorted { $0.lexicographicallyPrecedes($1) }
  }

  /// Finds the newest intact record of each key, and returns the ids of the damaged records.
  private mutating func readRecords() -> Set<RecordID> {
    var damaged: Set<RecordID> = []
    let store = store
    let isWhole = Self.forEachRow(of: store.records, in: store) { name, row in
      guard let id = RecordID(row: name.span) else { return }
      guard let content = try? RecordRow(row.span, id) else {
        damaged.insert(id)
        return
      }
      let (key, lease) = (Array(row[content.key]), content.fields.lease)
      pointers[key] = RecordPointer(content.fields)
      summary.revision = max(summary.revision, id.revision)
      if lease != 0, summary.leases[lease] == nil {
        summary.leases[lease] = LeaseTerms(seconds: Self.lostLeaseSeconds)
      }
    }
    isPartial = !isWhole
    var missed = Set(
      pointers.values.map(\.id).filter { (try? store.withRecord(at: $0) { _, _, _ in }) != true })
    guard !missed.isEmpty else { return damaged }
    _ = Self.forEachRow(of: store.records, in: store) { name, row in
      guard let id = RecordID(row: name.span), missed.contains(id),
        let content = try? RecordRow(row.span, id)
      else { return }
      missed.remove(id)
      misplaced[id] = Record(
        fields: content.fields, key: Array(row[content.key]),
        value: row[content.key.upperBound...])
    }
    return damaged
  }

  /// Passes the rows of a table as they are. Returns false if LMDB cannot read all of them.
  private static func forEachRow(
    of table: Table, in store: RecordStore, _ body: (_ key: [UInt8], _ row: [UInt8]) -> Void
  ) -> Bool {
    let done: Void? = try? store.environment.read { transaction in
      try transaction.withCursor(on: table) { cursor in
        var isFound = try cursor.move(to: .first)
        while isFound {
          body(cursor.key, cursor.value)
          isFound = try cursor.move(to: .next)
        }
      }
    }
    return done != nil
  }

  // MARK: DurableRecords

  package func newest(of key: Key) -> RecordPointer? { pointers[key] }

  package func withRecord(
    at id: RecordID, _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Void
  ) throws -> Bool {
    var found = misplaced[id]
    _ = try? store.withRecord(at: id) { fields, key, value in
      found = Record(fields: fields, key: key.array, value: value.array[...])
    }
    guard let record = found else { return false }
    try body(record.fields, record.key.span, record.value.span)
    return true
  }

  package func forEachKey(
    in range: KeyRange, _ body: (Span<UInt8>, RecordPointer) throws -> Bool
  ) throws {
    for key in sortedKeys where range.contains(key) {
      guard let pointer = pointers[key], try body(key.span, pointer) else { return }
    }
  }

  package func forEachRecord(
    from first: RecordID,
    _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Bool
  ) throws {
    try store.forEachRecord(from: first, body)
  }
}
