import Basics
import Glibc

/// Readings that tell "is not there" from "could not read". They block, so a path that muster does
/// not own is read within `LocalMachine.read`.
package enum PathReader {
  private static let sizeLimit = 64 << 20

  /// Returns nil if there is no such file.
  package static func status(of path: String, followingLinks: Bool = false) throws(Failure)
    -> FileStatus?
  {
    if let status = FileStatus(path, followingLinks: followingLinks) { return status }
    try requireAbsence(of: path)
    return nil
  }

  /// Returns whether there is a file, a directory or a link.
  package static func exists(_ path: String) throws(Failure) -> Bool { try status(of: path) != nil }

  /// Returns nil if there is no such file.
  package static func text(of path: String) throws(Failure) -> String? {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    defer { if descriptor >= 0 { close(descriptor) } }
    guard descriptor >= 0, let bytes = FileSystem.read(descriptor, limit: sizeLimit) else {
      try requireAbsence(of: path)
      return nil
    }
    guard bytes.count <= sizeLimit else { throw Failure("\(path) is larger than 64 MiB") }
    return String(decoding: bytes, as: UTF8.self)
  }

  /// Returns the sorted names in a directory; none if it is not there.
  package static func names(in directory: String) throws(Failure) -> [String] {
    guard let stream = opendir(directory) else {
      try requireAbsence(of: directory)
      return []
    }
    defer { closedir(stream) }
    var names: [String] = []
    errno = 0
    while let entry = readdir(stream) {
      // An entry may be shorter than its type, so it is not copied.
      let start = UnsafeRawPointer(entry) + (MemoryLayout<dirent>.offset(of: \.d_name) ?? 0)
      let name = String(cString: start.assumingMemoryBound(to: CChar.self))
      if name != ".", name != ".." { names.append(name) }
      errno = 0
    }
    if errno != 0 { try requireAbsence(of: directory) }
    return names.sorted()
  }

  /// Judges `errno`. ESRCH is for a file of a process that has ended.
  private static func requireAbsence(of path: String) throws(Failure) {
    let code = errno
    guard ![ENOENT, ENOTDIR, ESRCH].contains(code) else { return }
    throw Failure("cannot read \(escapedForDisplay(path)): \(String(cString: strerror(code)))")
  }
}
