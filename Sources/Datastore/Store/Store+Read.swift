// How the store is read: the newest records from memory, the others from the disk.

extension Store {
  /// Returns the newest record of a key, which may be a deletion.
  func newest(of key: Key) throws -> RecordPointer? {
    if let record = recent.newest(of: key) { return RecordPointer(record.fields) }
    return try disk.newest(of: key)
  }

  /// Lends a record to `body`. Returns false if there is none.
  func withRecord(
    at id: RecordID, _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Void
  ) throws -> Bool {
    guard recent.holds(id) else { return try disk.withRecord(at: id, body) }
    guard let record = recent.record(at: id) else { return false }
    try body(record.fields, record.key.span, record.value.span)
    return true
  }

  func record(at id: RecordID) throws -> Record? {
    if recent.holds(id) { return recent.record(at: id) }
    var record: Record?
    _ = try disk.withRecord(at: id) { fields, key, value in
      record = Record(fields: fields, key: key.array, value: value.array[...])
    }
    return record
  }

  func fields(at id: RecordID) throws -> RecordFields? {
    if recent.holds(id) { return recent.record(at: id)?.fields }
    var found: RecordFields?
    _ = try disk.withRecord(at: id) { fields, _, _ in found = fields }
    return found
  }

  func outline(at id: RecordID) throws -> RecordOutline? {
    guard recent.holds(id) else { return try disk.outline(at: id) }
    return recent.record(at: id).map { RecordOutline($0.fields, $0.key.count, $0.value.count) }
  }

  /// Returns the record that a key had at a revision; nil if it had none or was deleted.
  func id(_ pointer: RecordPointer, at revision: Revision) throws -> RecordID? {
    if pointer.id.revision <= revision { return pointer.isDeletion ? nil : pointer.id }
    var next: RecordID? = pointer.id
    while let id = next, let fields = try fields(at: id) {
      if id.revision <= revision { return fields.isDeletion ? nil : id }
      next = fields.previous
    }
    return nil
  }

  /// Passes each key of the range and its newest record to `body`, in order, until it returns
  /// false.
  func forEachKey(
    in range: KeyRange, _ body: (Span<UInt8>, RecordPointer) throws -> Bool
  ) throws {
    if range.isSingle {
      if let pointer = try newest(of: range.start) { _ = try body(range.start.span, pointer) }
      return
    }
    var next = recent.position(of: range.start)
    let end = range.end.map { recent.position(of: $0) } ?? recent.keys.count
    var goesOn = true
    try disk.forEachKey(in: range) { key, pointer in
      while next < end {
        let recentKey = recent.keys[next]
        let order = recentKey.span.compare(to: key)
        if order > 0 { break }
        goesOn = try passRecent(next, body)
        next += 1
        // The disk has an older record of the same key.
        if order == 0 || !goesOn { return goesOn }
      }
      goesOn = try body(key, pointer)
      return goesOn
    }
    while goesOn, next < end {
      goesOn = try passRecent(next, body)
      next += 1
    }
  }

  private func passRecent(
    _ position: Int, _ body: (Span<UInt8>, RecordPointer) throws -> Bool
  ) throws -> Bool {
    let key = recent.keys[position]
    guard let record = recent.newest(of: key) else { return true }
    return try body(key.span, RecordPointer(record.fields))
  }

  /// Passes the newest value of each key to `visit`, in order. Leaves out damaged records.
  /// - Returns: The keys of those.
  package func forEachReadable(_ visit: (Record) throws -> Void) throws -> [Key] {
    var damaged: [Key] = []
    try forEachKey(in: KeyRange([], end: [0])) { key, pointer in
      if pointer.isDeletion { return true }
      if let found = try? record(at: pointer.id) {
        try visit(found)
      } else {
        damaged.append(key.array)
      }
      return true
    }
    return damaged
  }

  /// Why a revision cannot be read; nil if it can.
  package func refusal(toReadAt revision: Revision) -> StoreRefusal? {
    if isLoading { return .loading }
    if revision > self.revision { return .futureRevision }
    return revision > 0 && revision < compacted ? .compacted : nil
  }

  /// Passes records from `first` on to `body`, in order, until it returns false.
  package func forEachRecord(
    from first: RecordID,
    _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Bool
  ) throws {
    let firstRecent = recent.records.first?.id
    var goesOn = true
    if firstRecent.map({ first < $0 }) ?? true {
      try disk.forEachRecord(from: first) { fields, key, value in
        if let firstRecent, fields.id >= firstRecent { return false }
        goesOn = try body(fields, key, value)
        return goesOn
      }
    }
    var place = recent.place(atOrAfter: first)
    while goesOn, place < recent.records.count {
      let record = recent.records[place]
      goesOn = try body(record.fields, record.key.span, record.value.span)
      place += 1
    }
  }

  /// Returns the value that a change replaced; nil if there was none, or if it is compacted.
  package func previous(of fields: RecordFields) throws -> Record? {
    guard fields.id.revision > compacted, let id = fields.previous, let record = try record(at: id),
      !record.isDeletion
    else {
      return nil
    }
    return record
  }
}

/// The disk lacks a record that it must have.
package struct DamagedStore: Error, CustomStringConvertible {
  package let missing: RecordID
  package var description: String {
    "the datastore lacks revision \(missing.revision), which it must have"
  }
}

extension StoreRefusal: Error {}

extension Store {
  /// Returns the keys of a lease, in order.
  package func keys(of lease: Lease) throws -> [Key] {
    try lease.records.compactMap { try record(at: $0)?.key }.sorted { $0.precedes($1) }
  }
}
