// How a log stores a state: whole, or as its difference from another stored state. Nearly all
// members, tokens and tombstones are byte for byte the same in two states that are some thousand
// events apart. So the packed bytes are compared record by record, without decoding them.

package import Membership

/// A state as bytes, divided into records.
package struct PackedState: Sendable {
  package let index: UInt64
  /// The state without its commands.
  package let bytes: [UInt8]
  /// The offsets of the records; the first is 0.
  let starts: [Int]

  package var size: Int { bytes.count }

  func record(_ number: Int) -> ArraySlice<UInt8> {
    bytes[starts[number]..<(number + 1 < starts.count ? starts[number + 1] : bytes.count)]
  }
}

/// A stored state from which the differences of others are made.
package struct BaseState: Sendable {
  package let state: PackedState
  /// The numbers of the records, by checksum.
  private let recordNumbers: [UInt64: Int]

  package init(_ state: PackedState) {
    self.state = state
    recordNumbers = Dictionary(
      state.starts.indices.map { (checksum(state.record($0)), $0) }, uniquingKeysWith: { a, _ in a }
    )
  }

  /// Returns the number of an identical record, or nil. Tries the expected number first.
  fileprivate func recordNumber(of record: ArraySlice<UInt8>, expected: Int) -> Int? {
    if expected < state.starts.count, state.record(expected) == record { return expected }
    guard let place = recordNumbers[checksum(record)], state.record(place) == record else {
      return nil
    }
    return place
  }
}

/// The bytes that a log keeps of a state. They begin with a number for the format. They end with
/// the sum of that number and a checksum of the content, so that every flipped bit is detected:
///
///     0  the packed state                                             sum (8)
///     1  the index of the base, a state stored as 0 or 1; then in     sum (8)
///        turn: a number of bytes and the bytes, an offset in the
///        packed base and the number of bytes to copy from there
///     2  the packed state and the commands                            sum (8)
package enum StoredState {
  private enum Kind {
    static let whole: UInt64 = 0
    static let difference: UInt64 = 1
    static let newest: UInt64 = 2
  }

  package static func whole(_ state: PackedState) -> [UInt8] {
    withChecksum(Kind.whole, state.bytes)
  }

  /// Returns the state with its commands, as a node needs it to continue.
  package static func newest(_ state: PackedState, commands: [UInt8]) -> [UInt8] {
    withChecksum(Kind.newest, state.bytes, commands)
  }

  private static func withChecksum(_ kind: UInt64, _ parts: [UInt8]...) -> [UInt8] {
    var bytes = [UInt8(kind)]
    bytes.reserveCapacity(parts.reduce(9) { $0 + $1.count })
    for part in parts { bytes += part }
    var sum = PackedWriter()
    sum.putFixed(kind &+ checksum(bytes.dropFirst()))
    bytes += sum.finish()
    return bytes
  }

  package static func difference(of state: PackedState, from base: BaseState) -> [UInt8] {
    var out = PackedWriter()
    out.put(Kind.difference)
    out.put(base.state.index)
    // The inserted bytes and the copied range after them that are not written yet.
    var inserted = 0..<0
    var copied = 0..<0
    func put() {
      out.put(inserted.count)
      out.put(raw: state.bytes[inserted])
      out.put(copied.lowerBound)
      out.put(copied.count)
    }
    var expected = 0
    for number in state.starts.indices {
      let record = state.record(number)
      if let place = base.recordNumber(of: record, expected: expected) {
        let found = base.state.record(place)
        if copied.upperBound == found.startIndex, !copied.isEmpty {
          copied = copied.lowerBound..<found.endIndex
        } else {
          if !copied.isEmpty {
            put()
            inserted = record.startIndex..<record.startIndex
          }
          copied = found.indices
        }
        expected = place + 1
      } else {
        if copied.isEmpty, inserted.upperBound == record.startIndex {
          inserted = inserted.lowerBound..<record.endIndex
        } else {
          put()
          inserted = record.indices
          copied = 0..<0
        }
        expected += 1
      }
    }
    put()
    out.putFixed(Kind.difference &+ checksum(state.bytes[...]))
    return out.finish()
  }

  /// Returns the index of the base that is needed to read the state; nil if none is.
  package static func base(of stored: [UInt8]) throws(MalformedData) -> UInt64? {
    var input = PackedReader(stored, 0..<stored.count, "Checkpoint")
    return try input.number() == Kind.difference ? try input.number() : nil
  }

  /// Reads the state.
  /// - Parameters:
  ///   - bases: the bytes stored at the index that `base(of:)` returns. If those are a difference
  ///     too, they are followed by the bytes stored at their base's index, and so on.
  ///   - commands: whether to remember the commands, which must have been stored with the state.
  /// - Throws: `MalformedData` if a single bit is not as it was written.
  package static func read(
    _ stored: [UInt8], bases: [[UInt8]] = [], commands: Bool = false
  ) throws(MalformedData) -> Cluster {
    let opened = try verified(stored, bases)
    guard !commands || opened.kind == Kind.newest else {
      throw .invalid("Checkpoint", why: "has no commands")
    }
    var input = PackedReader(opened.bytes, opened.place, "Checkpoint")
    return try input.cluster(commands: commands, allowsCommands: opened.kind == Kind.newest)
  }

  /// Returns whether the stored bytes are that state. This is much faster than `read`.
  /// - Throws: `MalformedData` if the bytes are damaged.
  package static func matches(
    _ state: PackedState, _ stored: [UInt8], bases: [[UInt8]]
  ) throws(MalformedData) -> Bool {
    let opened = try verified(stored, bases)
    // No packed state is a prefix of another, so only commands can follow.
    let place = opened.place.prefix(state.size)
    guard place.count == state.size, opened.kind == Kind.newest || place == opened.place else {
      return false
    }
    return state.bytes.span.isEqual(to: opened.bytes.span.extracting(place))
  }

  /// The content of stored bytes: the range `place` of `bytes`.
  private struct StoredContent {
    var kind: UInt64
    var bytes: [UInt8]
    var place: Range<Int>
    var sum: UInt64
  }

  /// Returns the content after verifying its checksum.
  private static func verified(
    _ stored: [UInt8], _ bases: [[UInt8]]
  ) throws(MalformedData) -> StoredContent {
    let opened = try open(stored, bases[...])
    guard opened.kind &+ checksum(opened.bytes[opened.place]) == opened.sum else {
      throw .invalid("Checkpoint", why: "has a wrong checksum")
    }
    return opened
  }

  private static func open(
    _ stored: [UInt8], _ bases: ArraySlice<[UInt8]>
  ) throws(MalformedData) -> StoredContent {
    let end = stored.count - 8
    guard end > 0 else { throw .invalid("Checkpoint", why: "is cut short") }
    var tail = PackedReader(stored, end..<stored.count, "Checkpoint")
    var input = PackedReader(stored, 0..<end, "Checkpoint")
    let kind = try input.number()
    let sum = try tail.fixed()
    switch kind {
    case Kind.whole, Kind.newest:
      return StoredContent(kind: kind, bytes: stored, place: input.rest, sum: sum)
    case Kind.difference:
      _ = try input.number()
      guard let base = bases.first else {
        throw .invalid("Checkpoint", why: "is a difference from a missing state")
      }
      let opened = try open(base, bases.dropFirst())
      guard opened.kind != Kind.newest else {
        throw .invalid("Checkpoint", why: "is a difference from a state that is not kept")
      }
      let bytes = try input.applyDifference(to: opened.bytes[opened.place])
      return StoredContent(kind: kind, bytes: bytes, place: bytes.indices, sum: sum)
    default: throw .invalid("Checkpoint", why: "is of another version")
    }
  }
}

extension PackedReader {
  /// Reads a difference and applies it to `base`.
  fileprivate mutating func applyDifference(to base: ArraySlice<UInt8>) throws(MalformedData)
    -> [UInt8]
  {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(base.count + rest.count)
    while !isAtEnd {
      bytes += try raw(try count())
      let from = try number()
      let count = try number()
      guard from <= UInt64(base.count), count <= UInt64(base.count) - from, count > 0 || from == 0
      else { throw invalid("copies bytes that its base does not have") }
      let start = base.startIndex + Int(from)
      bytes += base[start..<start + Int(count)]
    }
    return bytes
  }
}

/// Returns an FNV-1a checksum over words of 8 bytes, in four parallel sums, and over the remaining
/// bytes. It detects damage, not forgery.
private func checksum(_ bytes: ArraySlice<UInt8>) -> UInt64 {
  let span = bytes.span
  func add(_ value: UInt64, to sum: inout UInt64) {
    sum = (sum ^ value) &* 0x0000_0100_0000_01b3
    sum ^= sum >> 29
  }
  var sums: [4 of UInt64] = [0xcbf2_9ce4_8422_2325, 1, 2, 3]
  var offset = 0
  while offset + 32 <= span.count {
    for lane in 0..<4 { add(span.word(at: offset + 8 * lane), to: &sums[lane]) }
    offset += 32
  }
  var sum = sums[0]
  for lane in 1..<4 { add(sums[lane], to: &sum) }
  while offset < span.count {
    add(UInt64(span[offset]), to: &sum)
    offset += 1
  }
  return sum
}
