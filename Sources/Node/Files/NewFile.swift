// A file that is created once and never replaces another; a failure leaves nothing behind.

import Glibc
package import Platform

/// A file being written, or standard output.
package final class NewFile {
  private let path: String
  private let descriptor: Int32
  private var isDone = false

  /// Creates the file.
  /// - Parameter path: must not exist yet; `-` means standard output.
  /// - Throws: `Failure` if it exists already or cannot be created.
  package init(_ path: String, isExecutable: Bool = false) throws(Failure) {
    let mode: mode_t = isExecutable ? 0o700 : 0o600
    let opened =
      path == "-" ? STDOUT_FILENO : open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode)
    // Checked before there is an object, whose deinit would remove an existing file.
    guard opened >= 0 else { throw Self.failure(path) }
    self.path = path
    descriptor = opened
    if path != "-" { GuardedLogReader.setIncompleteFile(path) }
  }

  /// Appends bytes.
  package func write(_ bytes: [UInt8]) throws(Failure) {
    guard FileSystem.write(bytes, to: descriptor) else { throw Self.failure(path) }
  }

  /// Makes the bytes durable, and drops them from the cache, so that a reader gets the disk's.
  package func evict() throws(Failure) {
    guard fsync(descriptor) == 0 else { throw Self.failure(path) }
    _ = posix_fadvise(descriptor, 0, 0, POSIX_FADV_DONTNEED)
  }

  /// Makes the file durable. An unfinished file is removed.
  /// - Parameter name: its final path, if that is another one.
  package func finish(as name: String? = nil) throws(Failure) {
    if path != "-" {
      guard fsync(descriptor) == 0 else { throw Self.failure(path) }
    }
    if let name, name != path {
      try Self.requireUnused(name)
      try DataDirectory(".").move(path, to: name)
    }
    isDone = true
  }

  /// Throws if something exists at `path`.
  package static func requireUnused(_ path: String) throws(Failure) {
    guard path != "-", FileStatus(path) != nil else { return }
    errno = EEXIST
    throw failure(path)
  }

  deinit {
    guard path != "-" else { return }
    close(descriptor)
    GuardedLogReader.setIncompleteFile(nil)
    if !isDone { unlink(path) }
  }

  private static func failure(_ path: String) -> Failure {
    if errno == EEXIST {
      return Failure("cannot write \(path): it exists already; choose another name")
    }
    return Failure("cannot write \(path): \(String(cString: strerror(errno)))")
  }
}
