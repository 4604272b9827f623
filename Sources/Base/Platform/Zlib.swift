import CZlib

/// Compression and checksums of bytes in memory.
package enum Zlib {
  /// Compresses at the fastest level.
  package static func compress(_ bytes: [UInt8]) -> [UInt8] {
    var size = compressBound(uLong(bytes.count))
    var result = [UInt8](repeating: 0, count: Int(size))
    let code = compress2(&result, &size, bytes, uLong(bytes.count), Z_BEST_SPEED)
    precondition(code == Z_OK, "zlib cannot compress \(bytes.count) bytes: \(code)")
    return Array(result[..<Int(size)])
  }

  /// Returns nil unless the bytes expand to exactly `size`.
  package static func expand(_ bytes: ArraySlice<UInt8>, to size: Int) -> [UInt8]? {
    var found = uLong(size)
    var result = [UInt8](repeating: 0, count: size)
    let code = bytes.withUnsafeBufferPointer {
      uncompress(&result, &found, $0.baseAddress, uLong($0.count))
    }
    return code == Z_OK && found == size ? result : nil
  }

  /// Returns the CRC-32.
  /// - Parameter before: the checksum of the bytes before these.
  package static func checksum(_ bytes: Span<UInt8>, after before: UInt32 = 0) -> UInt32 {
    // zlib starts anew at a null pointer, which an empty span may have.
    guard !bytes.isEmpty else { return before }
    return UInt32(
      bytes.withUnsafeBufferPointer { crc32_z(uLong(before), $0.baseAddress, $0.count) })
  }

  /// Returns the CRC-32.
  package static func checksum(_ bytes: ArraySlice<UInt8>) -> UInt32 { checksum(bytes.span) }
}
