import CLMDB

/// An error of LMDB, or of a system call for it.
package struct LMDBError: Error, Equatable, Sendable, CustomStringConvertible {
  /// The C function that failed.
  package let operation: String
  /// LMDB's own code (negative) or an `errno` (positive).
  package let code: Int32

  /// LMDB's or the system's description of `code`.
  package var text: String { String(cString: mdb_strerror(code)) }
  package var description: String { "\(operation): \(text) (\(code))" }

  /// The reserved address space is used up.
  package var isMapFull: Bool { code == MDB_MAP_FULL }
  /// Writing a meta page failed. The environment returns only this error until it is reopened.
  package var isPanic: Bool { code == MDB_PANIC }
  /// The table is missing.
  package var isNotFound: Bool { code == MDB_NOTFOUND }
  /// A process in another container reads the same files and has the same process id, by which LMDB
  /// identifies readers.
  package var isSameProcessID: Bool { operation == Self.sameProcessID }
  static let sameProcessID = "mdb_txn_begin (a process in another container has the same id)"

  /// The file is not a database, has another version, or has contradictory pages.
  package var isDamage: Bool {
    [
      MDB_CORRUPTED, MDB_PAGE_NOTFOUND, MDB_INVALID, MDB_VERSION_MISMATCH, MDB_CURSOR_FULL,
      MDB_INCOMPATIBLE, MDB_BAD_TXN, MDB_BAD_VALSIZE,
    ].contains(code)
  }
}

/// Throws unless `code` is `MDB_SUCCESS`.
func check(_ code: Int32, _ operation: StaticString) throws(LMDBError) {
  if code != MDB_SUCCESS {
    throw LMDBError(operation: operation.description, code: code)
  }
}
