import CLMDB
import Glibc
import Synchronization

/// A consistent view of the environment as of the last commit. It must be short, because LMDB
/// cannot reuse the pages that it sees.
///
/// Its bytes cannot change, so they can be lent to a closure without a copy.
package struct ReadTransaction: ~Copyable {
  let handle: OpaquePointer

  /// The id of the last transaction that is visible here.
  package var id: Int { mdb_txn_id(handle) }

  /// Returns a copy of the value; nil if the key is missing.
  package func get(_ key: [UInt8], in table: Table) throws(LMDBError) -> [UInt8]? {
    try lookUp(key, table, handle)?.copy
  }

  /// Lends the value; nil if the key is missing.
  package func withValue<R>(
    _ key: [UInt8], in table: Table, _ body: (Span<UInt8>) throws -> R
  ) throws -> R? {
    guard let value = try lookUp(key, table, handle) else { return nil }
    return try body(value.buffer.span)
  }

  /// Returns the number of keys in a table.
  package func count(of table: Table) throws(LMDBError) -> Int { try entryCount(of: table, handle) }

  /// Lends a cursor, which has no position yet.
  package func withCursor<R>(
    on table: Table, _ body: (inout Cursor) throws -> R
  ) throws -> R {
    var cursor = try Cursor(transaction: handle, table: table)
    return try body(&cursor)
  }
}

/// Changes that become durable together, or not at all.
///
/// Reads return copies, because the next change moves the bytes.
package struct WriteTransaction: ~Copyable {
  let handle: OpaquePointer

  /// Returns a copy of the value; nil if the key is missing.
  package func get(_ key: [UInt8], in table: Table) throws(LMDBError) -> [UInt8]? {
    try lookUp(key, table, handle)?.copy
  }

  /// Returns the number of keys in a table.
  package func count(of table: Table) throws(LMDBError) -> Int { try entryCount(of: table, handle) }

  /// Returns the bytes of a value without reading it; nil if the key is missing.
  package func size(of key: [UInt8], in table: Table) throws(LMDBError) -> Int? {
    try lookUp(key, table, handle)?.mv_size
  }

  /// Returns the greatest key; nil if the table is empty.
  package func lastKey(of table: Table) throws(LMDBError) -> [UInt8]? {
    var cursor = try Cursor(transaction: handle, table: table)
    return try cursor.move(to: .last) ? cursor.key : nil
  }

  /// Sets the value of a key, 1 to 511 bytes long.
  package func put(_ value: [UInt8], for key: [UInt8], in table: Table) throws(LMDBError) {
    try store(value, key, table, 0, "mdb_put")
  }

  /// Adds a key above all others. Unlike `put`, this fills pages completely.
  /// - Throws: `LMDBError`; its code is `MDB_KEYEXIST` if the key is not above the last.
  package func append(_ value: [UInt8], for key: [UInt8], to table: Table) throws(LMDBError) {
    try store(value, key, table, UInt32(MDB_APPEND), "mdb_put(MDB_APPEND)")
  }

  private func store(
    _ value: [UInt8], _ key: [UInt8], _ table: Table, _ flags: UInt32, _ name: StaticString
  ) throws(LMDBError) {
    let code = Platform.withMDBValue(key) { keyValue in
      Platform.withMDBValue(value) { mdb_put(handle, table.index, &keyValue, &$0, flags) }
    }
    try check(code, name)
  }

  /// Removes a key; returns whether it existed.
  @discardableResult
  package func delete(_ key: [UInt8], from table: Table) throws(LMDBError) -> Bool {
    let code = Platform.withMDBValue(key) { mdb_del(handle, table.index, &$0, nil) }
    if code == MDB_NOTFOUND { return false }
    try check(code, "mdb_del")
    return true
  }

  /// Removes every key, in a time that does not grow with their number as much as the other ways.
  package func removeAll(from table: Table) throws(LMDBError) {
    try check(mdb_drop(handle, table.index, 0), "mdb_drop")
  }

  /// Removes every key from `first` to the end of the table; returns how many there were.
  @discardableResult
  package func deleteAll(from first: [UInt8], in table: Table) throws(LMDBError) -> Int {
    try deleteRange(from: first, through: nil, in: table)
  }

  /// Removes every key from `first` through `last`, or to the end of the table if nil; returns how
  /// many there were.
  @discardableResult
  package func deleteRange(
    from first: [UInt8], through last: [UInt8]?, in table: Table
  ) throws(LMDBError) -> Int {
    var cursor = try Cursor(transaction: handle, table: table)
    var removed = 0
    var found = try cursor.move(to: .atOrAfter(first))
    while found {
      if let last, last.lexicographicallyPrecedes(cursor.key) { break }
      try cursor.delete()
      removed += 1
      // After a deletion, this moves to the entry that followed the deleted one.
      found = try cursor.move(to: .next)
    }
    return removed
  }
}

private func lookUp(
  _ key: [UInt8], _ table: Table, _ handle: OpaquePointer
) throws(LMDBError) -> MDB_val? {
  var value = MDB_val()
  let code = withMDBValue(key) { mdb_get(handle, table.index, &$0, &value) }
  if code == MDB_NOTFOUND { return nil }
  try check(code, "mdb_get")
  return value
}

private func entryCount(of table: Table, _ handle: OpaquePointer) throws(LMDBError) -> Int {
  var figures = MDB_stat()
  try check(mdb_stat(handle, table.index, &figures), "mdb_stat")
  return figures.ms_entries
}

extension Environment {
  /// Runs `body` in a read transaction; perhaps repeatedly if the environment `lacksReaderSlots`.
  /// - Throws: `LMDBError` if the transaction cannot start, or what `body` throws.
  package func read<R>(_ body: (borrowing ReadTransaction) throws -> R) throws -> R {
    try enter()
    defer { leave() }
    if lacksReaderSlots { return try readWithoutReaderSlot(body) }
    let reader = try beginRead()
    defer { endRead(reader) }
    return try body(ReadTransaction(handle: reader.pointer))
  }

  /// Repeats `body` until at most one commit happened while it ran. Writers do not reuse the pages
  /// of a commit before the third commit after it.
  private func readWithoutReaderSlot<R>(_ body: (borrowing ReadTransaction) throws -> R) throws -> R
  {
    for _ in 0..<1000 {
      let reader = try beginRead()
      defer { endRead(reader) }
      let result = Result { try body(ReadTransaction(handle: reader.pointer)) }
      if try measure().lastTransaction <= mdb_txn_id(reader.pointer) + 1 { return try result.get() }
    }
    throw LMDBError(operation: "read beside a writer on a read-only mount", code: EBUSY)
  }

  /// Runs `body` in a write transaction and commits, or aborts if `body` throws. Waits for writers
  /// on other threads and in other processes.
  /// - Throws: `LMDBError` if it cannot start or commit (nothing was written then, unless a sync
  ///   failed), or what `body` throws.
  package func write<R>(_ body: (borrowing WriteTransaction) throws -> R) throws -> R {
    let thread = pthread_self()
    precondition(
      state.withLock { $0.writer } != thread, "a write transaction inside a write transaction")
    try enter()
    defer { leave() }
    var begun: OpaquePointer?
    try check(mdb_txn_begin(handle, nil, 0, &begun), "mdb_txn_begin")
    guard let transaction = begun else {
      throw LMDBError(operation: "mdb_txn_begin", code: ENOMEM)
    }
    state.withLock { $0.writer = thread }
    let result: R
    do {
      result = try body(WriteTransaction(handle: transaction))
    } catch {
      state.withLock { $0.writer = nil }
      mdb_txn_abort(transaction)
      throw error
    }
    state.withLock { $0.writer = nil }
    try check(mdb_txn_commit(transaction), "mdb_txn_commit")
    return result
  }

  func enter() throws(LMDBError) {
    let isOpen = state.withLock { state in
      if !state.isClosed { state.active += 1 }
      return !state.isClosed
    }
    if !isOpen { throw LMDBError(operation: "mdb_txn_begin", code: EBADF) }
  }

  func leave() {
    let last = state.withLock { state in
      state.active -= 1
      return state.isClosed && state.active == 0
    }
    if last { release() }
  }

  func beginRead() throws(LMDBError) -> Reader {
    if let idle = state.withLock({ $0.idleReaders.popLast() }) {
      if mdb_txn_renew(idle.pointer) == MDB_SUCCESS { return idle }
      mdb_txn_abort(idle.pointer)
    }
    return Reader(pointer: try beginNewRead())
  }

  func beginNewRead() throws(LMDBError) -> OpaquePointer {
    var begun: OpaquePointer?
    var code = mdb_txn_begin(handle, nil, UInt32(MDB_RDONLY), &begun)
    if code == MDB_READERS_FULL {
      var dead: Int32 = 0
      mdb_reader_check(handle, &dead)
      code = mdb_txn_begin(handle, nil, UInt32(MDB_RDONLY), &begun)
    }
    // A reader in another container may have the same process id. Commands that read are short, so
    // the writer waits.
    for _ in 0..<500 where !isReadOnly && (code == EAGAIN || code == EACCES) {
      usleep(10_000)
      code = mdb_txn_begin(handle, nil, UInt32(MDB_RDONLY), &begun)
    }
    if code == EAGAIN || code == EACCES {
      throw LMDBError(operation: LMDBError.sameProcessID, code: EAGAIN)
    }
    try check(code, "mdb_txn_begin")
    guard let begun else { throw LMDBError(operation: "mdb_txn_begin", code: ENOMEM) }
    return begun
  }

  /// Ends a read transaction, or keeps it for reuse: renewing one is cheaper, and it keeps its
  /// reader slot.
  func endRead(_ reader: Reader) {
    mdb_txn_reset(reader.pointer)
    let isKept = state.withLock { state in
      guard state.idleReaders.count < 4, !state.isClosed else { return false }
      state.idleReaders.append(reader)
      return true
    }
    if !isKept { mdb_txn_abort(reader.pointer) }
  }
}
