// CRC-32, eight bytes at a time, or sixteen where the processor multiplies polynomials.

import CLinux
import LMDB

/// Computes the checksums of what the datastore stores.
enum Checksum {
  /// `tables[n][byte]` is the effect of a byte that `n` others follow.
  private static let tables: [UInt32] = {
    var tables = [UInt32](repeating: 0, count: 8 * 256)
    for byte in 0..<256 {
      var value = UInt32(byte)
      for _ in 0..<8 { value = value & 1 == 1 ? value >> 1 ^ 0xEDB8_8320 : value >> 1 }
      tables[byte] = value
    }
    for byte in 256..<tables.count {
      let before = tables[byte - 256]
      tables[byte] = before >> 8 ^ tables[Int(before & 255)]
    }
    return tables
  }()

  /// - Parameter before: The checksum of the bytes before these.
  static func of(_ bytes: Span<UInt8>, after before: UInt32 = 0) -> UInt32 {
    tables.withUnsafeBufferPointer { tables in
      bytes.withUnsafeBytes { bytes in
        func checksum(of word: UInt64) -> UInt32 {
          var crc: UInt32 = 0
          for place in 0..<8 {
            crc ^= tables[(7 - place) << 8 | Int(word >> (UInt64(place) << 3) & 255)]
          }
          return crc
        }
        var crc = ~before
        var offset = 0
        var low: UInt64 = 0
        var high: UInt64 = 0
        if bytes.count >= 32, clinux_fold_crc(crc, bytes.baseAddress, bytes.count / 16, &low, &high)
        {
          crc = checksum(of: high ^ UInt64(checksum(of: low)))
          offset = bytes.count / 16 * 16
        }
        while offset + 8 <= bytes.count {
          let word = bytes.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
          crc = checksum(of: UInt64(littleEndian: word) ^ UInt64(crc))
          offset += 8
        }
        while offset < bytes.count {
          crc = crc >> 8 ^ tables[Int((crc ^ UInt32(bytes[offset])) & 255)]
          offset += 1
        }
        return ~crc
      }
    }
  }
}

// Each row in LMDB begins with four bytes for the checksum of its key and of the rest.

extension WriteTransaction {
  /// Stores a row after its checksum.
  func putSealed(_ content: [UInt8], for key: [UInt8], in table: Table) throws {
    var row = [0, 0, 0, 0] + content
    row.seal(after: Checksum.of(key.span))
    try put(row, for: key, in: table)
  }
}

extension ReadTransaction {
  /// Returns a row without its checksum; nil if there is none.
  /// - Throws: `DatastoreFault` if it is damaged.
  func getSealed(_ key: [UInt8], in table: Table) throws -> [UInt8]? {
    guard let row = try get(key, in: table) else { return nil }
    guard row.span.isSealed(after: Checksum.of(key.span)) else {
      throw DatastoreFault("a row of the datastore's \(table.name) is damaged")
    }
    return Array(row[4...])
  }
}

extension [UInt8] {
  mutating func seal(after key: UInt32) {
    let checksum = Checksum.of(span.extracting(4...), after: key)
    set(checksum, at: 0)
  }

  /// Writes four bytes, the most significant first.
  mutating func set(_ number: UInt32, at place: Int) {
    for offset in 0..<4 {
      self[place + offset] = UInt8(truncatingIfNeeded: number >> UInt32(24 - 8 * offset))
    }
  }
}

extension Span where Element == UInt8 {
  func isSealed(after key: UInt32) -> Bool {
    guard count >= 4 else { return false }
    var checksum: UInt32 = 0
    for place in 0..<4 { checksum = checksum << 8 | UInt32(self[place]) }
    return checksum == Checksum.of(extracting(4...), after: key)
  }
}
