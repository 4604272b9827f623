import CLMDB
import Glibc
import Synchronization

/// One LMDB environment: a directory with `data.mdb` and `lock.mdb`, mapped into memory.
///
/// The only flag of the writer is `MDB_NOTLS`: every commit is synced before it returns, and a read
/// transaction belongs to no thread. Transactions are synchronous closures over `~Copyable` values
/// that cannot escape, because LMDB's mutex stays locked if a write transaction changes its thread.
///
/// This type prevents three mistakes that LMDB allows: opening a directory twice in one process (it
/// breaks the file locks), a write inside a write (deadlock), and closing during a transaction (the
/// end of the last one closes instead).
package final class Environment: Sendable {
  /// The settings of an environment.
  package struct Options: Sendable {
    /// Allows only read transactions, for a process beside the one that writes.
    package var isReadOnly: Bool
    /// The address space to reserve, in bytes. It limits the file's size and allocates nothing.
    package var mapSize: Int
    /// While the system refuses to reserve `mapSize`, it is halved, but not below this.
    package var smallestMapSize: Int
    /// The number of simultaneous read transactions of all processes; 126 fill a lock file of
    /// 8 KiB.
    package var maxReaders: Int
    /// The number of named tables.
    package var maxTables: Int

    package init(
      isReadOnly: Bool = false, mapSize: Int = 16 << 30, smallestMapSize: Int = 64 << 20,
      maxReaders: Int = 126, maxTables: Int = 32
    ) {
      self.isReadOnly = isReadOnly
      self.mapSize = mapSize
      self.smallestMapSize = smallestMapSize
      self.maxReaders = maxReaders
      self.maxTables = maxTables
    }
  }

  /// A reset read transaction, ready for reuse.
  struct Reader: @unchecked Sendable {  // with MDB_NOTLS a reader belongs to no thread
    let pointer: OpaquePointer
  }

  struct State: Sendable {
    var isClosed = false
    /// Running transactions.
    var active = 0
    /// The thread inside a write transaction.
    var writer: pthread_t?
    var idleReaders: [Reader] = []
  }

  nonisolated(unsafe) let handle: OpaquePointer  // thread-safe by LMDB; guarded by `state.isClosed`
  let state = Mutex(State())
  let directoryID: FileID
  private let lockFileID: FileID?
  let dataFile: Int32
  package let directory: String
  package let isReadOnly: Bool
  /// Whether this reader cannot register in the lock file, as on a read-only mount. A writer may
  /// then overwrite pages that are being read, and `read` repeats its transaction.
  package let lacksReaderSlots: Bool
  /// The address space that the system granted, in bytes.
  package let mapSize: Int

  /// Opens an environment, and creates `data.mdb` and `lock.mdb` (mode 0600) if they are missing.
  /// - Parameter directory: an existing directory.
  /// - Throws: `LMDBError`; `EBUSY` if it is already open in this process, `ENOMEM` if not even
  ///   `smallestMapSize` can be reserved.
  package init(directory: String, options: Options = Options()) throws(LMDBError) {
    let directoryID = try FileID(path: directory)
    guard openDirectories.withLock({ $0.insert(directoryID).inserted }) else {
      throw LMDBError(operation: "mdb_env_open", code: EBUSY)
    }
    do {
      // Before LMDB opens the file: closing any descriptor of it drops its locks.
      try Self.prepareLockFile(directory + "/lock.mdb", options)
      (handle, mapSize) = try Self.open(directory, options)
    } catch {
      openDirectories.withLock { _ = $0.remove(directoryID) }
      throw error
    }
    var descriptor: Int32 = -1
    mdb_env_get_fd(handle, &descriptor)
    dataFile = descriptor
    // A read-only disk may have no lock file.
    lockFileID = try? FileID(path: directory + "/lock.mdb")
    self.directoryID = directoryID
    self.directory = directory
    isReadOnly = options.isReadOnly
    lacksReaderSlots =
      options.isReadOnly && access(directory + "/lock.mdb", W_OK) != 0 && errno == EROFS
  }

  deinit { close() }

  /// Allocates the lock file's blocks. Without them, LMDB would end the process with SIGBUS on a
  /// full disk.
  private static func prepareLockFile(_ path: String, _ options: Options) throws(LMDBError) {
    // What LMDB wants: 64 bytes for each reader, and 128 more.
    let size = options.maxReaders * 64 + 128
    var status = stat()
    if stat(path, &status) == 0, Int(status.st_size) >= size { return }
    let descriptor = Glibc.open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
    if descriptor < 0, options.isReadOnly { return }
    guard descriptor >= 0 else { throw LMDBError(operation: "open lock.mdb", code: errno) }
    defer { Glibc.close(descriptor) }
    try check(posix_fallocate(descriptor, 0, off_t(size)), "posix_fallocate")
  }

  private static func open(
    _ directory: String, _ options: Options
  ) throws(LMDBError) -> (OpaquePointer, Int) {
    var mapSize = options.mapSize
    while true {
      var created: OpaquePointer?
      try check(mdb_env_create(&created), "mdb_env_create")
      guard let handle = created else {
        throw LMDBError(operation: "mdb_env_create", code: ENOMEM)
      }
      do {
        try check(mdb_env_set_mapsize(handle, mapSize), "mdb_env_set_mapsize")
        try check(
          mdb_env_set_maxreaders(handle, UInt32(clamping: options.maxReaders)),
          "mdb_env_set_maxreaders")
        try check(
          mdb_env_set_maxdbs(handle, UInt32(clamping: options.maxTables)), "mdb_env_set_maxdbs")
        // Programs that read print their own message, instead of LMDB's with its source line.
        if options.isReadOnly { mdb_env_set_assert(handle) { _, _ in abort() } }
        let flags = UInt32(MDB_NOTLS) | (options.isReadOnly ? UInt32(MDB_RDONLY) : 0)
        try check(mdb_env_open(handle, directory, flags, 0o600), "mdb_env_open")
        return (handle, mapSize)
      } catch {
        mdb_env_close(handle)
        guard error.code == ENOMEM, mapSize / 2 >= options.smallestMapSize else { throw error }
        mapSize /= 2
      }
    }
  }

  /// Closes the environment once the running transactions have ended. New ones throw `EBADF`.
  package func close() {
    let last = state.withLock { state in
      defer { state.isClosed = true }
      return !state.isClosed && state.active == 0
    }
    if last { release() }
  }

  /// Frees the environment. No transaction may run or start.
  func release() {
    for reader in state.withLock({ $0.idleReaders }) { mdb_txn_abort(reader.pointer) }
    mdb_env_close(handle)
    openDirectories.withLock { _ = $0.remove(directoryID) }
  }

  /// Opens a table. Call this before the transactions that use the table.
  /// - Parameter create: whether to create a missing table (not in a read-only environment).
  /// - Throws: `LMDBError`; `isNotFound` if the table is missing.
  package func table(_ name: String, create: Bool = false) throws(LMDBError) -> Table {
    try enter()
    defer { leave() }
    var transaction: OpaquePointer?
    if isReadOnly || !create {
      transaction = try beginNewRead()
    } else {
      try check(mdb_txn_begin(handle, nil, 0, &transaction), "mdb_txn_begin")
    }
    var index: MDB_dbi = 0
    let code = mdb_dbi_open(transaction, name, create ? UInt32(MDB_CREATE) : 0, &index)
    guard code == MDB_SUCCESS else {
      mdb_txn_abort(transaction)
      throw LMDBError(operation: "mdb_dbi_open", code: code)
    }
    try check(mdb_txn_commit(transaction), "mdb_txn_commit")
    return Table(name: name, index: index)
  }

  /// Frees the reader slots of processes that died; returns how many.
  @discardableResult
  package func clearStaleReaders() throws(LMDBError) -> Int {
    try enter()
    defer { leave() }
    var dead: Int32 = 0
    try check(mdb_reader_check(handle, &dead), "mdb_reader_check")
    return Int(dead)
  }
}

/// The identity of a file, whatever its path.
struct FileID: Hashable, Sendable {
  let device: UInt64
  let inode: UInt64

  init(path: String) throws(LMDBError) {
    var status = stat()
    guard stat(path, &status) == 0 else { throw LMDBError(operation: "stat", code: errno) }
    device = UInt64(status.st_dev)
    inode = UInt64(status.st_ino)
  }
}

/// The directories that this process has open. LMDB allows a second opening, which drops the locks.
private let openDirectories = Mutex<Set<FileID>>([])

extension Environment {
  /// Returns whether the files on the disk are still those that were opened. Commits to a deleted
  /// or replaced file would be lost.
  package func isInPlace() -> Bool {
    guard (try? enter()) != nil else { return false }
    defer { leave() }
    var status = stat()
    guard fstat(dataFile, &status) == 0, status.st_nlink > 0 else { return false }
    // A lock file that is gone has no id, and so differs from the one that was opened.
    return lockFileID == (try? FileID(path: directory + "/lock.mdb"))
  }
}
