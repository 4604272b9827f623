// LMDB uses free pages again, but never gives them back. So a file shrinks by a copy of its rows.
//
// The copy is made in short steps on the thread that writes, and flushes go on between them. It
// takes the keys first, and then the records. Those that are newer than its beginning correct the
// keys. Until the complete copy is renamed, a crash leaves the old file, which has everything.

import Datastore
import Glibc
import Platform

/// A copy of the records without free pages, while it is made. Meanwhile, records may only be
/// added to the source: it must neither `clean` nor replace all.
package struct CompactedRecords: Sendable {
  private let source: RecordStore
  private let target: RecordStore
  private let directories: RecordDirectories
  private let reserve: Int
  /// The last record of the source at the beginning.
  private let newest: RecordID?
  private var hasKeys = false
  /// The name of the first row that is not copied; nil at the beginning of a table.
  private var next: [UInt8]?

  /// Begins a copy.
  /// - Parameter reserve: The bytes that it leaves free on the disk, for the log and for flushes.
  /// - Throws: `DatastoreFault`, also if the disk has no room for it.
  package init(of source: RecordStore, in directories: RecordDirectories, reserve: Int = 32 << 20)
    throws
  {
    try Self.requireRoom(try source.size().used + reserve, in: directories)
    self.source = source
    self.directories = directories
    self.reserve = reserve
    newest = try source.environment.read { transaction in
      try transaction.withCursor(on: source.records) { cursor in
        guard try cursor.move(to: .last) else { return nil }
        return cursor.withEntry { name, _ in RecordID(row: name) }
      }
    }
    try RecordDirectories.create(directories.smaller)
    target = try RecordStore(directory: directories.smaller)
  }

  private static func requireRoom(_ bytes: Int, in directories: RecordDirectories) throws {
    var disk = statvfs()
    guard statvfs(directories.directory, &disk) == 0 else {
      throw DatastoreFault(system: "measure the disk of", directories.directory)
    }
    let free = Int(clamping: UInt64(disk.f_bavail) * UInt64(disk.f_frsize))
    guard free < bytes else { return }
    throw DatastoreFault(
      "the copy needs \(bytes >> 20 + 1) MiB on the disk of \(directories.directory), and only "
        + "\(free >> 20) MiB are free. Make room there", .fullDisk)
  }

  /// Copies about so many bytes.
  /// - Returns: Whether the copy is complete. `install` must then come before the next flush.
  package mutating func step(bytes: Int = 8 << 20) throws -> Bool {
    try Self.requireRoom(reserve, in: directories)
    var rest: [UInt8]?
    try target.commit(about: bytes) { transaction in
      guard hasKeys else {
        rest = try copy(source.keys.table, to: target.keys.table, from: next, bytes, transaction)
        return
      }
      rest = try copy(source.records, to: target.records, from: next, bytes, transaction) {
        guard let id = RecordID(row: $0.span), newest.map({ id > $0 }) ?? true else { return }
        let content = try RecordRow($1.span, id)
        let record = Record(
          fields: content.fields, key: Array($1[content.key]), value: $1[content.key.upperBound...])
        try target.keys.set(record.key, to: RecordPointer(sharing: record), transaction)
      }
      if rest == nil { try complete(transaction) }
    }
    next = rest
    guard rest == nil else { return false }
    defer { hasKeys = true }
    return hasKeys
  }

  private func complete(_ transaction: borrowing WriteTransaction) throws {
    _ = try copy(source.leases, to: target.leases, from: nil, .max, transaction)
    _ = try copy(source.state, to: target.state, from: nil, .max, transaction)
    // Rows keep their checksums, but a damaged page could hide some.
    for (old, new) in [(source.keys.table, target.keys.table), (source.records, target.records)] {
      let count = try source.environment.read { try $0.count(of: old) }
      guard try transaction.count(of: new) == count else {
        throw DatastoreFault("rows of the datastore's \(old.name) cannot be found")
      }
    }
  }

  /// Copies rows until they have so many bytes. Returns the name of the next; nil if there is none.
  private func copy(
    _ old: Table, to new: Table, from first: [UInt8]?, _ bytes: Int,
    _ transaction: borrowing WriteTransaction,
    then copied: (_ name: [UInt8], _ row: [UInt8]) throws -> Void = { _, _ in }
  ) throws -> [UInt8]? {
    try source.environment.read { reading in
      try reading.withCursor(on: old) { cursor in
        var left = bytes
        var isFound = try cursor.move(to: first.map { .atOrAfter($0) } ?? .first)
        while isFound, left > 0 {
          let name = cursor.key
          let row = cursor.value
          try transaction.append(row, for: name, to: new)
          try copied(name, row)
          left -= name.count + row.count
          isFound = try cursor.move(to: .next)
        }
        return isFound ? cursor.key : nil
      }
    }
  }

  /// Makes the complete copy the current records, as `RecordDirectories.install` does.
  package func install() throws -> RecordStore {
    target.close()
    return try directories.install(target.directory)
  }

  /// Gives the copy up.
  /// A copy that cannot be removed only takes space.
  package func discard() { try? target.remove() }
}

extension RecordStore {
  /// Closes the records and removes their directory. Reads that have begun go on.
  package func remove() throws {
    close()
    try RecordDirectories.remove(directory)
  }
}
