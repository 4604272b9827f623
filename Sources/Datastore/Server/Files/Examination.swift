// Finds out whether the datastore's files are intact. Damaged pages of LMDB can end the process
// that reads them, so a process of its own does this before a node opens the files.

import Datastore
import Platform
package import Raft

package enum DatastoreFiles {
  /// Examines a node's datastore, or a copy of its records.
  /// - Parameter isWhole: Whether every record is compared with its checksum. Otherwise this only
  ///   makes sure that reading them ends no process: a node checks each record that it reads.
  /// - Throws: `DatastoreFault`, or another error that it can describe.
  package static func examine(_ directory: String, isWhole: Bool) throws {
    if try RecordDirectories.names(in: directory).contains("data.mdb") {
      return try open(directory).verify(isWhole: isWhole)
    }
    let log = try RequestLog(directory: directory, isReadOnly: true)
    let records = try open(try RecordDirectories.newest(in: directory))
    try records.verify(isWhole: isWhole)
    let mark = try records.mark()
    guard log.batches > 0, mark.map(log.contains) ?? true else {
      throw DatastoreFault("the log lacks entries that it had")
    }
  }

  private static func open(_ directory: String) throws -> RecordStore {
    // LMDB would take a file without its first two pages for a new one.
    guard try SnapshotFile(reading: directory).size >= 8192 else {
      throw DatastoreFault("\(directory)/data.mdb is cut short")
    }
    return try RecordStore(directory: directory, isReadOnly: true)
  }
}

/// What the log had when records were written. Later, it must still have that.
package struct LogMark: Sendable {
  /// The last entry whose effects the records have.
  var index: Index
  var term: Term
  /// The number of batches.
  var batches: UInt64

  var row: [UInt8] {
    var row: [UInt8] = []
    for number in [index, term, batches] { row.append(bigEndian: number) }
    return row
  }
}

extension RequestLog {
  /// Returns the mark of records that have the effects up to an entry.
  package func mark(at index: Index, _ term: Term) -> LogMark {
    LogMark(index: index, term: term, batches: batches)
  }

  func contains(_ mark: LogMark) -> Bool {
    batches >= mark.batches && term(at: mark.index) == mark.term
  }
}

extension RecordStore {
  /// Returns what the log had at the last write; nil if the records came from another node.
  func mark() throws -> LogMark? {
    try environment.read { transaction in
      guard let row = try transaction.getSealed(Self.markKey, in: state) else { return nil }
      guard let index = row.span.bigEndian64(at: 0), let term = row.span.bigEndian64(at: 8),
        let batches = row.span.bigEndian64(at: 16)
      else { throw DatastoreFault("the datastore's state is damaged") }
      return LogMark(index: index, term: term, batches: batches)
    }
  }

  /// Returns the encoded position in the log that was stored last; nil for a new store.
  package func storedPosition() throws -> [UInt8]? {
    try environment.read { try $0.getSealed(Self.positionKey, in: state) }
  }

  /// Removes the mark of another node's log.
  package func removeMark() throws {
    try environment.write { _ = try $0.delete(Self.markKey, from: state) }
  }

  /// Reads everything.
  fileprivate func verify(isWhole: Bool) throws {
    _ = try size()
    let count = try environment.read { try $0.count(of: records) }
    guard try count == 0 || restored() != nil else {
      throw DatastoreFault("the datastore's state is missing")
    }
    var keyCount = 0
    try forEachKey(in: KeyRange([], end: [0])) { key, pointer in
      keyCount += 1
      guard try newest(of: key.array) == pointer else {
        throw DatastoreFault("a key is not in its place")
      }
      return true
    }
    guard isWhole else { return try readRecords() }
    try forEachRecord(from: RecordID(0)) { fields, key, _ in
      if try newest(of: key.array)?.id == fields.id { keyCount -= 1 }
      return true
    }
    guard keyCount == 0 else { throw DatastoreFault("the records of \(keyCount) keys are missing") }
  }

  private func readRecords() throws {
    try environment.read { transaction in
      try transaction.withCursor(on: records) { cursor in
        var isFound = try cursor.move(to: .first)
        while isFound {
          _ = cursor.value
          isFound = try cursor.move(to: .next)
        }
      }
    }
  }
}
