import Glibc
package import NodeKit
package import Platform

/// A file that is read in pieces, or one without a name that ends with this process.
package final class ReadableFile {
  /// What messages call it.
  package let path: String
  private let descriptor: Int32
  private static let pieceSize = 1 << 20

  /// Opens a file for reading; `-` means standard input.
  package init(_ path: String) throws(Failure) {
    descriptor = path == "-" ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC)
    self.path = path == "-" ? "standard input" : path
    guard descriptor >= 0 else { throw .system("read", path) }
  }

  /// Creates an empty file without a name, so that no other process can open it.
  package init(unnamedIn directory: DataDirectory) throws(Failure) {
    path = "the copy in \(directory.path)"
    let name = "\(directory.path)/datastore.copy.\(getpid()).tmp"
    unlink(name)
    descriptor = open(name, O_RDWR | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0o600)
    guard descriptor >= 0 else { throw .system("write", name) }
    unlink(name)
  }

  deinit { close(descriptor) }

  /// Whether all of it can be read again, unlike a pipe.
  var isSeekable: Bool { lseek(descriptor, 0, SEEK_CUR) == 0 }

  package func rewind() throws(Failure) {
    guard lseek(descriptor, 0, SEEK_SET) == 0 else { throw .system("read", path) }
  }

  /// Returns the next bytes; nil at the end.
  package func next() throws(Failure) -> [UInt8]? {
    var bytes = [UInt8](repeating: 0, count: Self.pieceSize)
    var count = -1
    repeat { count = Glibc.read(descriptor, &bytes, bytes.count) } while count < 0 && errno == EINTR
    guard count >= 0 else { throw .system("read", path) }
    return count == 0 ? nil : Array(bytes[..<count])
  }

  package func read(_ range: Range<Int>) throws(Failure) -> [UInt8] {
    var bytes = [UInt8](repeating: 0, count: range.count)
    guard pread(descriptor, &bytes, range.count, off_t(range.lowerBound)) == range.count else {
      throw .system("read", path)
    }
    return bytes
  }

  package func append(_ bytes: [UInt8]) throws(Failure) {
    var rest = bytes[...]
    while !rest.isEmpty {
      let count = write(descriptor, Array(rest), rest.count)
      if count < 0, errno == EINTR { continue }
      guard count > 0 else { throw .system("write", path) }
      rest = rest.dropFirst(count)
    }
  }
}
