import Basics
import CLinux
import Glibc
import Platform

/// Applies changes to a copy. It writes only the pages that differ, and nothing outside the copy,
/// whatever another node sends.
final class DirectoryWriter: DirectorySink {
  private typealias Name = DirectoryChange.Name

  private static let pageSize = DirectoryChange.pageSize
  /// After this many bytes, it looks at the disk's room again.
  private static let lookInterval = 16 << 20
  /// What an entry counts for, so that it looks long before a small disk runs out of inodes.
  private static let entrySize = lookInterval / 256

  private let options: DirectoryCopy
  private let holder: OpenDirectory
  private let rootName: Name
  private let block = UnsafeMutableRawPointer.allocate(
    byteCount: DirectoryChange.blockSize, alignment: 64)
  private var lastDirectory: (path: ArraySlice<Name>, directory: OpenDirectory)?
  /// The file that has begun, and the size that it had before.
  private var file: (number: Int32, path: [Name], oldSize: Int64) = (-1, [], 0)
  private var mayClone = true
  private var written = 0

  init(_ options: DirectoryCopy) throws {
    guard let holder = OpenDirectory(path: FileSystem.parent(of: options.to)) else {
      throw Failure.system("write", options.to)
    }
    self.options = options
    self.holder = holder
    rootName = Name(String(options.to.split(separator: "/").last ?? "").utf8CString)
  }

  deinit {
    if file.number >= 0 { close(file.number) }
    block.deallocate()
  }

  func apply(_ change: DirectoryChange) throws {
    switch change {
    case .directory(let path, let names): try makeDirectory(path, keeping: names)
    case .file(let path, let size): try begin(path, size: size)
    case .data(let offset, let bytes): try write(bytes, at: Int(offset))
    case .hole(let offset, let length):
      try require(
        offset >= file.oldSize || clinux_punch(file.number, offset, length) == 0, file.path)
    case .special(let path, let mode, let device, let target):
      let (directory, name) = try place(of: path)
      try require(directory.remove(name), path)
      try count(Self.entrySize)
      if mode == S_IFLNK {
        try require(symlinkat(target, directory.number, name) == 0, path)
      } else if mode != S_IFSOCK {
        try require(mknodat(directory.number, name, mode, dev_t(device)) == 0, path)
      }
    case .hardLink(let path, let first):
      let old = try place(of: first)
      let (directory, name) = try place(of: path)
      try require(
        directory.remove(name)
          && linkat(old.directory.number, old.name, directory.number, name, 0) == 0,
        path)
    case .finish(let path, let details): try finish(path, details)
    }
  }

  func clone(_ source: Int32) throws -> Bool {
    if mayClone {
      if clinux_clone(source, file.number) == 0 { return true }
      // Other errors concern only this file, as when it has just shrunk.
      mayClone = ![EOPNOTSUPP, EXDEV, ENOTTY].contains(errno)
    }
    guard mayClone || !options.onlyClones else { throw Failure(DirectoryCopy.NoRoom.message) }
    return false
  }

  private func require(_ hasSucceeded: Bool, _ path: [Name]) throws {
    guard hasSucceeded else { throw Failure.system("write the copy of", entry: path) }
  }

  private func place(of path: [Name]) throws -> (directory: OpenDirectory, name: Name) {
    guard let name = path.last else { return (holder, rootName) }
    if let lastDirectory, lastDirectory.path == path.dropLast() {
      return (lastDirectory.directory, name)
    }
    var directory = holder
    for step in [rootName] + path.dropLast() {
      guard let next = OpenDirectory(step, in: directory) else {
        throw Failure.system("open the copy of", entry: path)
      }
      directory = next
    }
    lastDirectory = (path.dropLast(), directory)
    return (directory, name)
  }

  private func makeDirectory(_ path: [Name], keeping names: [Name]) throws {
    let (parent, name) = try place(of: path)
    guard let directory = OpenDirectory(name, in: parent) else {
      try require(
        [ENOENT, ENOTDIR, ELOOP].contains(errno) && parent.remove(name)
          && mkdirat(parent.number, name, 0o700) == 0, path)
      return try count(Self.entrySize)
    }
    let surplus = directory.names().map { Set($0).subtracting(names) }
    try require(surplus?.allSatisfy(directory.remove) == true, path)
  }

  private func begin(_ path: [Name], size: Int64) throws {
    let (directory, name) = try place(of: path)
    var old = directory.status(of: name)
    // A write in place would also change its hard links, which may differ in the original.
    if let status = old, status.mode & S_IFMT != S_IFREG || status.links > 1 {
      try require(directory.remove(name), path)
      old = nil
    }
    if file.number >= 0 { close(file.number) }
    file = (
      openat(directory.number, name, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0o600), path,
      old?.size ?? 0
    )
    try require(
      file.number >= 0 && (size == file.oldSize || ftruncate(file.number, Int(size)) == 0), path)
    try count(Self.entrySize)
  }

  private func write(_ bytes: UnsafeRawBufferPointer, at offset: Int) throws {
    guard let new = bytes.baseAddress else { return }
    guard offset < file.oldSize, pread(file.number, block, bytes.count, offset) == bytes.count
    else {
      return try put(new, bytes.count, at: offset)
    }
    func differs(at place: Int) -> Bool {
      memcmp(new + place, block + place, min(Self.pageSize, bytes.count - place)) != 0
    }
    var start = 0
    while start < bytes.count {
      var end = start
      while end < bytes.count, differs(at: end) { end = min(end + Self.pageSize, bytes.count) }
      if end > start { try put(new + start, end - start, at: offset + start) }
      start = end + Self.pageSize
    }
  }

  private func put(_ bytes: UnsafeRawPointer, _ size: Int, at offset: Int) throws {
    // A write that is cut short has no error of its own.
    errno = ENOSPC
    try require(pwrite(file.number, bytes, size, offset) == size, file.path)
    try count(size)
  }

  private func count(_ bytes: Int) throws {
    written += bytes
    guard written >= Self.lookInterval else { return }
    written = 0
    let disk = try LocalMachine.space(at: options.to)
    guard disk.free >= options.reserve.bytes, disk.freeInodes >= options.reserve.inodes else {
      throw Failure(DirectoryCopy.NoRoom.message)
    }
  }

  /// In this order, since a new owner takes setuid and capabilities away.
  private func finish(_ path: [Name], _ details: DirectoryChange.Details) throws {
    let (directory, name) = try place(of: path)
    guard let status = directory.status(of: name) else { return try require(false, path) }
    try require(
      fchownat(directory.number, name, details.owner, details.group, AT_SYMLINK_NOFOLLOW) == 0, path
    )
    try require(directory.setAttributes(details.attributes, of: name), path)
    try require(
      status.mode & S_IFMT == S_IFLNK || fchmodat(directory.number, name, details.mode, 0) == 0,
      path)
    try require(
      clinux_set_modified(directory.number, name, details.seconds, details.nanoseconds) == 0, path)
  }
}
