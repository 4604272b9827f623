// Every change of an entry gives it a new ctime, which no program can set. So an entry is skipped
// if its path, inode, size and ctime are as they were before it was last copied. Three kinds of
// writes could slip through:
//
// - One in the same tick of the clock. So an entry that has just changed is not remembered.
// - One through a mapping, to a page that is dirty already. So a file's pages are written back
//   before it is read, after which the next such write changes its ctime. On a file system that
//   does not do that, no file is remembered.
// - One that has set the ctime, and still waits for the disk. An ordinary write holds a lock that
//   the reader waits for, but a direct or a mapped one does not. So a file that changed less than
//   half a minute before it was read is read again in the last pass, if it is open for writing
//   then. That leaves a direct or mapped write which stalls, and is the last before a close.
//
// rsync does not do, since it goes by the mtime and knows none of this.

import Basics
import CLinux
import FoundationEssentials
import Glibc
import Membership
import Platform

/// Makes one pass over a directory, and gives a sink what has changed since the last one.
final class DirectoryReader {
  private typealias Name = DirectoryChange.Name

  /// An entry on the way, with a hash of its path.
  private struct Entry {
    let directory: OpenDirectory
    let name: Name
    let path: [Name]
    let hash: UInt64
    let status: clinux_entry

    var fingerprint: UInt64 { mixed(hash, identity) }
    /// Stands for a file that a write may still have been on its way to.
    var tentative: UInt64 { ~fingerprint }
    /// A hash that all names of a file share.
    var identity: UInt64 {
      let time = status.changed_seconds &* 1_000_000_000 &+ status.changed_nanoseconds
      return mixed(
        mixed(mixed(0, status.inode), UInt64(bitPattern: time)), UInt64(bitPattern: status.size))
    }
    /// The time since it changed. The clock may have been set back.
    var age: Duration {
      let changed = status.changed_seconds &* 1000 &+ status.changed_nanoseconds / 1_000_000
      return .milliseconds((Timestamp.now.milliseconds &- changed).magnitude)
    }
    /// Some file systems have only whole seconds.
    var isQuiet: Bool { age > .milliseconds(status.changed_nanoseconds == 0 ? 2000 : 500) }
  }

  /// SEEK_DATA and SEEK_HOLE of lseek(2).
  private static let seek: (data: Int32, hole: Int32) = (3, 4)
  private static let longestWrite = Duration.seconds(30)
  private static let depthLimit = 400
  /// The checksums of pages take 32 MiB for the first 32 GiB. Further blocks get one each.
  private static let checksumLimit = 4 << 20

  private let sink: any DirectorySink
  private let known: CopyManifest
  /// Whether no program writes during this pass.
  private let isLast: Bool
  private let block = UnsafeMutableRawPointer.allocate(
    byteCount: DirectoryChange.blockSize, alignment: 64)
  private lazy var checksumCount = known.checksumCount
  private var device: UInt64 = 0
  private var datesAllWrites = false
  /// The first name of each file that has several, and whether this pass has copied it.
  private var firstNames: [UInt64: (path: [Name], isCopied: Bool)] = [:]

  /// What the copy has now.
  private(set) var remembered = CopyManifest()
  /// Whether it has passed over an entry that may have changed.
  private(set) var hasDoubts = false
  private(set) var total = DirectoryCopy.Total()

  init(to sink: any DirectorySink, known: CopyManifest, isLast: Bool) {
    self.sink = sink
    self.known = known
    self.isLast = isLast
  }

  deinit { block.deallocate() }

  func read(_ path: String) throws {
    let dot = Name(".".utf8CString)
    guard let root = OpenDirectory(path: path), let status = root.status(of: dot) else {
      throw Failure.system("read", path)
    }
    device = status.device
    datesAllWrites = clinux_dates_mapped_writes(root.number)
    _ = try copyDirectory(Entry(directory: root, name: dot, path: [], hash: 0, status: status))
  }

  // Each of the next functions returns whether it has given the sink anything.

  private func copyDirectory(_ entry: Entry) throws -> Bool {
    guard entry.path.count < Self.depthLimit else {
      throw Failure("it has directories that are \(Self.depthLimit) deep")
    }
    if entry.status.device != device, sink is ChangeStream {
      throw Failure(VolumeDirectories.problem(withFileSystemAt: entry.path.shown))
    }
    let isQuiet = entry.isQuiet
    guard let directory = OpenDirectory(entry.name, in: entry.directory),
      // A backup saves the rest, and `VolumeSaver` reports what it lacks.
      let names = entry.status.device == device ? directory.names() : []
    else { return try skip(entry.path) }
    var hasChanged = !known.fingerprints.contains(entry.fingerprint)
    if hasChanged { try sink.apply(.directory(entry.path, names: names)) }
    for name in names {
      let path = entry.path + [name]
      guard let status = directory.status(of: name) else {
        _ = try skip(path)
        continue
      }
      let child = Entry(
        directory: directory, name: name, path: path, hash: mixed(entry.hash, name), status: status)
      if try copy(child) { hasChanged = true }
    }
    if hasChanged { try finish(entry) }
    if isQuiet { remembered.fingerprints.insert(entry.fingerprint) }
    return hasChanged
  }

  private func copy(_ entry: Entry) throws -> Bool {
    let kind = entry.status.mode & S_IFMT
    if kind == S_IFDIR { return try copyDirectory(entry) }
    guard kind == S_IFREG else { return try copySpecial(entry) }
    total.files += 1
    total.bytes &+= entry.status.size
    guard entry.status.links > 1, let first = firstNames[entry.identity] else {
      return try copyFile(entry)
    }
    // This name says nothing about the content, so it has a fingerprint of its own kind.
    let fingerprint = first.path.reduce(entry.fingerprint) { mixed($0, $1) }
    remembered.fingerprints.insert(fingerprint)
    guard first.isCopied || !known.fingerprints.contains(fingerprint) else { return false }
    try sink.apply(.hardLink(entry.path, to: first.path))
    return true
  }

  private func copySpecial(_ entry: Entry) throws -> Bool {
    if known.fingerprints.contains(entry.fingerprint) { return keep(entry, as: entry.fingerprint) }
    let isQuiet = entry.isQuiet
    let kind = entry.status.mode & S_IFMT
    guard let target = kind == S_IFLNK ? entry.directory.target(ofLink: entry.name) : [0] else {
      return try skip(entry.path)
    }
    try sink.apply(
      .special(entry.path, mode: kind, device: entry.status.special_device, target: target))
    if kind != S_IFSOCK { try finish(entry) }
    if isQuiet { remembered.fingerprints.insert(entry.fingerprint) }
    return true
  }

  private func copyFile(_ entry: Entry) throws -> Bool {
    if known.fingerprints.contains(entry.fingerprint) { return keep(entry, as: entry.fingerprint) }
    let isTentative = known.fingerprints.contains(entry.tentative)
    if isTentative, !isLast {
      hasDoubts = true
      return keep(entry, as: entry.tentative)
    }
    let file = openat(
      entry.directory.number, entry.name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC)
    guard file >= 0 else { return try skip(entry.path) }
    defer { close(file) }
    guard FileStatus(descriptor: file)?.inode == entry.status.inode else {
      errno = ENOENT
      return try skip(entry.path)
    }
    // The question for writers could disturb a program that runs.
    let isClosed = isLast && !clinux_may_have_writer(file)
    if isTentative, isClosed { return keep(entry, as: entry.fingerprint) }
    if datesAllWrites, entry.isQuiet, isClosed || !isLast {
      let isSettled = isClosed || entry.age > Self.longestWrite
      if isClosed || clinux_write_back(file) == 0 {
        remembered.fingerprints.insert(isSettled ? entry.fingerprint : entry.tentative)
      } else if ![ENOSPC, EROFS].contains(errno) {
        // A disk that takes no writes can still be read. The next pass reads that file again.
        throw Failure.system("sync", entry: entry.path)
      }
    }
    try sink.apply(.file(entry.path, size: entry.status.size))
    if entry.status.size > 0, try !sink.clone(file) { try copyContent(of: file, entry) }
    try finish(entry)
    if entry.status.links > 1 { firstNames[entry.identity] = (entry.path, true) }
    return true
  }

  private func keep(_ entry: Entry, as fingerprint: UInt64) -> Bool {
    remembered.fingerprints.insert(fingerprint)
    remembered.blocks[entry.hash] = known.blocks[entry.hash]
    if entry.status.links > 1 { firstNames[entry.identity] = (entry.path, false) }
    return false
  }

  /// Throws `errno`, unless a running program has changed the entry. The next pass then sees that.
  private func skip(_ path: [Name]) throws -> Bool {
    let code = errno
    guard !isLast, [ENOENT, ENOTDIR, ELOOP, EINVAL, ENXIO, ENODATA, ERANGE, EAGAIN].contains(code)
    else {
      throw Failure.system("read", entry: path)
    }
    hasDoubts = true
    return false
  }

  // MARK: The parts of an entry

  private func copyContent(of file: Int32, _ entry: Entry) throws {
    let size = Int(entry.status.size)
    var offset = 0
    while offset < size {
      let found = lseek(file, offset, Self.seek.data)
      guard found >= 0 || errno == ENXIO else { throw Failure.system("read", entry: entry.path) }
      let start = found < 0 ? size : min(found, size)
      if start > offset {
        try sink.apply(.hole(offset: Int64(offset), length: Int64(start - offset)))
      }
      let hole = lseek(file, start, Self.seek.hole)
      let end = hole > start ? min(hole, size) : size
      offset = start
      while offset < end {
        let count = pread(file, block, min(DirectoryChange.blockSize, end - offset), offset)
        // A running program has cut it short.
        if count == 0, !isLast { return }
        guard count > 0 else { throw Failure.system("read", entry: entry.path) }
        let bytes = UnsafeRawBufferPointer(start: block, count: count)
        for part in try newParts(of: bytes, at: UInt64(offset), in: entry) {
          let data = UnsafeRawBufferPointer(rebasing: bytes[part])
          try sink.apply(.data(offset: Int64(offset + part.lowerBound), data))
        }
        offset += count
      }
    }
  }

  /// Returns the parts of a block that the copy lacks. A copy on this machine compares the blocks
  /// itself, and a file with several names is written anew.
  private func newParts(of bytes: UnsafeRawBufferPointer, at offset: UInt64, in entry: Entry) throws
    -> [Range<Int>]
  {
    guard sink is ChangeStream, entry.status.size > DirectoryChange.blockSize,
      entry.status.links == 1
    else { return [bytes.indices] }
    let old = known.blocks[entry.hash]?[offset] ?? []
    let hasPages = old.isEmpty ? checksumCount < Self.checksumLimit : old.count > 1
    let unit = hasPages ? DirectoryChange.pageSize : DirectoryChange.blockSize
    var sums: [UInt64] = []
    var parts: [Range<Int>] = []
    for (number, start) in stride(from: 0, to: bytes.count, by: unit).enumerated() {
      let end = min(start + unit, bytes.count)
      let tag = try DirectoryDigest.checksum(
        of: UnsafeRawBufferPointer(rebasing: bytes[start..<end]))
      sums.append(tag.reduce(0) { mixed($0, UInt64($1)) })
      if number < old.count, old[number] == sums[number] { continue }
      let first = parts.last?.upperBound == start ? parts.removeLast().lowerBound : start
      parts.append(first..<end)
    }
    checksumCount += sums.count - old.count
    remembered.blocks[entry.hash, default: [:]][offset] = sums
    return parts
  }

  private func finish(_ entry: Entry) throws {
    guard let attributes = entry.directory.attributes(of: entry.name) else {
      _ = try skip(entry.path)
      return
    }
    let status = entry.status
    let details = DirectoryChange.Details(
      mode: status.mode & 0o7777, owner: status.owner, group: status.group,
      seconds: status.modified_seconds, nanoseconds: status.modified_nanoseconds,
      attributes: attributes)
    try sink.apply(.finish(entry.path, details))
  }
}

/// Adds a number to a hash that is the same in every process.
private func mixed(_ hash: UInt64, _ value: UInt64) -> UInt64 {
  let product = (hash &+ 0x9E37_79B9_7F4A_7C15 ^ value).multipliedFullWidth(
    by: 0xD1B5_4A32_D192_ED03)
  return (product.high ^ product.low) &* 0x9E37_79B9_7F4A_7C15
}

private func mixed(_ hash: UInt64, _ name: DirectoryChange.Name) -> UInt64 {
  name.reduce(hash) { mixed($0, UInt64(truncatingIfNeeded: $1)) }
}
