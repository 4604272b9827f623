import Basics
import Platform
package import Raft

/// The encoding of entries in the table `entries`. The key is the entry's index (8 bytes,
/// big-endian).
///
/// Chain hashes do not depend on the layout. `whole` is the layout of exported files and of the
/// first logs:
///
///     32  chain hash    8  term    1  kind    4  size of the change    change    payload
///
/// `short` saves space. It stores four bytes of most hashes, which is enough to find a changed
/// entry. Every 32nd index has the whole hash, from which the others are computed:
///
///     4 or 32  chain hash    1  kind, with 0x80 if there is a change    1…10  term
///     [1…5  size of the change    change]    payload
///
/// There the term and the size are unsigned LEB128 numbers. A change has its transition (1), then
/// for each step a tag (1: add voter, 2: add learner, 3: remove, 4: update) and a node id (8). All
/// other numbers are big-endian. In each layout, an entry has exactly one encoding.
package enum EntryLayout: Int, CaseIterable, Sendable {
  case whole = 1
  case short = 2

  /// The distance between two whole hashes in the `short` layout.
  package static let wholeHashInterval: Index = 32

  /// The fields before the change and the payload.
  struct EntryHeader {
    var term: Term
    var kind: UInt8
    /// The size of the change in bytes; 0 if there is none.
    var changeSize: Int
    /// The offset of the change, which the payload follows.
    var rest: Int
  }

  /// The error for a stored value that is not what was written.
  package struct CorruptEntry: Error {
    package let text: String
  }

  /// Returns the last index at or before `index` that has a whole hash.
  func wholeHashIndex(atOrBefore index: Index) -> Index {
    self == .whole ? index : index / Self.wholeHashInterval * Self.wholeHashInterval
  }

  private func hashSize(at index: Index) -> Int {
    wholeHashIndex(atOrBefore: index) == index ? ChainHash.size : 4
  }

  // MARK: Writing

  /// Returns the value to store for an entry, and the entry's hash.
  package func encode(
    _ entry: Entry, after previous: ChainHash
  ) -> (value: [UInt8], hash: ChainHash) {
    let change = entry.change.map(Self.bytes(of:)) ?? []
    let head = EntryHeader(
      term: entry.term, kind: entry.kind.rawValue, changeSize: change.count, rest: 0)
    let hash = previous.extended(index: entry.index, head, (change + entry.payload).span)
    var value: [UInt8] = []
    value.reserveCapacity(64 + change.count + entry.payload.count)
    value.append(contentsOf: hash.bytes.prefix(hashSize(at: entry.index)))
    switch self {
    case .whole:
      value.append(bigEndian: entry.term)
      value.append(entry.kind.rawValue)
      value.append(bigEndian: UInt32(change.count))
    case .short:
      value.append(entry.kind.rawValue | (change.isEmpty ? 0 : 0x80))
      value.append(varint: entry.term)
      if !change.isEmpty { value.append(varint: UInt64(change.count)) }
    }
    value.append(contentsOf: change)
    value.append(contentsOf: entry.payload)
    return (value, hash)
  }

  static func bytes(of change: ConfigurationChange) -> [UInt8] {
    var bytes = [change.transition.rawValue]
    for step in change.steps {
      let (tag, node) = code(of: step)
      bytes.append(tag)
      bytes.append(bigEndian: node)
    }
    return bytes
  }

  // MARK: Reading

  /// Returns the header of a value; nil if the value is not an encoded entry.
  private func header(of value: Span<UInt8>, at index: Index) -> EntryHeader? {
    var offset = hashSize(at: index)
    switch self {
    case .whole:
      guard value.count >= offset + 13, let term = value.bigEndian64(at: offset) else {
        return nil
      }
      var size = 0
      for place in offset + 9..<offset + 13 { size = size << 8 | Int(value[place]) }
      guard size <= value.count - offset - 13 else { return nil }
      return EntryHeader(term: term, kind: value[offset + 8], changeSize: size, rest: offset + 13)
    case .short:
      guard offset < value.count else { return nil }
      let kind = value[offset]
      offset += 1
      guard let term = value.varint(at: &offset) else { return nil }
      guard kind & 0x80 != 0 else {
        return EntryHeader(term: term, kind: kind, changeSize: 0, rest: offset)
      }
      guard let size = value.varint(at: &offset), size > 0,
        size <= UInt64(value.count - offset)
      else { return nil }
      return EntryHeader(term: term, kind: kind & 0x7f, changeSize: Int(size), rest: offset)
    }
  }

  /// Decodes the value at an index and verifies it against the hash of the entry before.
  package func decode(
    _ value: Span<UInt8>, at index: Index, after previous: ChainHash
  ) throws(CorruptEntry) -> (entry: Entry, hash: ChainHash) {
    let (head, hash) = try verify(value, at: index, after: previous)
    let payload = head.rest + head.changeSize
    var change: ConfigurationChange?
    if head.changeSize > 0 { change = Self.change(value, head.rest..<payload) }
    guard let kind = Entry.Kind(rawValue: head.kind), (change == nil) == (head.changeSize == 0)
    else { throw CorruptEntry(text: "the entry cannot be decoded") }
    let entry = Entry(
      index: index, term: head.term, kind: kind, change: change,
      payload: value.bytes(from: payload))
    return (entry, hash)
  }

  /// Returns the hash of a value that stores its correct, whole hash; otherwise nil, which is
  /// cheaper than an error for callers that try many values.
  package func validHash(
    of value: Span<UInt8>, at index: Index, after previous: ChainHash
  ) -> ChainHash? {
    guard let head = header(of: value, at: index), let stored = wholeHash(in: value, at: index)
    else { return nil }
    let hash = previous.extended(index: index, head, value.extracting(head.rest..<value.count))
    return hash == stored ? hash : nil
  }

  /// Checks the hash that a value stores, and returns the value's header and whole hash.
  func verify(
    _ value: Span<UInt8>, at index: Index, after previous: ChainHash
  ) throws(CorruptEntry) -> (head: EntryHeader, hash: ChainHash) {
    guard let head = header(of: value, at: index) else {
      throw CorruptEntry(text: "the entry is cut short, or its header is invalid")
    }
    let hash = previous.extended(index: index, head, value.extracting(head.rest..<value.count))
    if let stored = wholeHash(in: value, at: index) {
      guard stored == hash else {
        throw CorruptEntry(text: "the chain hash is \(stored), it should be \(hash)")
      }
    } else {
      guard let stored = value.bigEndian32(at: 0), stored == hash.firstFourBytes else {
        throw CorruptEntry(text: "the stored part of the chain hash does not match \(hash)")
      }
    }
    return (head, hash)
  }

  /// Returns the whole hash that a value stores; nil if it stores only a part or is too short.
  func wholeHash(in value: Span<UInt8>, at index: Index) -> ChainHash? {
    hashSize(at: index) == ChainHash.size ? ChainHash(prefixOf: value) : nil
  }

  func term(in value: Span<UInt8>, at index: Index) -> Term? { header(of: value, at: index)?.term }

  /// Returns whether a value is long enough for an entry. Reads its first and last byte, so that
  /// their pages are touched.
  func isPlausible(_ value: Span<UInt8>, at index: Index) -> Bool {
    value.count >= hashSize(at: index) + 2 && value[0] | value[value.count - 1] <= .max
  }

  private static func change(
    _ value: Span<UInt8>, _ range: Range<Int>
  ) -> ConfigurationChange? {
    guard let transition = ConfigurationChange.Transition(rawValue: value[range.lowerBound]),
      (range.count - 1).isMultiple(of: 9)
    else { return nil }
    var change = ConfigurationChange(transition: transition)
    for offset in stride(from: range.lowerBound + 1, to: range.upperBound, by: 9) {
      guard let node = value.bigEndian64(at: offset + 1),
        let step = step(tag: value[offset], node)
      else { return nil }
      change.steps.append(step)
    }
    return change
  }

  private static func code(of step: ConfigurationChange.Step) -> (UInt8, PeerID) {
    switch step {
    case .addVoter(let node): (1, node)
    case .addLearner(let node): (2, node)
    case .remove(let node): (3, node)
    case .update(let node): (4, node)
    }
  }

  private static func step(tag: UInt8, _ node: PeerID) -> ConfigurationChange.Step? {
    switch tag {
    case 1: .addVoter(node)
    case 2: .addLearner(node)
    case 3: .remove(node)
    case 4: .update(node)
    default: nil
    }
  }
}

extension Span where Element == UInt8 {
  fileprivate func bigEndian32(at offset: Int) -> UInt32? {
    guard count >= offset + 4 else { return nil }
    var value: UInt32 = 0
    for place in offset..<offset + 4 { value = value << 8 | UInt32(self[place]) }
    return value
  }

  /// Reads the LEB128 number at `offset` and moves `offset` past it; nil if the number is cut
  /// short, too large or longer than necessary.
  fileprivate func varint(at offset: inout Int) -> UInt64? {
    try? Varint.read(at: &offset, end: count, .canonical) { self[$0] }
  }
}

extension [UInt8] {
  mutating func append(bigEndian value: UInt32) {
    for shift in stride(from: 24, through: 0, by: -8) {
      append(UInt8(truncatingIfNeeded: value >> UInt32(shift)))
    }
  }

  fileprivate mutating func append(varint value: UInt64) {
    var rest = value
    while rest >= 0x80 {
      append(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    append(UInt8(rest))
  }

  init(bigEndian value: UInt64) {
    self = []
    append(bigEndian: value)
  }
}
