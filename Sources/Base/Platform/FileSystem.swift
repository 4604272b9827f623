// The steps that files need to survive a crash. Each sets errno if it fails, and its caller names
// the failure in its own terms.

import Glibc

package enum FileSystem {
  /// Makes the names in a directory durable.
  /// - Returns: the step that failed, `open` or `sync`; nil if none did.
  package static func syncDirectory(_ path: String) -> String? {
    let descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
    guard descriptor >= 0 else { return "open" }
    defer { close(descriptor) }
    return fsync(descriptor) == 0 ? nil : "sync"
  }

  /// Writes all bytes, and returns whether it could.
  package static func write(_ bytes: [UInt8], to descriptor: Int32) -> Bool {
    var written = 0
    while written < bytes.count {
      let count = bytes[written...].withUnsafeBytes {
        Glibc.write(descriptor, $0.baseAddress, $0.count)
      }
      if count < 0, errno == EINTR { continue }
      guard count > 0 else { return false }
      written += count
    }
    return true
  }

  /// Reads to the end, or until there are more than `limit` bytes; nil if that fails.
  package static func read(_ descriptor: Int32, limit: Int = .max) -> [UInt8]? {
    var bytes: [UInt8] = []
    var chunk = [UInt8](repeating: 0, count: 65536)
    while bytes.count <= limit {
      let count = Glibc.read(descriptor, &chunk, chunk.count)
      if count == 0 { break }
      if count > 0 { bytes += chunk[..<count] } else if errno != EINTR { return nil }
    }
    return bytes
  }

  package static func parent(of path: String) -> String {
    guard let slash = path.lastIndex(of: "/") else { return "." }
    return slash == path.startIndex ? "/" : String(path[..<slash])
  }
}
