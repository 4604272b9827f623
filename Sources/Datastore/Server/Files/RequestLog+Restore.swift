// Reads the log's files after a start, and creates new ones.

import Glibc
import Platform
import Raft

extension RequestLog {
  /// Reads all batches that follow one another.
  /// - Throws: `DatastoreFault` if the disk has lost entries that were durable: a file is cut short
  ///   or missing, or a later batch is intact although an earlier one is not.
  static func restore(_ directory: String, isReadOnly: Bool) throws -> State {
    var state = State()
    // First, since a running node records a new file after it has created it.
    let extent = try LogExtent(in: directory)
    let numbers = try files(in: directory)
    if let extent, numbers.last ?? 0 < extent.lastFile {
      throw DatastoreFault("\(directory)/log-\(extent.lastFile) is missing")
    }
    var isFirst = true
    for number in numbers {
      let path = "\(directory)/log-\(number)"
      let descriptor = open(path, (isReadOnly ? O_RDONLY : O_RDWR) | O_CLOEXEC)
      guard descriptor >= 0 else { throw DatastoreFault(system: "open", path) }
      state.files.append(File(number: number, descriptor: descriptor))
      let bytes = try read(descriptor, path)
      if let extent, number <= extent.lastFile, bytes.count < extent.fileSize {
        throw DatastoreFault(
          "\(path) is cut short, from \(extent.fileSize) to \(bytes.count) bytes")
      }
      var offset = 0
      while let batch = LogBatch(in: bytes.span, at: offset), batch.file == number,
        isFirst || batch.number == state.nextBatch
      {
        isFirst = false
        state.take(batch, at: offset)
        offset += batch.size.roundedUpToBlocks
      }
      state.nextOffset = offset
      // A file is only created for a batch, so all but the last one have some.
      let isEmpty = offset == 0 && number != numbers.last
      if isEmpty || hasLaterBatch(bytes, after: offset, number, state.nextBatch) {
        throw DatastoreFault("\(path) is damaged at byte \(offset), and newer entries follow")
      }
    }
    return state
  }

  private static func hasLaterBatch(
    _ bytes: [UInt8], after offset: Int, _ file: UInt64, _ next: UInt64
  ) -> Bool {
    var offset = offset
    while offset < bytes.count {
      if let batch = LogBatch(in: bytes.span, at: offset), batch.file == file, batch.number > next {
        return true
      }
      offset += LogBatch.blockSize
    }
    return false
  }

  /// Returns the numbers of the files, in order.
  private static func files(in directory: String) throws -> [UInt64] {
    let numbers = try RecordDirectories.names(in: directory).compactMap { name in
      name.hasPrefix("log-") ? UInt64(name.dropFirst(4)) : nil
    }
    return numbers.sorted()
  }

  private static func read(_ descriptor: Int32, _ path: String) throws -> [UInt8] {
    var status = stat()
    guard fstat(descriptor, &status) == 0 else { throw DatastoreFault(system: "read", path) }
    var bytes = [UInt8](repeating: 0, count: Int(status.st_size))
    var count = 0
    while count < bytes.count {
      let part = bytes.withUnsafeMutableBytes {
        pread(descriptor, $0.baseAddress?.advanced(by: count), $0.count - count, off_t(count))
      }
      if part < 0, errno == EINTR { continue }
      guard part >= 0 else { throw DatastoreFault(system: "read", path) }
      if part == 0 { break }
      count += part
    }
    bytes.removeLast(bytes.count - count)
    return bytes
  }

  /// Creates a file whose blocks are all written. They are written one at a time, because Linux
  /// keeps larger writes in larger pieces, and syncing those takes longer.
  static func create(_ path: String, _ size: Int) throws -> Int32 {
    unlink(path)
    let descriptor = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw DatastoreFault(system: "create", path) }
    let zeros = [UInt8](repeating: 0, count: LogBatch.blockSize)
    for offset in stride(from: 0, to: size, by: zeros.count) {
      guard writeAll(zeros[...], to: descriptor, at: offset) else {
        let fault = DatastoreFault(system: "create", path)
        Glibc.close(descriptor)
        unlink(path)
        throw fault
      }
    }
    guard fsync(descriptor) == 0 else { throw DatastoreFault(system: "create", path) }
    return descriptor
  }

  /// Makes the names in a directory durable.
  package static func sync(_ directory: String) throws {
    if let step = FileSystem.syncDirectory(directory) {
      throw DatastoreFault(system: step, directory)
    }
  }
}

extension RequestLog.State {
  /// Takes a batch that was read from the last file.
  fileprivate mutating func take(_ batch: LogBatch, at offset: Int) {
    let file = files.last?.number ?? 0
    replace(
      after: batch.previous, with: batch.entries.map { .init($0, file: file, offset: offset) })
    hardState = batch.hardState
    nextBatch = batch.number + 1
  }
}
