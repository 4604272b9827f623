// Finds the intact blocks of a backup.

import Crypto

/// Where the blocks of each part are.
struct BackupIndex {
  /// Returns some bytes of the file.
  typealias Source = (Range<Int>) throws -> [UInt8]

  private struct PartIndex {
    /// Where the sealed content of each block is, by its number.
    var places: [Int: Range<Int>] = [:]
    /// The number of blocks; nil if the end of the part is lost.
    var count: Int?
  }

  private var parts: [String: PartIndex] = [:]
  /// The number of bytes that belong to no intact block.
  private(set) var damagedBytes: Int

  /// Reads the whole file.
  init(size: Int, key: SymmetricKey, _ read: Source) throws {
    damagedBytes = size
    var offset = 0
    while let (header, start) = try Self.header(in: offset..<size, read) {
      let place = start..<min(size, start + header.contentSize)
      // If bytes of this block were lost, the next one begins before its end.
      offset = start
      guard let block = BackupBlock(sealed: try read(place), key: key) else { continue }
      add(block, at: place)
      damagedBytes -= BlockHeader.size + place.count
      offset = place.upperBound
    }
  }

  private mutating func add(_ block: BackupBlock, at place: Range<Int>) {
    // A file may have changed between its two copies, so an intact first one stays.
    guard parts[block.part]?.places[block.number] == nil else { return }
    if let count = parts[block.part]?.count, block.number >= count { return }
    if block.bytes.isEmpty {
      // The end of a shorter second copy does not make a damaged first one complete.
      if parts[block.part]?.places.keys.contains(where: { $0 > block.number }) == true { return }
      parts[block.part, default: PartIndex()].count = block.number
    } else {
      parts[block.part, default: PartIndex()].places[block.number] = place
    }
  }

  /// Returns the first intact header in a range of the file, and the offset after it.
  static func header(
    in range: Range<Int>, _ read: Source
  ) throws -> (header: BlockHeader, end: Int)? {
    let size = BlockHeader.size
    let step = 4096
    let marker = BlockHeader.marker
    for offset in stride(from: range.lowerBound, through: range.upperBound - size, by: step) {
      let bytes = try read(offset..<min(offset + step + size, range.upperBound))
      for start in 0...(bytes.count - size) where bytes[start] == marker[0] {
        guard bytes[start...].starts(with: marker),
          let header = BlockHeader(Array(bytes[start..<start + size]))
        else { continue }
        return (header, offset + start + size)
      }
    }
    return nil
  }

  /// Returns whether every block of a part is intact in one of its copies.
  func isComplete(_ name: String) -> Bool {
    guard let part = parts[name], let count = part.count else { return false }
    return (0..<count).allSatisfy { part.places[$0] != nil }
  }

  /// Returns the intact blocks of a part, in order.
  func blocks(of name: String) -> [(number: Int, place: Range<Int>)] {
    (parts[name]?.places ?? [:]).sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
  }
}
