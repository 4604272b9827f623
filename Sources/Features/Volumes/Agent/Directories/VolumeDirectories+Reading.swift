// The kernel keeps the files of a dead disk in its cache, so only a direct read shows its death.
// A disk that merely takes no writes is alive: it has the better copy, and can still send it. So is
// one that has some bad blocks.

import CLinux
import Glibc
import NodeKit
import Platform

extension VolumeDirectories {
  /// Returns whether a volume gives I/O errors, no volume can be read, and neither can a new file.
  package func isDiskDead() async throws -> Bool { try await isDiskDead(by: DirectAccess()) }

  func isDiskDead(by disk: DirectAccess) async throws -> Bool {
    try await LocalMachine.read(dataDirectory.volumes) { path in
      guard let root = OpenDirectory(path: path), let names = root.names() else {
        guard [EIO, ENOENT].contains(errno) else { throw Failure.system("list", path) }
        return errno == EIO && disk.losesNewFile(in: path)
      }
      var failing: [String] = []
      for name in names where name.starts(with: "pvc-".utf8CString.dropLast()) {
        var trial = ReadTrial(disk)
        let text = String(
          decoding: name.dropLast().map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
        trial.search(OpenDirectory(path: "\(path)/\(text)"))
        if trial.isReadable { return false }
        if trial.hasFailed { failing.append("\(path)/\(text)") }
      }
      return !failing.isEmpty && failing.allSatisfy(disk.losesNewFile)
    }
  }
}

/// Reads and writes past the kernel's cache. Tests give it a disk with faults.
struct DirectAccess: Sendable {
  static let blockSize = 4096

  var flags = __O_DIRECT
  /// Returns whether reading a file at an offset fails, although the kernel would not say so.
  var isBad: @Sendable (_ file: Int32, _ offset: Int) -> Bool = { _, _ in false }

  /// Returns the number of bytes in one block of a file; -1 with the reason in `errno`.
  func read(_ file: Int32, at offset: Int) -> Int {
    guard !isBad(file, offset) else {
      errno = EIO
      return -1
    }
    return withBlock { pread(file, $0, Self.blockSize, offset) }
  }

  /// Returns whether the disk fails to write a file without a name, or to read it again. Other
  /// errors, as that of a full disk, say nothing.
  func losesNewFile(in directory: String) -> Bool {
    let file = open(directory, O_RDWR | __O_TMPFILE | O_DSYNC | O_CLOEXEC | flags, 0o600)
    guard file >= 0 else { return [EIO, EROFS].contains(errno) }
    defer { close(file) }
    let fails = withBlock { pwrite(file, $0, Self.blockSize, 0) } < 0 || read(file, at: 0) < 0
    return fails && [EIO, EROFS].contains(errno)
  }

  private func withBlock(_ body: (UnsafeMutableRawPointer) -> Int) -> Int {
    let block = UnsafeMutableRawPointer.allocate(
      byteCount: Self.blockSize, alignment: Self.blockSize)
    defer { block.deallocate() }
    // ZFS would store no block of zeros.
    block.initializeMemory(as: UInt8.self, repeating: 1, count: Self.blockSize)
    return body(block)
  }
}

/// Reads some blocks of some files of one volume, until it gets one.
private struct ReadTrial {
  private let disk: DirectAccess
  private var entriesLeft = 100
  private var hasReadBlock = false
  /// A small file may lie in its inode, and so in the cache.
  private var hasReadSmallFile = false
  /// Other errors than EIO say nothing about the disk, as that of a file which a pod has deleted.
  private(set) var hasFailed = false

  init(_ disk: DirectAccess) { self.disk = disk }

  var isReadable: Bool { hasReadBlock || hasReadSmallFile && !hasFailed }

  /// - Parameter directory: nil if it could not be opened, with the reason in `errno`.
  mutating func search(_ directory: OpenDirectory?) {
    guard let directory, let names = directory.names(atMost: entriesLeft) else {
      return noteError()
    }
    for name in names where entriesLeft > 0 && !hasReadBlock {
      entriesLeft -= 1
      guard let entry = directory.status(of: name) else {
        noteError()
        continue
      }
      if entry.mode & S_IFMT == S_IFDIR { search(OpenDirectory(name, in: directory)) }
      if entry.mode & S_IFMT == S_IFREG, entry.size > 0 {
        read(name, of: Int(entry.size), in: directory)
      }
    }
  }

  /// Reads the first block of a file, and then the one in its middle.
  private mutating func read(_ name: OpenDirectory.Name, of size: Int, in directory: OpenDirectory)
  {
    let flags = O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC | disk.flags
    let file = openat(directory.number, name, flags)
    guard file >= 0 else { return noteError() }
    defer { close(file) }
    let middle = size / DirectAccess.blockSize / 2 * DirectAccess.blockSize
    for offset in Set([0, middle]).sorted() where !hasReadBlock {
      switch disk.read(file, at: offset) {
      case ..<0: noteError()
      case DirectAccess.blockSize: hasReadBlock = true
      default: hasReadSmallFile = true
      }
    }
  }

  private mutating func noteError() { hasFailed = hasFailed || errno == EIO }
}
