// The part of the store that is on the disk, as the store reads it.

/// The records that were flushed to the disk. Reads are synchronous.
///
/// The disk may be ahead of what `Store` has been told (`Store.flushed`): records are then in both
/// places, and equal.
package protocol DurableRecords: Sendable {
  /// Returns the newest record of a key.
  func newest(of key: Key) throws -> RecordPointer?

  /// Lends a record to `body`. Returns false if there is none, as after a compaction.
  func withRecord(
    at id: RecordID, _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Void
  ) throws -> Bool

  /// Passes each key of the range and its newest record to `body`, in order, until it returns
  /// false.
  func forEachKey(
    in range: KeyRange, _ body: (Span<UInt8>, RecordPointer) throws -> Bool
  ) throws

  /// Passes each record from `first` on to `body`, in order, until it returns false.
  func forEachRecord(
    from first: RecordID,
    _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Bool
  ) throws

  /// Returns a record's fields and sizes without reading its value, so damage goes unnoticed.
  func outline(at id: RecordID) throws -> RecordOutline?

  /// Returns the records as they are now, for one thread at a time.
  func snapshot() throws -> any DurableRecords
}

extension DurableRecords {
  /// Reads the whole record.
  package func outline(at id: RecordID) throws -> RecordOutline? {
    var outline: RecordOutline?
    _ = try withRecord(at: id) { outline = RecordOutline($0, $1.count, $2.count) }
    return outline
  }

  /// Records that nobody changes are their own snapshot.
  package func snapshot() throws -> any DurableRecords { self }
}

/// The disk of a store that has none yet.
package struct NoDurableRecords: DurableRecords {
  package init() {}

  package func newest(of key: Key) -> RecordPointer? { nil }
  package func withRecord(
    at id: RecordID, _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Void
  ) -> Bool { false }
  package func forEachKey(
    in range: KeyRange, _ body: (Span<UInt8>, RecordPointer) throws -> Bool
  ) {}
  package func forEachRecord(
    from first: RecordID,
    _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Bool
  ) {}
}
