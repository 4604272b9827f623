import EventLog

/// Reads small parts of a file through one buffer.
struct FileWindow {
  /// No part is larger, since no event is: a link between servers could not carry it.
  static let partLimit = 16 << 20

  let file: FileBytes
  private var buffer: [UInt8] = []
  private var start = 0

  init(_ file: FileBytes) { self.file = file }

  /// Returns `size` bytes from an offset on; nil if the file is shorter, or the part too large.
  mutating func bytes(at offset: Int, size: Int) throws -> ArraySlice<UInt8>? {
    guard size <= min(Self.partLimit, file.count - offset) else { return nil }
    if offset < start || offset + size > start + buffer.count {
      buffer = try file.read(at: offset, size: max(size, 1 << 18))
      start = offset
    }
    guard offset - start + size <= buffer.count else { return nil }
    return buffer[offset - start..<offset - start + size]
  }

  /// Returns the big-endian number at an offset; nil if the file is shorter.
  mutating func number(at offset: Int, size: Int) throws -> UInt64? {
    try bytes(at: offset, size: size)?.reduce(0) { $0 << 8 | UInt64($1) }
  }
}
