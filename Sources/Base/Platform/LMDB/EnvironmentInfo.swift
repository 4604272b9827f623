import CLMDB
import Glibc

/// The sizes and counts of an environment at one moment. Sizes are in bytes.
package struct EnvironmentInfo: Equatable, Sendable {
  /// The reserved address space.
  package let mapSize: Int
  /// The size of a page.
  package let pageSize: Int
  /// The number of the last page in use.
  package let lastPage: Int
  /// The id of the last committed transaction.
  package let lastTransaction: Int
  /// The size of `data.mdb`.
  package let fileSize: Int
  /// The reader slots in use, and their total number.
  package let readers: Int
  package let maxReaders: Int

  /// The size of all pages up to the last one in use; `Int.max` if it overflows.
  package var usedSize: Int { Self.size(lastPage: lastPage, pageSize: pageSize) }

  /// Returns the size of all pages. `lastPage` comes from the file, and a flipped bit can make it
  /// negative.
  static func size(lastPage: Int, pageSize: Int) -> Int {
    let (size, isTooLarge) = (lastPage &+ 1).multipliedReportingOverflow(by: pageSize)
    return isTooLarge || lastPage < 0 ? .max : size
  }
}

extension Environment {
  /// Returns the size of a data file's pages according to its newer meta page, which LMDB trusts
  /// when it maps the file; nil if there is no meta page.
  package static func usedSize(ofFile path: String) -> Int? {
    let descriptor = Glibc.open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { return nil }
    defer { Glibc.close(descriptor) }
    // A page header (16 bytes), magic and version (8), address and map size (16), two tables (48
    // each; the first one starts with the page size), last page, transaction.
    func meta(at offset: Int) -> (pageSize: Int, lastPage: Int, transaction: UInt)? {
      var bytes = [UInt8](repeating: 0, count: 152)
      guard pread(descriptor, &bytes, bytes.count, off_t(offset)) == bytes.count else { return nil }
      return bytes.withUnsafeBytes {
        (
          Int($0.loadUnaligned(fromByteOffset: 40, as: UInt32.self)),
          $0.loadUnaligned(fromByteOffset: 136, as: Int.self),
          $0.loadUnaligned(fromByteOffset: 144, as: UInt.self)
        )
      }
    }
    guard let first = meta(at: 0), let second = meta(at: first.pageSize) else { return nil }
    let newer = second.transaction > first.transaction ? second : first
    return EnvironmentInfo.size(lastPage: newer.lastPage, pageSize: first.pageSize)
  }

  package func info() throws(LMDBError) -> EnvironmentInfo {
    try enter()
    defer { leave() }
    return try measure()
  }

  func measure() throws(LMDBError) -> EnvironmentInfo {
    var info = MDB_envinfo()
    var pages = MDB_stat()
    var status = stat()
    try check(mdb_env_info(handle, &info), "mdb_env_info")
    try check(mdb_env_stat(handle, &pages), "mdb_env_stat")
    guard fstat(dataFile, &status) == 0 else { throw LMDBError(operation: "fstat", code: errno) }
    return EnvironmentInfo(
      mapSize: info.me_mapsize, pageSize: Int(pages.ms_psize), lastPage: info.me_last_pgno,
      lastTransaction: info.me_last_txnid, fileSize: Int(status.st_size),
      readers: Int(info.me_numreaders), maxReaders: Int(info.me_maxreaders))
  }

  /// Returns the number of pages that the next transactions can use again.
  /// - Throws: `LMDBError`; `isDamage` if their list is damaged. A write would then replace pages
  /// in use, or end the process.
  package func freePages() throws(LMDBError) -> Int {
    try enter()
    defer { leave() }
    let transaction = try beginNewRead()
    defer { mdb_txn_abort(transaction) }
    let lastPage = try measure().lastPage
    var opened: OpaquePointer?
    // Table 0 lists the free pages.
    try check(mdb_cursor_open(transaction, 0, &opened), "mdb_cursor_open")
    defer { mdb_cursor_close(opened) }
    var key = MDB_val()
    var value = MDB_val()
    var pages = 0
    while true {
      let code = mdb_cursor_get(opened, &key, &value, MDB_NEXT)
      if code == MDB_NOTFOUND { return pages }
      try check(code, "mdb_cursor_get")
      guard let count = value.pageCount(upTo: lastPage) else {
        throw LMDBError(operation: "read the free pages", code: MDB_CORRUPTED)
      }
      pages += count
    }
  }

  /// Writes a consistent copy without free pages into an empty directory. Writers go on meanwhile.
  /// The copy is not synced.
  /// - Parameter limit: Up to this size, the copy stays in the kernel's cache, so its readers need
  ///   no disk. LMDB writes a larger one past the cache, where it would hold up other syncs.
  package func copy(to directory: String, cachingUpTo limit: Int) throws(LMDBError) {
    try enter()
    defer { leave() }
    guard try measure().usedSize <= limit else {
      return try check(mdb_env_copy2(handle, directory, UInt32(MDB_CP_COMPACT)), "mdb_env_copy2")
    }
    let file = Glibc.open(directory + "/data.mdb", O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
    guard file >= 0 else { throw LMDBError(operation: "create the copy", code: errno) }
    defer { Glibc.close(file) }
    try check(mdb_env_copyfd2(handle, file, UInt32(MDB_CP_COMPACT)), "mdb_env_copyfd2")
  }

  /// Extends `data.mdb` until it has `bytes` of free space after its last page, in multiples of
  /// `step` and up to the size of the map.
  ///
  /// So no commit changes the file's size, which a sync would have to record as well. A full disk
  /// is found here, before a transaction, and a file that ends before its last page must have been
  /// cut short. Call this on the thread that writes.
  /// - Throws: `LMDBError`; `ENOSPC`, `EDQUOT` or `EFBIG` if the disk is full.
  package func extend(by bytes: Int, step: Int) throws(LMDBError) {
    try enter()
    defer { leave() }
    let now = try measure()
    guard now.fileSize < now.usedSize + bytes else { return }
    let wanted = min((now.usedSize + bytes + step - 1) / step * step, now.mapSize)
    guard now.fileSize < wanted else { return }
    let code = posix_fallocate(dataFile, off_t(now.fileSize), off_t(wanted - now.fileSize))
    try check(code, "posix_fallocate")
    // The sync after a block's first write must also record that the block is in use, so all are
    // written here. They are written page by page, because Linux keeps larger writes in larger
    // pieces, and syncing a few pages of those takes nearly twice as long.
    let zeros = [UInt8](repeating: 0, count: now.pageSize)
    for offset in stride(from: now.fileSize, to: wanted, by: now.pageSize) {
      let count = min(now.pageSize, wanted - offset)
      guard pwrite(dataFile, zeros, count, off_t(offset)) == count else {
        throw LMDBError(operation: "pwrite", code: errno)
      }
    }
  }
}

extension MDB_val {
  /// Reads a list of page numbers: their count, then the numbers, the greatest first.
  /// - Returns: the count; nil if the list is damaged.
  fileprivate func pageCount(upTo lastPage: Int) -> Int? {
    guard let data = mv_data, mv_size >= 8 else { return nil }
    let numbers = UnsafeRawBufferPointer(start: data, count: mv_size)
    func number(_ place: Int) -> Int {
      numbers.loadUnaligned(fromByteOffset: 8 * place, as: Int.self)
    }
    let count = number(0)
    guard count >= 0, count < mv_size / 8 else { return nil }
    var limit = lastPage + 1
    for place in 0..<count {
      // The first two pages are never free.
      guard number(place + 1) < limit, number(place + 1) > 1 else { return nil }
      limit = number(place + 1)
    }
    return count
  }
}
