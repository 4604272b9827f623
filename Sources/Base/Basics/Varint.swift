/// Numbers of variable length (LEB128): seven bits in each byte, the lowest first. The high bit of
/// a byte says that another one follows. A number has at most ten bytes.
@usableFromInline
package enum Varint {
  /// The encodings that a format accepts.
  @usableFromInline
  package enum Strictness: Sendable {
    /// Any encoding. Bits beyond the 64th are dropped, as in Protocol Buffers.
    case truncating
    /// Any encoding of a number that fits 64 bits.
    case exact
    /// Only the shortest encoding of a number that fits 64 bits.
    case canonical
  }

  /// Why bytes are not a number.
  @usableFromInline
  package enum Malformation: Error {
    case cutShort
    case tooLarge
    case notShortest
  }

  /// Reads the number at `offset`, from the bytes before `end`. Moves `offset` past the bytes that
  /// it has read, also if it throws.
  /// - Parameter byteAt: returns the byte at an offset. Making a span of an array for each number
  ///   would take longer than reading the number.
  @inlinable @inline(__always)
  package static func read(
    at offset: inout Int, end: Int, _ strictness: Strictness, byteAt: (Int) -> UInt8
  ) throws(Malformation) -> UInt64 {
    guard offset < end else { throw .cutShort }
    let first = byteAt(offset)
    offset += 1
    if first < 0x80 { return UInt64(first) }
    var value = UInt64(first & 0x7f)
    var shift: UInt64 = 7
    while offset < end {
      let byte = byteAt(offset)
      offset += 1
      // Nine bytes hold 63 bits, so the tenth holds one.
      if shift == 63, byte > 1 {
        guard case .truncating = strictness, byte < 0x80 else { throw .tooLarge }
      }
      value |= UInt64(byte & 0x7f) &<< shift
      if byte < 0x80 {
        if case .canonical = strictness, byte == 0 { throw .notShortest }
        return value
      }
      shift += 7
    }
    throw .cutShort
  }
}
