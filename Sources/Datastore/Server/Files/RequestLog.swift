// The log of requests, which makes each durable with one short sync.
//
// It consists of files of equal size, which are written from beginning to end and then used again:
// their blocks exist already, so a sync has no metadata to record. The newest entries stay for
// nodes that were away.

import DequeModule
import Glibc
import Platform
package import Raft
import Synchronization

/// The durable log of the datastore's Raft group. One thread writes; any thread reads.
package final class RequestLog: StableLog, Sendable {
  /// Entries that all members may have are kept until there are so many files, and those that a
  /// member needs after it got the records, until there are many more.
  static let keptFiles = (usual: 3, most: 128)

  struct File: Sendable {
    var number: UInt64
    var descriptor: Int32
  }
  struct Location: Sendable {
    var term: Term
    var file: UInt64
    var offset: Int
    var size: Int
    var checksum: UInt32

    init(_ entry: LogBatch.EncodedEntry, file: UInt64, offset: Int) {
      term = entry.term
      self.file = file
      checksum = entry.checksum
      self.offset = offset + entry.bytes.lowerBound
      size = entry.bytes.count
    }
  }
  struct State: Sendable {
    /// The position before the first entry.
    var base: (index: Index, term: Term) = (0, 0)
    var entries: Deque<Location> = []
    var files: [File] = []
    var hardState = HardState()
    /// Where the next batch goes in the last file.
    var nextOffset = 0
    var nextBatch: UInt64 = 1
    /// The newest state on the disk, which can be sent to other members.
    var snapshot: Snapshot?
    var lastIndex: Index { base.index + Index(entries.count) }

    func term(at index: Index) -> Term? {
      if index == base.index { return base.term }
      guard index > base.index, index <= lastIndex else { return nil }
      return entries[Int(index - base.index) - 1].term
    }
  }

  let directory: String
  /// The size of a file. Only a batch that is larger gets a larger one.
  private let fileSize: Int
  let state: Mutex<State>

  /// Opens the log, or creates it.
  /// - Parameters:
  ///   - directory: An existing directory.
  ///   - isReadOnly: Only reads, also beside the process that writes.
  package init(directory: String, fileSize: Int = 8 << 20, isReadOnly: Bool = false) throws {
    self.directory = directory
    self.fileSize = fileSize
    state = Mutex(try Self.restore(directory, isReadOnly: isReadOnly))
    guard !isReadOnly, let last = state.withLock({ $0.files.last }) else { return }
    // A crash may have interrupted the creation of a file.
    for file in state.withLock({ $0.files }) where lseek(file.descriptor, 0, SEEK_END) < fileSize {
      guard ftruncate(file.descriptor, off_t(fileSize)) == 0, fsync(file.descriptor) == 0 else {
        throw DatastoreFault(system: "extend", path(file.number))
      }
    }
    LogExtent(lastFile: last.number, fileSize: fileSize).store(in: directory)
  }

  deinit { for file in state.withLock({ $0.files }) { Glibc.close(file.descriptor) } }

  // MARK: StableLog

  package var hardState: HardState { state.withLock { $0.hardState } }
  package var firstIndex: Index { state.withLock { $0.base.index + 1 } }
  package var lastIndex: Index { state.withLock { $0.lastIndex } }
  package func term(at index: Index) -> Term? { state.withLock { $0.term(at: index) } }
  package func snapshot() -> Snapshot? { state.withLock { $0.snapshot } }
  /// The number of batches that were ever written.
  package var batches: UInt64 { state.withLock { $0.nextBatch - 1 } }

  package func entries(from index: Index, to end: Index, maxBytes: Int) -> [Entry]? {
    state.withLock { state in
      guard index > state.base.index, index <= state.lastIndex, index < end else { return nil }
      var entries: [Entry] = []
      var size = 0
      var next = index
      while next < end, next <= state.lastIndex {
        let location = state.entries[Int(next - state.base.index) - 1]
        size += location.size
        if size > maxBytes, !entries.isEmpty { break }
        guard let file = state.files.first(where: { $0.number == location.file }) else { break }
        var bytes = [UInt8](repeating: 0, count: location.size)
        guard pread(file.descriptor, &bytes, bytes.count, off_t(location.offset)) == bytes.count,
          Zlib.checksum(bytes.span) == location.checksum, let entry = Entry(bytes, at: next)
        else { break }
        entries.append(entry)
        next += 1
      }
      return entries.isEmpty ? nil : entries
    }
  }

  // MARK: Writing

  /// Appends entries, which replace everything from the first one's index on. They are durable
  /// when this returns.
  package func append(_ entries: [Entry], _ hardState: HardState?) throws {
    var rest = entries[...]
    repeat {
      let batch = rest.prefix(max(1, rest.count(thatFits: fileSize / 2)))
      rest = rest.dropFirst(batch.count)
      var hardState = hardState ?? self.hardState
      // After a crash, the log may end with this batch.
      if let last = batch.last { hardState.commit = min(hardState.commit, last.index) }
      try write(batch, hardState)
    } while !rest.isEmpty
  }

  private func write(_ entries: ArraySlice<Entry>, _ hardState: HardState) throws {
    let (number, previous) = state.withLock { state in
      let index = entries.first.map { $0.index - 1 } ?? state.lastIndex
      return (state.nextBatch, (index, state.term(at: index) ?? 0))
    }
    let size = entries.reduce(LogBatch.headerSize) { $0 + LogBatch.size(of: $1) }
    let (file, offset) = try place(for: size.roundedUpToBlocks)
    let (bytes, places) = LogBatch.encode(
      entries, file: file.number, number: number, after: previous, hardState)
    guard writeAll(bytes[...], to: file.descriptor, at: offset), fdatasync(file.descriptor) == 0
    else { throw DatastoreFault(system: "write", directory) }
    state.withLock { state in
      state.replace(
        after: previous,
        with: places.map { Location($0, file: file.number, offset: offset) })
      state.hardState = hardState
      state.nextBatch = number + 1
      state.nextOffset = offset + bytes.count
    }
  }

  /// Returns the file and the offset for the next batch.
  private func place(for size: Int) throws -> (File, Int) {
    let (last, offset) = state.withLock { ($0.files.last, $0.nextOffset) }
    if let last, offset == 0 || offset + size <= fileSize { return (last, offset) }
    let number = (last?.number ?? 0) + 1
    let descriptor = try state.withLock { $0.takeUnusedFile() }.map { old throws -> Int32 in
      guard rename(path(old.number), path(number)) == 0 else {
        throw DatastoreFault(system: "rename a file of", directory)
      }
      return old.descriptor
    }
    let file = File(
      number: number, descriptor: try descriptor ?? Self.create(path(number), fileSize))
    try Self.sync(directory)
    LogExtent(lastFile: number, fileSize: fileSize).store(in: directory)
    state.withLock { state in
      state.files.append(file)
      state.nextOffset = 0
    }
    return (file, 0)
  }

  private func path(_ number: UInt64) -> String { "\(directory)/log-\(number)" }

  /// Returns a file of the datastore that was moved, deleted or replaced since it was opened; nil
  /// if there is none. What is written to such a file is lost at the next start.
  package func misplacedFile() -> String? {
    let misplaced = state.withLock { state in
      state.files.first { file in
        var opened = stat()
        var named = stat()
        guard stat(path(file.number), &named) == 0 else { return errno == ENOENT }
        return fstat(file.descriptor, &opened) == 0
          && (opened.st_dev, opened.st_ino) != (named.st_dev, named.st_ino)
      }
    }
    if let misplaced { return path(misplaced.number) }
    // A directory that cannot be listed does not prove that a file was moved.
    guard let recordsDirectory = try? RecordDirectories.newest(in: directory) else { return nil }
    let records = recordsDirectory + "/data.mdb"
    return access(records, F_OK) != 0 && errno == ENOENT ? records : nil
  }

  /// Records that the disk has the state at `snapshot`, so that older entries may go.
  /// - Parameter needed: The last entry of a member that catches up. Those after it stay.
  package func store(_ snapshot: Snapshot, keepingAfter needed: Index? = nil) {
    let unused = state.withLock { state in
      state.snapshot = snapshot
      state.removeEntries(through: snapshot.index, keepingFiles: Self.keptFiles.most)
      state.removeEntries(
        through: min(snapshot.index, needed ?? .max), keepingFiles: Self.keptFiles.usual)
      return state.takeSurplusFiles()
    }
    for file in unused {
      unlink(path(file.number))
      Glibc.close(file.descriptor)
    }
  }

  /// Makes the log continue after a snapshot, without any entry before it.
  package func restart(after snapshot: Snapshot) throws {
    state.withLock { state in
      state.snapshot = snapshot
      state.base = (snapshot.index, snapshot.term)
      state.entries = []
    }
    try append([], nil)
  }
}

extension RequestLog.State {
  /// Replaces the entries after a position. A position outside the log restarts it there.
  mutating func replace(after previous: (Index, Term), with new: [RequestLog.Location]) {
    if previous.0 < base.index || previous.0 > lastIndex || term(at: previous.0) != previous.1 {
      entries = []
      base = (previous.0, previous.1)
    }
    entries.removeLast(Int(lastIndex - previous.0))
    entries += new
  }

  /// Removes entries up to an index, except for those in the newest files.
  fileprivate mutating func removeEntries(through index: Index, keepingFiles count: Int) {
    guard files.count > count else { return }
    let firstKept = files[files.count - count].number
    while let first = entries.first, first.file < firstKept, base.index < index {
      base = (base.index + 1, first.term)
      entries.removeFirst()
    }
  }

  /// Removes and returns the files that no entry needs, except for one to be used next.
  fileprivate mutating func takeSurplusFiles() -> [RequestLog.File] {
    var surplus: [RequestLog.File] = []
    while files.count > RequestLog.keptFiles.usual + 2, let file = takeUnusedFile() {
      surplus.append(file)
    }
    return surplus
  }

  /// Removes and returns the oldest file if no entry needs it.
  fileprivate mutating func takeUnusedFile() -> RequestLog.File? {
    guard files.count > 1, let oldest = files.first,
      entries.first.map({ $0.file > oldest.number }) ?? true
    else { return nil }
    return files.removeFirst()
  }
}

extension Int {
  var roundedUpToBlocks: Int {
    (self + LogBatch.blockSize - 1) / LogBatch.blockSize * LogBatch.blockSize
  }
}

extension ArraySlice<Entry> {
  /// Returns how many entries fit into so many bytes.
  fileprivate func count(thatFits maxBytes: Int) -> Int {
    var size = 0
    return firstIndex { entry in
      size += LogBatch.size(of: entry)
      return size > maxBytes
    }.map { $0 - startIndex } ?? count
  }
}
