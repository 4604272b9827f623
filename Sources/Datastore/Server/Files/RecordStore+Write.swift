// Writes records to the disk, and removes those that a compaction made unreadable.

package import Datastore
import Glibc
import Platform

extension RecordStore {
  /// Writes everything up to a position of the log, in one transaction. Records that an earlier
  /// flush wrote are left out.
  /// - Parameter mark: What the log has now; nil if the records come from elsewhere.
  /// - Throws: `DatastoreFault`. Nothing was written then.
  package func write(_ flush: Store.Flush, position: [UInt8], mark: LogMark? = nil) throws {
    let size = flush.records.reduce(0) { $0 + $1.key.count + $1.value.count }
    do {
      let before = flush.replacesAll ? 0 : try countedSize()
      try commit(about: size) { transaction in
        if flush.replacesAll {
          for table in [keys.table, records, leases] { try transaction.removeAll(from: table) }
          try transaction.delete(Self.cleanedKey, from: state)
        }
        let last = try transaction.lastKey(of: records).flatMap { RecordID(row: $0.span) }
        var counted = before
        for record in flush.records where last.map({ record.id > $0 }) ?? true {
          try transaction.append(RecordRow.encode(record), for: record.id.row, to: records)
          try keys.set(record.key, to: RecordPointer(sharing: record), transaction)
          counted += record.countedSize
        }
        try store(size: counted, at: flush.summary.revision, transaction)
        for (id, terms) in flush.leases {
          var key: [UInt8] = []
          key.append(bigEndian: UInt64(bitPattern: id))
          guard let terms else {
            try transaction.delete(key, from: leases)
            continue
          }
          var row: [UInt8] = []
          row.append(bigEndian: UInt64(bitPattern: terms.seconds))
          row.append(bigEndian: terms.renewals)
          try transaction.putSealed(row, for: key, in: leases)
        }
        var summary: [UInt8] = []
        summary.append(bigEndian: flush.summary.revision)
        summary.append(bigEndian: flush.summary.compacted)
        summary.append(bigEndian: flush.summary.copy)
        if let digest = flush.summary.digest { summary.append(bigEndian: digest) }
        try transaction.putSealed(summary, for: Self.summaryKey, in: state)
        try transaction.putSealed(position, for: Self.positionKey, in: state)
        if let mark {
          try transaction.putSealed(mark.row, for: Self.markKey, in: state)
        } else {
          try transaction.delete(Self.markKey, from: state)
        }
      }
    } catch let error as LMDBError {
      throw DatastoreFault("write to \(directory)", error)
    }
  }

  /// Writes a transaction of about so many bytes.
  ///
  /// If a full disk cuts a write short, LMDB reports EIO, as for a broken disk. Reserving the space
  /// tells the two apart: that fails with ENOSPC, or the transaction fails although it has room.
  func commit(about size: Int, _ body: (borrowing WriteTransaction) throws -> Void) throws {
    // No page is used again that a reader might see, even if its process was killed long ago.
    try environment.clearStaleReaders()
    for room in [2 * size + (1 << 20), 4 * size + (32 << 20)] {
      do {
        return try environment.write(body)
      } catch let error as LMDBError where error.code == EIO {
        try environment.extend(by: room, step: 1 << 16)
      }
    }
    try environment.write(body)
  }

  /// What one call of `clean` looks at.
  private static let cleaningStep = (records: 2_000, bytes: 16 << 20)

  /// Removes records that cannot be read since the last compaction: those that a later one
  /// replaced up to the compacted revision, and deletions before it. Looks at a limited number, so
  /// that new records need not wait long.
  /// - Returns: whether there may be more to remove.
  package func clean() throws -> Bool {
    let (cleaned, summary) = try environment.read {
      (try $0.getSealed(Self.cleanedKey, in: state), try $0.getSealed(Self.summaryKey, in: state))
    }
    guard let revision = summary?.span.bigEndian64(at: 0),
      let compacted = summary?.span.bigEndian64(at: 8), compacted > 0
    else { return false }
    let start = Self.cleaningStart(cleaned ?? [], compacted)
    guard start.revision <= compacted else { return false }
    var seen: [(fields: RecordFields, key: Key)] = []
    var next = RecordID(compacted + 1)
    var bytes = 0
    try forEachRecord(from: start) { fields, key, value in
      guard fields.id.revision <= compacted else { return false }
      guard seen.count < Self.cleaningStep.records, bytes < Self.cleaningStep.bytes else {
        next = fields.id
        return false
      }
      seen.append((fields, key.array))
      bytes += key.count + value.count
      return true
    }
    var row = next.row
    row.append(bigEndian: compacted)
    do {
      let before = try countedSize()
      try commit(about: 0) { transaction in
        var size = before
        for (fields, key) in seen {
          if let previous = fields.previous { size -= try remove(previous, transaction) }
          guard fields.isDeletion, fields.id.revision < compacted else { continue }
          size -= try remove(fields.id, transaction)
          if try keys.find(key, transaction)?.id == fields.id {
            try keys.set(key, to: nil, transaction)
          }
        }
        try store(size: size, at: revision, transaction)
        try transaction.putSealed(row, for: Self.cleanedKey, in: state)
      }
    } catch let error as LMDBError {
      throw DatastoreFault("compact \(directory)", error)
    }
    return next.revision <= compacted
  }

  /// Returns the first record to look at, from the row that the last step left.
  private static func cleaningStart(_ row: [UInt8], _ compacted: Revision) -> RecordID {
    // The row of release 0.2.0 names no compaction. That release skipped some records.
    guard let next = RecordID(row: row.span), let earlier = row.span.bigEndian64(at: 12) else {
      return RecordID(0)
    }
    // Deletions of the compacted revision stay until the next compaction: a watch may begin there.
    return earlier == compacted ? next : min(next, RecordID(earlier))
  }

  /// Removes a record if it is there. Returns what it counted.
  private func remove(_ id: RecordID, _ transaction: borrowing WriteTransaction) throws -> Int {
    guard let bytes = try transaction.size(of: id.row, in: records) else { return 0 }
    try transaction.delete(id.row, from: records)
    return Self.countedSize(ofRow: bytes)
  }
}
