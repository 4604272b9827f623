import Glibc
import Platform
package import Raft
import Synchronization

/// The newest entries, which are durable in the file `journal` but not in LMDB yet.
struct JournaledEntries: Sendable {
  /// The id of LMDB's last transaction when the first entry was written. The next transaction puts
  /// all entries into LMDB, which voids the journal.
  let transactionID: Int
  /// The index of the first entry.
  let first: Index
  /// The entries, encoded by `EntryLayout`.
  var values: [[UInt8]] = []
  /// The commit index that became durable with the entries.
  var committed: Index = 0
  /// An upper bound of the bytes that the entries add to LMDB's file.
  var cost = 0
  /// The block of the next batch.
  var nextBlock = 0

  init(after commit: Int, from first: Index) {
    self.transactionID = commit
    self.first = first
  }

  /// The index after the last entry.
  var end: Index { first + Index(values.count) }
  /// The position of the next batch.
  var nextPosition: Journal.BatchPosition {
    .init(transactionID: transactionID, block: nextBlock, first: end)
  }

  subscript(_ index: Index) -> [UInt8]? {
    index >= first && index < end ? values[Int(index - first)] : nil
  }
}

/// The file in which new entries become durable first. That takes one short sync, while a commit in
/// LMDB takes two longer ones and rewrites ten pages. LMDB gets the entries a little later, many at
/// once.
///
/// All blocks are written when the file is created, and it never grows, so a sync has no metadata
/// to record. Each batch starts at a block of 4096 bytes:
///
///     8  FF "JOURNAL"    8  id of LMDB's last transaction    8  first index
///     8  last index that was durable before    8  commit index
///     4  number of entries    4  bytes after this header    4  CRC-32 of the header so far
///     for each entry:  4  size    the entry, encoded by `EntryLayout`
///
/// Numbers are big-endian. A batch is valid if it follows LMDB's last entry or the batch before,
/// and if all its chain hashes are right. A torn batch was never acknowledged.
package final class Journal: Sendable {
  static let fileSize = 1 << 20
  static let blockSize = 4096
  private static let magic: [UInt8] = [0xff] + Array("JOURNAL".utf8)
  private static let headerSize = 52

  /// The position of a batch.
  package struct BatchPosition {
    /// The id of LMDB's last transaction.
    var transactionID: Int
    var block: Int
    /// The index of the batch's first entry.
    var first: Index

    package init(transactionID: Int, block: Int, first: Index) {
      self.transactionID = transactionID
      self.block = block
      self.first = first
    }
  }

  private let path: String
  private let descriptor: Int32

  /// Opens the file, or creates it.
  package init(path: String) throws(LogError) {
    self.path = path
    descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw .system("open", path) }
    var status = stat()
    if fstat(descriptor, &status) == 0, status.st_size == Self.fileSize { return }
    guard fill() else {
      let code = errno
      unlink(path)
      close(descriptor)
      errno = code
      throw .system("write", path)
    }
    do throws(LogError) {
      try LogFiles.syncDirectory(LogFiles.parent(of: path))
    } catch {
      close(descriptor)
      throw error
    }
  }

  deinit { close(descriptor) }

  /// Writes zeros, one block at a time. Linux keeps and syncs larger writes in larger pieces.
  private func fill() -> Bool {
    let zeros = [UInt8](repeating: 0, count: Self.blockSize)
    for offset in stride(from: 0, to: Self.fileSize, by: Self.blockSize) {
      guard pwrite(descriptor, zeros, Self.blockSize, off_t(offset)) == Self.blockSize else {
        return false
      }
    }
    return fsync(descriptor) == 0
  }

  // MARK: Writing

  /// Writes a batch, which is durable when this returns.
  /// - Parameter committed: the commit index that becomes durable with the batch.
  /// - Returns: the block of the next batch; nil, with nothing changed, if the file or the disk is
  ///   full, or if the file was deleted.
  package func write(
    _ values: [[UInt8]], committed: Index, at place: BatchPosition
  ) throws(LogError) -> Int? {
    let size = values.reduce(0) { $0 + 4 + $1.count }
    let offset = place.block * Self.blockSize
    var status = stat()
    guard offset + Self.headerSize + size <= Self.fileSize, fstat(descriptor, &status) == 0,
      status.st_nlink > 0
    else { return nil }
    var bytes = Self.magic
    bytes.reserveCapacity(Self.headerSize + size)
    let commit = UInt64(bitPattern: Int64(place.transactionID))
    for number in [commit, place.first, place.first - 1, committed] {
      bytes.append(bigEndian: number)
    }
    bytes.append(bigEndian: UInt32(values.count))
    bytes.append(bigEndian: UInt32(size))
    bytes.append(bigEndian: Zlib.checksum(bytes[...]))
    for value in values {
      bytes.append(bigEndian: UInt32(value.count))
      bytes.append(contentsOf: value)
    }
    errno = 0
    guard pwrite(descriptor, bytes, bytes.count, off_t(offset)) == bytes.count else {
      if errno == 0 || errno == ENOSPC || errno == EDQUOT { return nil }
      throw failed()
    }
    guard fdatasync(descriptor) == 0 else { throw failed() }
    return place.block + (bytes.count + Self.blockSize - 1) / Self.blockSize
  }

  private func failed() -> LogError {
    let code = errno
    return LogError(
      .syncFailed, operation: "write", subject: path, code: code,
      text: String(cString: strerror(code)))
  }

  // MARK: Reading

  private struct BatchHeader {
    var transactionID: Int  // LMDB's last transaction
    var first: Index
    var durableIndex: Index  // the last index that was durable before
    var committed: Index
    var count: Int
    var size: Int

    init?(_ bytes: [UInt8]) {
      guard bytes.count == headerSize, bytes.starts(with: magic) else { return nil }
      var check: [UInt8] = []
      check.append(bigEndian: Zlib.checksum(bytes.dropLast(4)))
      guard bytes.suffix(4) == check[...] else { return nil }
      func number(_ offset: Int) -> UInt64 { bytes.span.bigEndian64(at: offset) ?? 0 }
      transactionID = Int(truncatingIfNeeded: number(8))
      first = number(16)
      durableIndex = number(24)
      committed = number(32)
      count = Int(number(40) >> 32)
      size = Int(number(40) & 0xffff_ffff)
    }
  }

  /// Reads the entries that LMDB does not have yet.
  /// - Parameters:
  ///   - journaled: gets the entries. It is empty and has the position of the first one.
  ///   - verify: checks an entry's chain hash, and makes the entry the last one of the chain.
  static func read(
    _ path: String, into journaled: inout JournaledEntries, verify: ([UInt8], Index) -> Bool
  ) throws(LogError) {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    if descriptor < 0, errno == ENOENT { return }
    guard descriptor >= 0 else { throw .system("read", path) }
    defer { close(descriptor) }
    while let head = BatchHeader(
      bytes(of: descriptor, journaled.nextBlock * blockSize, headerSize)),
      head.transactionID == journaled.transactionID, head.first == journaled.end,
      let values = values(
        in: bytes(of: descriptor, journaled.nextBlock * blockSize + headerSize, head.size), head)
    {
      var index = journaled.end
      for value in values {
        guard verify(value, index) else { return }
        index += 1
      }
      journaled.values += values
      journaled.committed = head.committed
      journaled.nextBlock += (headerSize + head.size + blockSize - 1) / blockSize
    }
  }

  /// Returns the last index that was durable once, according to the batches written since LMDB's
  /// transaction `number`; 0 if there are none. If the log ends before it, entries were lost.
  static func lastDurableIndex(_ path: String, since number: Int) throws(LogError) -> Index {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    if descriptor < 0, errno == ENOENT { return 0 }
    guard descriptor >= 0 else { throw .system("read", path) }
    defer { close(descriptor) }
    var reached: Index = 0
    for offset in stride(from: 0, to: fileSize, by: blockSize) {
      if let head = BatchHeader(bytes(of: descriptor, offset, headerSize)),
        head.transactionID >= number
      {
        reached = max(reached, head.durableIndex)
      }
    }
    return reached
  }

  private static func bytes(of descriptor: Int32, _ offset: Int, _ size: Int) -> [UInt8] {
    guard size <= Self.fileSize else { return [] }
    var bytes = [UInt8](repeating: 0, count: size)
    let count = pread(descriptor, &bytes, size, off_t(offset))
    return count == size ? bytes : []
  }

  private static func values(in bytes: [UInt8], _ head: BatchHeader) -> [[UInt8]]? {
    var values: [[UInt8]] = []
    var offset = 0
    while offset + 4 <= bytes.count, values.count < head.count {
      let size = bytes[offset..<offset + 4].reduce(0) { $0 << 8 | Int($1) }
      guard size <= bytes.count - offset - 4 else { return nil }
      values.append(Array(bytes[offset + 4..<offset + 4 + size]))
      offset += 4 + size
    }
    return offset == head.size && values.count == head.count && !values.isEmpty ? values : nil
  }
}

/// The current journaled entries, shared by the writer and its readers.
final class SharedJournaledEntries: Sendable {
  private let state = Mutex(JournaledEntries(after: 0, from: 0))
  var value: JournaledEntries { state.withLock { $0 } }
  func replace(with journaled: JournaledEntries) { state.withLock { $0 = journaled } }
  /// Changes the entries in place, or in a copy while a reader still holds them.
  func update<R: Sendable>(_ body: (inout JournaledEntries) -> R) -> R {
    state.withLock { body(&$0) }
  }
}
