import Glibc

/// The bytes of a file, which are read on demand. A pipe, such as a shell's `<(…)`, is read once
/// and kept in memory, up to `pipeLimit`.
package final class FileBytes: Sendable {
  /// A part of a file that is made from another one.
  package enum Piece: Sendable {
    /// These bytes of the other file.
    case range(Range<Int>)
    case bytes([UInt8])

    fileprivate var count: Int {
      switch self {
      case .range(let range): range.count
      case .bytes(let bytes): bytes.count
      }
    }
  }

  private static let pipeLimit = 256 << 20

  private enum Storage: Sendable {
    case pieces([Piece], of: FileBytes)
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

  /// Joins parts of another file and new bytes, without reading that file.
  package init(_ pieces: [Piece], of original: FileBytes) {
    name = original.name
    storage = .pieces(pieces, of: original)
    count = pieces.reduce(0) { $0 + $1.count }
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
      guard all.count + count <= pipeLimit else {
        throw LogError(
          .other, operation: "read", subject: path,
          text: "it is no regular file, and has more than \(pipeLimit >> 20) MiB. Save it to a file"
        )
      }
      all += piece[..<count]
    }
  }

  private static func read(_ wanted: Range<Int>, from pieces: [Piece], of original: FileBytes)
    throws(LogError) -> [UInt8]
  {
    var all: [UInt8] = []
    var start = 0
    for piece in pieces where start < wanted.upperBound {
      let part = (wanted.lowerBound - start..<wanted.upperBound - start).clamped(
        to: 0..<piece.count)
      start += piece.count
      switch piece {
      case .bytes(let bytes): all += bytes[part]
      case .range(let range):
        all += try original.read(at: range.lowerBound + part.lowerBound, size: part.count)
      }
    }
    return all
  }

  /// Returns `size` bytes from `offset` on; fewer only at the end of the file.
  package func read(at offset: Int, size: Int) throws(LogError) -> [UInt8] {
    switch storage {
    case .memory(let bytes): return Array(bytes.dropFirst(offset).prefix(size))
    case .pieces(let pieces, let original):
      return try Self.read(offset..<offset + size, from: pieces, of: original)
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
