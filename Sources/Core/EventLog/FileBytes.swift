import Glibc

/// The bytes of a file, which are read on demand. A pipe, such as a shell's `<(…)`, is read once
/// and kept in memory.
package final class FileBytes: Sendable {
  private enum Storage: Sendable {
    case file(descriptor: Int32)
    case memory([UInt8])
  }

  package let name: String
  package let count: Int
  private let storage: Storage

  /// - Throws: `LogError` if the file is missing or may not be read.
  package init(path: String) throws(LogError) {
    name = path
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    guard descriptor >= 0 else { throw .system("read", path) }
    var status = stat()
    guard fstat(descriptor, &status) == 0 else {
      defer { close(descriptor) }
      throw .system("read", path)
    }
    if status.st_mode & S_IFMT == S_IFREG {
      storage = .file(descriptor: descriptor)
      count = Int(status.st_size)
      return
    }
    defer { close(descriptor) }
    let all = try Self.readAll(descriptor, path)
    storage = .memory(all)
    count = all.count
  }

  package init(_ bytes: [UInt8], name: String) {
    self.name = name
    storage = .memory(bytes)
    count = bytes.count
  }

  deinit {
    if case .file(let descriptor) = storage { close(descriptor) }
  }

  private static func readAll(_ descriptor: Int32, _ path: String) throws(LogError) -> [UInt8] {
    var all: [UInt8] = []
    var piece = [UInt8](repeating: 0, count: 1 << 16)
    while true {
      let count = Glibc.read(descriptor, &piece, piece.count)
      if count < 0, errno == EINTR { continue }
      guard count >= 0 else { throw .system("read", path) }
      if count == 0 { return all }
      all += piece[..<count]
    }
  }

  /// Returns `size` bytes from `offset` on; fewer only at the end of the file.
  package func read(at offset: Int, size: Int) throws(LogError) -> [UInt8] {
    switch storage {
    case .memory(let bytes): return Array(bytes.dropFirst(offset).prefix(size))
    case .file(let descriptor):
      var bytes: [UInt8] = []
      let wanted = max(0, min(size, count - offset))
      while bytes.count < wanted {
        var piece = [UInt8](repeating: 0, count: wanted - bytes.count)
        let read = pread(descriptor, &piece, piece.count, off_t(offset + bytes.count))
        if read < 0, errno == EINTR { continue }
        guard read >= 0 else { throw .system("read", name) }
        if read == 0 { break }
        if read == wanted { return piece }
        bytes += piece[..<read]
      }
      return bytes
    }
  }
}
