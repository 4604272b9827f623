// A file of the archive is a sequence of blocks, which are also what nodes send each other:
//
//     4 bytes    "MOA" and the version of the format, "1"
//     15 × 8     incarnation, after, through, from, until, whether a base ends here;
//                for each part: its size, its size when expanded, and its CRC-32
//     4 bytes    the CRC-32 of all that
//     filter     a Bloom filter of the words by which changes are looked for
//     table      zlib; in Protobuf, each change without its value
//     values     zlib; the values, one after another
//
// Numbers are big-endian. A search reads filters, some tables, and no value.

import Basics
import Datastore
import Membership
import Platform

/// Changes of some revisions, or a part of a base.
package struct Block: Equatable, Sendable {
  /// The bytes of values that make a block. Smaller ones compress badly.
  static let usualSize = 2 << 20
  /// No part of a block is larger.
  static let partLimit = 256 << 20

  package var extent: Extent
  package var changes: [ObjectChange]
  var endsBase = false

  package init(_ extent: Extent, _ changes: [ObjectChange]) {
    self.extent = extent
    self.changes = changes
  }

  /// Returns it without the values of some changes.
  func withholding(_ isChosen: (ObjectChange) -> Bool) -> Block {
    var block = self
    for place in changes.indices where isChosen(changes[place]) { block.changes[place].withhold() }
    return block
  }

  func encoded() -> [UInt8] {
    var table = ProtobufWriter()
    var values: [UInt8] = []
    var words: Set<SearchWord> = []
    for change in changes {
      table.addMessage(1) { $0.add(change) }
      values += change.value
      words.formUnion(SearchWord.all(of: change))
    }
    let filter = SearchWord.filter(of: words)
    let parts = [
      (stored: filter, size: filter.count), (Zlib.compress(table.bytes), table.bytes.count),
      (Zlib.compress(values), values.count),
    ]
    let header = BlockHead(
      extent: extent, endsBase: endsBase,
      parts: parts.map { .init(size: $0.count, expandedSize: $1, checksum: Zlib.checksum($0[...])) }
    )
    return header.encoded() + parts.flatMap(\.stored)
  }
}

struct BlockHead {
  struct Part {
    var size: Int
    var expandedSize: Int
    var checksum: UInt32
  }

  static let size = 128
  private static let start = Array("MOA1".utf8)

  var extent: Extent
  var endsBase: Bool
  /// Filter, table and values.
  var parts: [Part]

  var blockSize: Int { parts.reduce(Self.size) { $0 + $1.size } }

  func encoded() -> [UInt8] {
    let times = [extent.from, extent.until].map { UInt64(bitPattern: $0) }
    let sizes = parts.flatMap { [UInt64($0.size), UInt64($0.expandedSize), UInt64($0.checksum)] }
    let numbers =
      [extent.incarnation, extent.after, extent.through] + times + [endsBase ? 1 : 0] + sizes
    let bytes = Self.start + numbers.flatMap(Self.bytes)
    return bytes + Self.bytes(UInt64(Zlib.checksum(bytes[...]))).suffix(4)
  }

  private static func bytes(_ number: UInt64) -> [UInt8] {
    (0..<8).reversed().map { UInt8(truncatingIfNeeded: number >> (8 * $0)) }
  }

  private static func number(_ bytes: ArraySlice<UInt8>) -> UInt64 {
    bytes.reduce(0) { $0 << 8 | UInt64($1) }
  }

  /// Returns nil if the bytes are damaged.
  /// - Throws: `LaterFormat` if they are intact, and have another version.
  static func decode(_ bytes: [UInt8]) throws -> BlockHead? {
    guard bytes.count == size, number(bytes.suffix(4)) == Zlib.checksum(bytes.dropLast(4)) else {
      return nil
    }
    guard bytes.starts(with: start) else { throw LaterFormat() }
    let numbers = stride(from: 4, to: size - 4, by: 8).map { number(bytes[$0..<$0 + 8]) }
    let parts = stride(from: 6, to: 15, by: 3).map {
      Part(
        size: Int(clamping: numbers[$0]), expandedSize: Int(clamping: numbers[$0 + 1]),
        checksum: UInt32(clamping: numbers[$0 + 2]))
    }
    guard parts.allSatisfy({ max($0.size, $0.expandedSize) <= Block.partLimit }) else { return nil }
    let extent = Extent(
      incarnation: numbers[0], after: numbers[1], through: numbers[2],
      from: Int64(bitPattern: numbers[3]), until: Int64(bitPattern: numbers[4]))
    // Their differences must not overflow.
    guard max(extent.from.magnitude, extent.until.magnitude) < 1 << 60 else { return nil }
    return BlockHead(extent: extent, endsBase: numbers[5] == 1, parts: parts)
  }
}

/// A later release has written the file.
struct LaterFormat: Error, CustomStringConvertible {
  let description =
    "a later release of muster has written the archive. Upgrade again, or delete the "
    + "directory history"
}

extension ProtobufWriter {
  fileprivate mutating func add(_ change: ObjectChange) {
    add(1, change.key.text)
    add(2, change.revision)
    add(3, UInt64(ObjectChange.Action.allCases.firstIndex(of: change.action) ?? 0))
    add(4, change.time.milliseconds)
    add(5, !change.isTimeExact)
    add(6, change.author ?? "")
    add(7, change.isDerived)
    add(8, change.isWithheld)
    add(9, UInt64(change.value.count))
  }
}

extension ObjectChange {
  /// Reads a row of a table, and returns it with the size of its value.
  static func decode(_ row: ArraySlice<UInt8>) throws(MalformedMessage) -> (Self, size: Int) {
    var change = ObjectChange(.created, of: ObjectKey(""), at: 0)
    var size = 0
    var reader = ProtobufReader(row)
    while let (number, value) = try reader.next() {
      switch number {
      case 1: change.key = ObjectKey(String(decoding: try value.bytes, as: UTF8.self))
      case 2: change.revision = try value.number
      case 3: change.action = Action.allCases.dropFirst(Int(try value.number & 7)).first ?? .changed
      case 4: change.time = Timestamp(milliseconds: try value.signed)
      case 5: change.isTimeExact = try !value.bool
      case 6: change.author = String(decoding: try value.bytes, as: UTF8.self)
      case 7: change.isDerived = try value.bool
      case 8: change.isWithheld = try value.bool
      case 9: size = Int(min(try value.number, UInt64(Block.partLimit)))
      default: break
      }
    }
    return (change, size)
  }
}

/// What a block's filter is asked for.
package struct SearchWord: Hashable, Sendable {
  private static let bytesPerWord = 2
  private static let bitsSet: UInt64 = 8

  private let hash: UInt64

  /// FNV-1a.
  private init(_ text: String) {
    hash = text.utf8.reduce(0xcbf2_9ce4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01b3 }
  }

  static let notable = SearchWord("notable")
  package static func resource(_ resource: String) -> Self { Self("\(resource)/") }
  package static func object(_ resource: String, _ name: String) -> Self {
    Self("\(resource)/\(name)")
  }
  package static func namespace(_ name: String) -> Self { Self("/\(name)") }

  static func all(of change: ObjectChange) -> [SearchWord] {
    let parts = change.key.parts
    return [
      resource(parts.resource), object(parts.resource, parts.name), namespace(parts.namespace),
    ]
      + (change.isNotable ? [notable] : [])
  }

  private func bits(in size: Int) -> [(byte: Int, mask: UInt8)] {
    (1...Self.bitsSet).map { round in
      let product = (hash &+ round &* 0x9E37_79B9_7F4A_7C15) &* (hash >> 29 | 1)
      let bit = (product ^ product >> 32) % UInt64(8 * size)
      return (Int(bit / 8), 1 << (bit % 8))
    }
  }

  static func filter(of words: Set<SearchWord>) -> [UInt8] {
    var filter = [UInt8](repeating: 0, count: words.count * bytesPerWord)
    for word in words {
      for bit in word.bits(in: filter.count) { filter[bit.byte] |= bit.mask }
    }
    return filter
  }

  func mayBe(in filter: [UInt8]) -> Bool {
    !filter.isEmpty && bits(in: filter.count).allSatisfy { filter[$0.byte] & $0.mask != 0 }
  }
}
