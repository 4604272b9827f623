// Reads the records that are left in the damaged file of a `RecordStore`, for an export.
//
// Each record has its key, so the records replace damaged rows of the keys. The keys in turn name
// the records that damaged pages hide, which are then searched in the whole file.

package import Datastore
import Platform

/// The intact records of a store. A damaged record has its key here, and cannot be read.
package struct SalvagedRecords: DurableRecords {
  private let pages: RecordPages
  private var pointers: [Key: RecordPointer] = [:]
  private var sortedKeys: [Key] = []
  /// Where the row of each intact record is.
  private var places: [RecordID: Range<Int>] = [:]
  package private(set) var summary = Store.Summary()
  /// The encoded position in the log; nil if it is damaged.
  package private(set) var position: [UInt8]?
  /// Whether both records and keys are damaged, so that unknown objects may be missing.
  package private(set) var isPartial = false

  /// The time that a lease gets if its row is damaged.
  private static let lostLeaseSeconds: Int64 = 60

  /// Reads all rows of the file in a directory.
  /// - Throws: `DatastoreFault` if no table can be found.
  package init(in directory: String) throws {
    let pages = try RecordPages(in: directory)
    self.pages = pages
    // The transaction before the last one is as good, since the log has what it lacks.
    func rank(_ catalog: Int) -> (Int, Revision) {
      let tables = ["records", "keys"].count { pages.table($0, in: catalog) != nil }
      let state = pages.sealedRows(of: pages.table("state", in: catalog))
      guard state[RecordStore.positionKey] != nil, let row = state[RecordStore.summaryKey] else {
        return (tables, 0)
      }
      return (tables == 0 ? 0 : 3, row.span.bigEndian64(at: 0) ?? 0)
    }
    let (newer, older) = pages.catalogs
    let catalog = rank(older) > rank(newer) ? older : newer
    guard rank(catalog).0 > 0 else { throw DatastoreFault("\(directory)/data.mdb has no tables") }
    readState(in: catalog)
    let (damaged, hasAllRecords) = readRecords(pages.table("records", in: catalog))
    let hasAllKeys = readKeys(pages.table("keys", in: catalog), damaged, hasAllRecords)
    isPartial = !hasAllRecords && !hasAllKeys
    searchHiddenRecords()
    sortedKeys = pointers.keys.sorted { $0.lexicographicallyPrecedes($1) }
  }

  private mutating func readState(in catalog: Int) {
    let state = pages.sealedRows(of: pages.table("state", in: catalog))
    position = state[RecordStore.positionKey]
    if let row = state[RecordStore.summaryKey] {
      summary.revision = row.span.bigEndian64(at: 0) ?? 1
      summary.compacted = row.span.bigEndian64(at: 8) ?? 0
      summary.copy = row.span.bigEndian64(at: 16) ?? 0
    }
    for (key, row) in pages.sealedRows(of: pages.table("leases", in: catalog)) {
      guard let id = key.span.bigEndian64(at: 0), let seconds = row.span.bigEndian64(at: 0),
        let renewals = row.span.bigEndian64(at: 8)
      else { continue }
      summary.leases[LeaseID(bitPattern: id)] = LeaseLifetime(
        seconds: Int64(bitPattern: seconds), renewals: renewals)
    }
  }

  /// Finds the newest intact record of each key, and returns the ids of the damaged records.
  private mutating func readRecords(
    _ table: RecordPages.Table?
  ) -> (damaged: Set<RecordID>, isWhole: Bool) {
    var damaged: Set<RecordID> = []
    let pages = pages
    pages.forEachRow(of: table) { row in
      guard let id = RecordID(row: row.key.span) else { return }
      if let record = record(id, at: row.place) {
        add(record, at: row.place)
      } else {
        damaged.insert(id)
      }
    }
    return (damaged, damaged.isEmpty && places.count == table?.rowCount)
  }

  private mutating func add(_ record: Record, at place: Range<Int>) {
    places[record.id] = place
    point(record.key, to: RecordPointer(record.fields))
    summary.revision = max(summary.revision, record.id.revision)
    let lease = record.fields.lease
    if lease != 0, summary.leases[lease] == nil {
      summary.leases[lease] = LeaseLifetime(seconds: Self.lostLeaseSeconds)
    }
  }

  private mutating func point(_ key: Key, to pointer: RecordPointer) {
    if pointers[key].map({ $0.id < pointer.id }) ?? true { pointers[key] = pointer }
  }

  /// Adds the keys whose newest record was not found. Returns whether all rows are intact.
  private mutating func readKeys(
    _ table: RecordPages.Table?, _ damaged: Set<RecordID>, _ hasAllRecords: Bool
  ) -> Bool {
    var known: Set<Key> = []
    var hasLongKeys: Bool = false
    let pages = pages
    pages.forEachRow(of: table) { entry in
      let key = entry.key
      let row = pages.bytes(at: entry.place)
      let isIntact = row.span.isSealed(after: Zlib.checksum(key.span))
      if isIntact { known.insert(key) }
      // Rows that long keys share are left to the records.
      guard key.count <= 510 else { return hasLongKeys = true }
      guard !hasAllRecords, let pointer = RecordPointer(row: row.span, at: 4),
        isIntact || damaged.contains(pointer.id)
      else { return }
      point(key, to: pointer)
    }
    guard known.count == table?.rowCount else { return false }
    // A damaged page number can lead to a free page, which may have keys that were deleted.
    if !hasAllRecords {
      pointers = pointers.filter { $0.key.count > 510 || known.contains($0.key) }
    }
    return !hasLongKeys
  }

  private mutating func searchHiddenRecords() {
    var hidden: [RecordID: Key] = [:]
    for (key, pointer) in pointers where places[pointer.id] == nil { hidden[pointer.id] = key }
    for number in 0..<pages.pageCount where !hidden.isEmpty {
      for row in pages.possibleRows(in: number, keySize: RecordID(0).row.count) {
        guard let id = RecordID(row: row.key.span), let key = hidden[id],
          let record = record(id, at: row.place), record.key == key
        else { continue }
        add(record, at: row.place)
        hidden[id] = nil
      }
    }
  }

  private func record(_ id: RecordID, at place: Range<Int>) -> Record? {
    let row = pages.bytes(at: place)
    guard let content = try? RecordRow(row.span, id) else { return nil }
    return Record(
      fields: content.fields, key: Array(row[content.key]), value: row[content.key.upperBound...])
  }

  // MARK: DurableRecords

  package func newest(of key: Key) -> RecordPointer? { pointers[key] }

  package func withRecord(
    at id: RecordID, _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Void
  ) throws -> Bool {
    guard let record = places[id].flatMap({ record(id, at: $0) }) else { return false }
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
    var goesOn = true
    for id in places.keys.sorted() where id >= first && goesOn {
      _ = try withRecord(at: id) { goesOn = try body($0, $1, $2) }
    }
  }
}

extension RecordPages {
  /// Returns the intact rows of a small table, without their checksums.
  fileprivate func sealedRows(of table: Table?) -> [[UInt8]: [UInt8]] {
    var rows: [[UInt8]: [UInt8]] = [:]
    forEachRow(of: table) { row in
      let value = bytes(at: row.place)
      if value.span.isSealed(after: Zlib.checksum(row.key.span)) {
        rows[row.key] = Array(value[4...])
      }
    }
    return rows
  }
}
