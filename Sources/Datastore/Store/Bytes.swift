// Compares and copies byte strings in one piece. A list of ten thousand objects compares and copies
// as many keys, so doing it byte by byte would take most of the time.

package typealias Key = [UInt8]

extension Span where Element == UInt8 {
  /// Returns a negative number if these bytes come before `other`, 0 if they are equal, else a
  /// positive number. The order is that of unsigned bytes; a prefix comes first.
  package func compare(to other: Span<UInt8>) -> Int {
    withUnsafeBytes { own in
      other.withUnsafeBytes { other in
        let common = Swift.min(own.count, other.count)
        var offset = 0
        while offset + 8 <= common {
          let left = own.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
          let right = other.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
          if left != right { return UInt64(bigEndian: left) < UInt64(bigEndian: right) ? -1 : 1 }
          offset += 8
        }
        while offset < common {
          if own[offset] != other[offset] { return Int(own[offset]) - Int(other[offset]) }
          offset += 1
        }
        return own.count - other.count
      }
    }
  }

  /// Returns a digest of these bytes, which finds accidents and no attacks. It is stored, and
  /// compared between releases, so it must never change.
  func digest(after seed: UInt64) -> UInt64 {
    withUnsafeBytes { bytes in
      var state = seed.mixed(with: UInt64(bytes.count))
      var offset = 0
      while offset + 8 <= bytes.count {
        let word = bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
        state = state.mixed(with: word.littleEndian)
        offset += 8
      }
      while offset < bytes.count {
        state = state.mixed(with: UInt64(bytes[offset]))
        offset += 1
      }
      return state
    }
  }

  /// Returns a copy.
  package var array: [UInt8] { withUnsafeBufferPointer { Array($0) } }
}

extension [UInt8] {
  /// Appends the bytes of a span.
  package mutating func append(_ bytes: Span<UInt8>) {
    bytes.withUnsafeBufferPointer { append(contentsOf: $0) }
  }

  /// Returns whether these bytes come before `other`.
  func precedes(_ other: [UInt8]) -> Bool { span.compare(to: other.span) < 0 }
}

extension UInt64 {
  /// Returns the next state of a digest. Different words give different states.
  func mixed(with word: UInt64) -> UInt64 {
    let product = (self ^ word) &* 0x9E37_79B9_7F4A_7C15
    return product ^ product >> 32
  }
}
