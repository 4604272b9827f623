// How much the records count towards the datastore's limit, and how much of their file they need.
//
// Each write stores the counted size, with the revision and the number of records. If those do not
// fit, release 0.2.0 wrote last, and all records are counted again.

import Datastore
import Platform

/// The size of the records, in bytes.
package struct RecordsSize: Sendable {
  /// What they count towards the limit: the sum of `Record.countedSize`.
  package let counted: Int
  /// The pages of their file that they take.
  package let used: Int
  package let file: Int

  /// What a smaller file would give back.
  package var free: Int { max(0, file - used) }
}

extension RecordStore {
  package func size() throws -> RecordsSize {
    let info = try environment.info()
    return RecordsSize(
      counted: try countedSize(),
      used: info.usedSize - (try environment.freePages()) * info.pageSize, file: info.fileSize)
  }

  func countedSize() throws -> Int {
    try environment.read { transaction in
      let summary = try transaction.getSealed(Self.summaryKey, in: state)
      if let row = try transaction.getSealed(Self.sizeKey, in: state),
        row.span.bigEndian64(at: 0) == summary?.span.bigEndian64(at: 0),
        row.span.bigEndian64(at: 8) == UInt64(try transaction.count(of: records)),
        let size = row.span.bigEndian64(at: 16)
      {
        return Int(clamping: size)
      }
      return try transaction.withCursor(on: records) { cursor in
        var size = 0
        var isFound = try cursor.move(to: .first)
        while isFound {
          cursor.lendEntry { _, row in size += Self.countedSize(ofRow: row.count) }
          isFound = try cursor.move(to: .next)
        }
        return size
      }
    }
  }

  static func countedSize(ofRow bytes: Int) -> Int {
    Record.countedSize(ofBytes: max(0, bytes - RecordRow.headerSize))
  }

  /// Stores the counted size of the records as a transaction leaves them.
  func store(size: Int, at revision: Revision, _ transaction: borrowing WriteTransaction) throws {
    var row: [UInt8] = []
    for number in [revision, UInt64(try transaction.count(of: records)), UInt64(clamping: size)] {
      row.append(bigEndian: number)
    }
    try transaction.putSealed(row, for: Self.sizeKey, in: state)
  }
}
