// Writes records to the disk, and removes those that a compaction made unreadable.

package import Datastore
import Glibc
import LMDB

extension RecordStore {
  /// Writes everything up to a position of the log, in one transaction. Records that an earlier
  /// flush wrote are left out.
  /// - Parameter mark: What the log has now; nil if the records come from elsewhere.
  /// - Throws: `DatastoreFault`. Nothing was written then.
  package func write(_ flush: Store.Flush, position: [UInt8], mark: LogMark? = nil) throws {
    let size = flush.records.reduce(0) { $0 + $1.key.count + $1.value.count }
    do {
      try commit(about: size) { transaction in
        if flush.replacesAll {
          for table in [keys.table, records, leases] { try transaction.removeAll(from: table) }
          try transaction.delete(Self.cleanedKey, from: state)
        }
        let last = try transaction.lastKey(of: records).flatMap { RecordID(row: $0.span) }
        var newest: [Key: RecordPointer] = [:]
        for record in flush.records where last.map({ record.id > $0 }) ?? true {
          try transaction.append(RecordRow.encode(record), for: record.id.row, to: records)
          newest[record.key] = RecordPointer(record.fields)
        }
        for (key, pointer) in newest { try keys.set(key, to: pointer, transaction) }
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
  private func commit(about size: Int, _ body: (borrowing WriteTransaction) throws -> Void) throws {
    for room in [2 * size + (1 << 20), 4 * size + (32 << 20)] {
      do {
        return try environment.write(body)
      } catch let error as LMDBError where error.code == EIO {
        try environment.extend(by: room, step: 1 << 16)
      }
    }
    try environment.write(body)
  }

  /// The number of records that one call of `clean` looks at.
  private static let cleaningStep = 2_000

  /// Removes records that cannot be read since the last compaction: those that a later one
  /// replaced up to the compacted revision, and deletions before it. Looks at a limited number, so
  /// that new records need not wait long.
  /// - Returns: whether there may be more to remove.
  package func clean() throws -> Bool {
    let (start, compacted) = try environment.read { transaction in
      let cleaned = try transaction.getSealed(Self.cleanedKey, in: state)
      let summary = try transaction.getSealed(Self.summaryKey, in: state)
      return (
        cleaned.flatMap { RecordID(row: $0.span) } ?? RecordID(0),
        summary?.span.bigEndian64(at: 8) ?? 0
      )
    }
    guard start.revision < compacted else { return false }
    var seen: [(fields: RecordFields, key: Key)] = []
    try forEachRecord(from: start) { fields, key, _ in
      guard fields.id.revision <= compacted, seen.count < Self.cleaningStep else { return false }
      seen.append((fields, key.array))
      return true
    }
    let isLast = seen.count < Self.cleaningStep
    // Records of the compacted revision are looked at again after the next compaction: a deletion
    // among them stays until then, because a watch may begin there.
    let next = isLast ? RecordID(compacted) : seen.last?.fields.id ?? RecordID(compacted)
    do {
      try commit(about: 0) { transaction in
        for (fields, key) in seen {
          if let previous = fields.previous { try transaction.delete(previous.row, from: records) }
          guard fields.isDeletion, fields.id.revision < compacted else { continue }
          try transaction.delete(fields.id.row, from: records)
          if try keys.find(key, transaction)?.id == fields.id {
            try keys.set(key, to: nil, transaction)
          }
        }
        try transaction.putSealed(next.row, for: Self.cleanedKey, in: state)
      }
    } catch let error as LMDBError {
      throw DatastoreFault("compact \(directory)", error)
    }
    return !isLast
  }
}
