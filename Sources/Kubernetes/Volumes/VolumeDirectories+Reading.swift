// The kernel keeps the files of a dead disk in its cache, so only a direct read shows its death.
// A disk that merely takes no writes is alive: it has the better copy, and can still send it.

import CLinux
import Glibc
import NodeFiles
import Platform

extension VolumeDirectories {
  /// Returns whether a volume gives I/O errors, and no volume can be read.
  package func isDiskDead() async throws -> Bool {
    try await LocalMachine.read(dataDirectory.volumes) { path in
      guard let root = OpenDirectory(path: path), let names = root.names() else {
        guard [EIO, ENOENT].contains(errno) else { throw Failure.system("list", path) }
        return errno == EIO
      }
      var hasFailed = false
      for name in names where name.starts(with: "pvc-".utf8CString.dropLast()) {
        var trial = ReadTrial()
        let text = String(
          decoding: name.dropLast().map(UInt8.init(truncatingIfNeeded:)), as: UTF8.self)
        trial.search(OpenDirectory(path: "\(path)/\(text)"))
        if trial.isReadable { return false }
        hasFailed = hasFailed || trial.hasFailed
      }
      return hasFailed
    }
  }
}

/// Reads the first block of some files of one volume.
private struct ReadTrial {
  private static let blockSize = 4096

  private var entriesLeft = 100
  private var hasReadBlock = false
  /// A small file may lie in its inode, and so in the cache.
  private var hasReadSmallFile = false
  /// Other errors than EIO say nothing about the disk, as that of a file which a pod has deleted.
  private(set) var hasFailed = false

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
      if entry.mode & S_IFMT == S_IFREG, entry.size > 0 { read(name, in: directory) }
    }
  }

  private mutating func read(_ name: OpenDirectory.Name, in directory: OpenDirectory) {
    let flags = O_RDONLY | __O_DIRECT | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC
    let file = openat(directory.number, name, flags)
    guard file >= 0 else { return noteError() }
    defer { close(file) }
    let block = UnsafeMutableRawPointer.allocate(
      byteCount: Self.blockSize, alignment: Self.blockSize)
    defer { block.deallocate() }
    switch pread(file, block, Self.blockSize, 0) {
    case ..<0: noteError()
    case Self.blockSize: hasReadBlock = true
    default: hasReadSmallFile = true
    }
  }

  private mutating func noteError() { hasFailed = hasFailed || errno == EIO }
}
