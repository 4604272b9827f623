// Each row in LMDB begins with four bytes for the CRC-32 of its key and of the rest.

import Platform

extension WriteTransaction {
  /// Stores a row after its checksum.
  func putSealed(_ content: [UInt8], for key: [UInt8], in table: Table) throws {
    var row = [0, 0, 0, 0] + content
    row.seal(after: Zlib.checksum(key.span))
    try put(row, for: key, in: table)
  }
}

extension ReadTransaction {
  /// Returns a row without its checksum; nil if there is none.
  /// - Throws: `DatastoreFault` if it is damaged.
  func getSealed(_ key: [UInt8], in table: Table) throws -> [UInt8]? {
    guard let row = try get(key, in: table) else { return nil }
    guard row.span.isSealed(after: Zlib.checksum(key.span)) else {
      throw DatastoreFault("a row of the datastore's \(table.name) is damaged")
    }
    return Array(row[4...])
  }
}

extension [UInt8] {
  mutating func seal(after key: UInt32) {
    let checksum = Zlib.checksum(span.extracting(4...), after: key)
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
    return checksum == Zlib.checksum(extracting(4...), after: key)
  }
}
