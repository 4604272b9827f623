// Numbers and texts in sequence, without tags: a fast format for data that only this program reads.
// All reads are bounded by the available bytes; nothing here traps.

import Basics
import Membership

/// Writes values in sequence.
struct PackedWriter {
  /// The written bytes, and spare room: appending single bytes takes several times as long.
  private var buffer: [UInt8]
  private var count = 0
  /// The offsets where records begin.
  private(set) var starts: [Int] = []

  /// - Parameter capacity: how many bytes are expected.
  init(capacity: Int = 0) { buffer = Array(repeating: 0, count: capacity) }

  /// Returns the written bytes, and empties the writer.
  mutating func finish() -> [UInt8] {
    buffer.removeLast(buffer.count - count)
    count = 0
    return exchange(&buffer, with: [])
  }

  /// Begins a new record: states are compared record by record.
  mutating func beginRecord() { starts.append(count) }

  private mutating func reserve(_ more: Int) {
    guard buffer.count - count < more else { return }
    buffer.append(contentsOf: repeatElement(0, count: max(buffer.count, more, 256)))
  }

  /// Writes seven bits per byte, the lowest first.
  mutating func put(_ value: UInt64) {
    reserve(10)
    var rest = value
    var end = count
    var span = buffer.mutableSpan
    while rest >= 0x80 {
      span[end] = UInt8(truncatingIfNeeded: rest) | 0x80
      end += 1
      rest >>= 7
    }
    span[end] = UInt8(truncatingIfNeeded: rest)
    count = end + 1
  }

  mutating func put(_ value: Int) { put(UInt64(value)) }

  mutating func put(_ value: Bool) { put(value ? 1 : 0 as UInt64) }

  /// Writes 8 bytes, for random and negative numbers.
  mutating func putFixed(_ value: UInt64) {
    reserve(8)
    let start = count
    var span = buffer.mutableSpan
    var bytes = span.mutableBytes
    bytes.storeBytes(of: value.littleEndian, toByteOffset: start, as: UInt64.self)
    count = start + 8
  }

  mutating func put(_ time: Timestamp) { putFixed(UInt64(bitPattern: time.milliseconds)) }

  mutating func put(_ text: String) {
    let utf8 = text.utf8.span
    put(utf8.count)
    reserve(utf8.count)
    let start = count
    var span = buffer.mutableSpan
    for place in utf8.indices { span[start + place] = utf8[place] }
    count = start + utf8.count
  }

  mutating func put(raw more: ArraySlice<UInt8>) {
    reserve(more.count)
    buffer.replaceSubrange(count..<count + more.count, with: more)
    count += more.count
  }

  mutating func put(_ digest: Digest) {
    for word in digest.words.indices { putFixed(digest.words[word].byteSwapped) }
  }

  mutating func put<Value>(_ value: Value?, _ body: (inout PackedWriter, Value) -> Void) {
    put(value != nil)
    if let value { body(&self, value) }
  }

  mutating func put<Value>(
    _ values: some Collection<Value>, _ body: (inout PackedWriter, Value) -> Void
  ) {
    put(values.count)
    for value in values { body(&self, value) }
  }

  /// Writes a record that begins with its length.
  mutating func putRecord(_ body: (inout PackedWriter) -> Void) {
    beginRecord()
    putWithLength(body)
  }

  /// Writes the number of values, and each as a record.
  mutating func putRecords<Value>(
    _ values: [Value], _ body: (inout PackedWriter, Value) -> Void
  ) {
    put(values.count)
    for value in values { putRecord { body(&$0, value) } }
  }

  /// Writes the length of what `body` writes, and then that.
  private mutating func putWithLength(_ body: (inout PackedWriter) -> Void) {
    let start = count
    // Most lengths fit into one byte.
    put(0 as UInt64)
    body(&self)
    let length = count - start - 1
    if length < 0x80 {
      buffer[start] = UInt8(length)
    } else {
      // A slice would share the buffer, and the next write would copy all of it.
      let written = Array(buffer[start + 1..<count])
      count = start
      put(length)
      put(raw: written[...])
    }
  }
}

extension Span<UInt8> {
  /// Returns the 8 bytes at `offset` as a big-endian number. Traps out of bounds.
  func word(at offset: Int) -> UInt64 {
    precondition(offset >= 0 && offset <= count - 8)
    var word = UInt64(self[offset])
    for place in offset + 1..<offset + 8 { word = word << 8 | UInt64(self[place]) }
    return word
  }

  /// Compares 8 bytes at a time.
  func isEqual(to other: Span<UInt8>) -> Bool {
    guard count == other.count else { return false }
    var offset = 0
    while offset + 8 <= count {
      guard word(at: offset) == other.word(at: offset) else { return false }
      offset += 8
    }
    while offset < count {
      guard self[offset] == other[offset] else { return false }
      offset += 1
    }
    return true
  }
}

extension String {
  /// Creates a string, or returns nil if the bytes are not UTF-8.
  init?(utf8: Span<UInt8>) {
    guard let valid = try? UTF8Span(validating: utf8) else { return nil }
    self.init(copying: valid)
  }
}

/// Reads what a `PackedWriter` wrote. Throws `MalformedData` for anything else.
struct PackedReader {
  private let bytes: [UInt8]
  private var offset: Int
  private let end: Int
  private let field: String

  /// Creates a reader for a range of the bytes.
  init(_ bytes: [UInt8], _ range: Range<Int>, _ field: String) {
    self.bytes = bytes
    offset = range.lowerBound
    end = range.upperBound
    self.field = field
  }

  var isAtEnd: Bool { offset == end }

  func invalid(_ why: String) -> MalformedData { .invalid(field, why: "\(why) at byte \(offset)") }

  private mutating func byte() throws(MalformedData) -> UInt8 {
    guard offset < end else { throw invalid("is cut short") }
    defer { offset += 1 }
    return bytes[offset]
  }

  @inline(__always)
  mutating func number() throws(MalformedData) -> UInt64 {
    do {
      return try Varint.read(at: &offset, end: end, .exact) { bytes[$0] }
    } catch {
      throw invalid(error == .cutShort ? "is cut short" : "has a number that is too large")
    }
  }

  mutating func flag() throws(MalformedData) -> Bool {
    switch try byte() {
    case 0: return false
    case 1: return true
    default: throw invalid("has a flag that is neither 0 nor 1")
    }
  }

  mutating func fixed() throws(MalformedData) -> UInt64 {
    guard end - offset >= 8 else { throw invalid("is cut short") }
    defer { offset += 8 }
    return bytes.span.word(at: offset).byteSwapped
  }

  mutating func time() throws(MalformedData) -> Timestamp {
    Timestamp(milliseconds: Int64(bitPattern: try fixed()))
  }

  /// Reads the number of elements that follow. Each takes at least one byte.
  mutating func count() throws(MalformedData) -> Int {
    let count = try number()
    guard count <= UInt64(end - offset) else { throw invalid("has a count that exceeds its size") }
    return Int(count)
  }

  /// Reads `count` bytes.
  mutating func raw(_ count: Int) throws(MalformedData) -> ArraySlice<UInt8> {
    guard count <= end - offset else { throw invalid("is cut short") }
    defer { offset += count }
    return bytes[offset..<offset + count]
  }

  /// Returns the ranges of records that `putRecords` wrote, without reading them.
  mutating func records() throws(MalformedData) -> [Range<Int>] {
    let count = try count()
    var places: [Range<Int>] = []
    places.reserveCapacity(count)
    for _ in 0..<count { places.append(try raw(try self.count()).indices) }
    return places
  }

  /// Returns a reader for another range of the same bytes.
  func subreader(_ place: Range<Int>) -> PackedReader { PackedReader(bytes, place, field) }

  /// Returns whether the bytes there begin with these big-endian words of 8 bytes.
  func begins(_ place: Range<Int>, with words: [UInt64]) -> Bool {
    guard place.count >= 8 * words.count else { return false }
    let span = bytes.span
    return words.indices.allSatisfy { span.word(at: place.lowerBound + 8 * $0) == words[$0] }
  }

  /// The range of the bytes that are not read yet.
  var rest: Range<Int> { offset..<end }

  mutating func text() throws(MalformedData) -> String {
    let count = try count()
    defer { offset += count }
    guard let text = String(utf8: bytes.span.extracting(offset..<offset + count)) else {
      throw invalid("has text that is not UTF-8")
    }
    return text
  }

  mutating func digest() throws(MalformedData) -> Digest {
    guard end - offset >= 32 else { throw invalid("is cut short") }
    defer { offset += 32 }
    let span = bytes.span
    return Digest(words: [4 of UInt64] { span.word(at: offset + 8 * $0) })
  }
}
