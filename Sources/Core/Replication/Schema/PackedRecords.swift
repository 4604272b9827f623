// Records of a packed state that can be found without reading them. There may be thousands, and a
// state that is only displayed needs hardly any.

import Basics
import Membership
import Synchronization

/// A value whose record begins with its id.
protocol PackedRecord: Identifiable, Sendable {
  static func read(_ input: inout PackedReader) throws(MalformedData) -> Self
  /// Returns the id as words of 8 bytes, in big-endian order.
  static func idWords(_ id: ID) -> [UInt64]
}

/// Keeps all records once they have been read.
private final class RecordCache<Value: Sendable>: Sendable {
  private let values = Mutex<[Value?]?>(nil)

  func read(_ body: () -> [Value?]) -> [Value?] {
    values.withLock {
      let read = $0 ?? body()
      $0 = read
      return read
    }
  }
}

extension PackedReader {
  /// Reads one record to its last byte.
  func record<Value: PackedRecord>(_ place: Range<Int>) throws(MalformedData) -> Value {
    var input = subreader(place)
    let value = try Value.read(&input)
    guard input.isAtEnd else { throw input.invalid("has a record with bytes after its end") }
    return value
  }

  func records<Value: PackedRecord>(
    _ places: [Range<Int>]
  ) throws(MalformedData) -> [Value] {
    var values: [Value] = []
    values.reserveCapacity(places.count + 256)
    for place in places { values.append(try record(place)) }
    return values
  }

  func unread<Value: PackedRecord>(_ places: [Range<Int>]) -> LazyElements<Value> {
    let all = RecordCache<Value>()
    return LazyElements(
      count: places.count,
      position: { id in
        let words = Value.idWords(id)
        return places.indices.last { begins(places[$0], with: words) }
      }, read: { try? record(places[$0]) }, readAll: { all.read { places.map { try? record($0) } } }
    )
  }
}

extension Member: PackedRecord {
  static func read(_ input: inout PackedReader) throws(MalformedData) -> Member {
    try input.member()
  }
  static func idWords(_ id: NodeID) -> [UInt64] { [id.rawValue.byteSwapped] }
}

extension DepartedNode: PackedRecord {
  static func read(_ input: inout PackedReader) throws(MalformedData) -> DepartedNode {
    try input.departed()
  }
  static func idWords(_ key: Digest) -> [UInt64] {
    key.words.indices.map { key.words[$0] }
  }
}

extension Token: PackedRecord {
  static func read(_ input: inout PackedReader) throws(MalformedData) -> Token {
    try input.token()
  }
  static func idWords(_ id: TokenID) -> [UInt64] { [id.rawValue.byteSwapped] }
}
