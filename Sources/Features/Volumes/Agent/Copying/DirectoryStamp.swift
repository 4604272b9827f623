import CLinux
import Glibc
import Platform

/// Tells whether anything in a directory has changed, without reading its files. Every change of an
/// entry gives it a new ctime, which no program can set. It is valid only within one process.
struct DirectoryStamp: Equatable, Sendable {
  private var sum = 0

  /// Returns nil if there is no such directory.
  static func of(_ path: String) throws -> Self? {
    guard let root = OpenDirectory(path: path) else {
      if errno == ENOENT { return nil }
      throw Failure.system("read", path)
    }
    var stamp = Self()
    guard stamp.add(Array(".".utf8CString), in: root) else { throw Failure.system("read", path) }
    return stamp
  }

  /// Returns false with `errno`.
  private mutating func add(_ name: OpenDirectory.Name, in parent: OpenDirectory) -> Bool {
    guard let status = parent.status(of: name) else { return false }
    var hasher = Hasher()
    hasher.combine(name)
    hasher.combine(status.inode)
    hasher.combine(status.size)
    hasher.combine(status.changed_seconds)
    hasher.combine(status.changed_nanoseconds)
    sum &+= hasher.finalize()
    guard status.mode & S_IFMT == S_IFDIR else { return true }
    guard let directory = OpenDirectory(name, in: parent), let names = directory.names() else {
      return false
    }
    return names.allSatisfy { add($0, in: directory) }
  }
}
