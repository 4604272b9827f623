// Reads and writes the wire format of Protocol Buffers without copying values.
//
// Values have up to 1.5 MiB, and each request is read on every control-plane node. Generated code
// would copy each value into an object of its own.

import Basics

/// A message that is not valid.
package struct MalformedMessage: Error, CustomStringConvertible {
  package let description: String
  package init(_ description: String) { self.description = description }
}

/// Reads the fields of a message in order.
package struct ProtobufReader {
  package enum Value {
    case number(UInt64)
    /// A text, bytes or a message. Shares the memory of the whole message.
    case bytes(ArraySlice<UInt8>)
  }

  private let bytes: ArraySlice<UInt8>
  private var position: Int

  package init(_ bytes: ArraySlice<UInt8>) {
    self.bytes = bytes
    position = bytes.startIndex
  }

  /// Returns the next field, or nil at the end.
  package mutating func next() throws(MalformedMessage) -> (number: UInt64, value: Value)? {
    guard position < bytes.endIndex else { return nil }
    let tag = try varint()
    guard tag >> 3 > 0 else { throw MalformedMessage("a field has the number 0") }
    switch tag & 7 {
    case 0: return (tag >> 3, .number(try varint()))
    case 1: return (tag >> 3, .number(try fixed(8)))
    case 2:
      let count = try varint()
      guard count <= UInt64(bytes.endIndex - position) else {
        throw MalformedMessage("field \(tag >> 3) ends after the message")
      }
      defer { position += Int(count) }
      return (tag >> 3, .bytes(bytes[position..<position + Int(count)]))
    case 5: return (tag >> 3, .number(try fixed(4)))
    default: throw MalformedMessage("field \(tag >> 3) has the unknown wire type \(tag & 7)")
    }
  }

  @inline(__always)
  private mutating func varint() throws(MalformedMessage) -> UInt64 {
    do {
      return try Varint.read(at: &position, end: bytes.endIndex, .truncating) { bytes[$0] }
    } catch {
      throw MalformedMessage("a number has no end")
    }
  }

  private mutating func fixed(_ count: Int) throws(MalformedMessage) -> UInt64 {
    guard bytes.endIndex - position >= count else {
      throw MalformedMessage("a number has no end")
    }
    defer { position += count }
    return bytes[position..<position + count].reversed().reduce(0) { $0 << 8 | UInt64($1) }
  }
}

extension ProtobufReader.Value {
  package var number: UInt64 {
    get throws(MalformedMessage) {
      guard case .number(let number) = self else { throw MalformedMessage("a number is expected") }
      return number
    }
  }
  package var signed: Int64 { get throws(MalformedMessage) { Int64(bitPattern: try number) } }
  package var bool: Bool { get throws(MalformedMessage) { try number != 0 } }
  package var bytes: ArraySlice<UInt8> {
    get throws(MalformedMessage) {
      guard case .bytes(let bytes) = self else { throw MalformedMessage("bytes are expected") }
      return bytes
    }
  }
  package var array: [UInt8] { get throws(MalformedMessage) { Array(try bytes) } }
}

/// Writes the fields of a message. Fields with the default value are left out.
package struct ProtobufWriter: Sendable {
  package private(set) var bytes: [UInt8] = []

  package init() {}

  package mutating func reserveCapacity(_ count: Int) { bytes.reserveCapacity(count) }

  private mutating func add(varint value: UInt64) {
    var value = value
    while value >= 0x80 {
      bytes.append(UInt8(truncatingIfNeeded: value) | 0x80)
      value >>= 7
    }
    bytes.append(UInt8(value))
  }

  package mutating func add(_ field: UInt64, _ number: UInt64) {
    guard number != 0 else { return }
    add(varint: field << 3)
    add(varint: number)
  }

  package mutating func add(_ field: UInt64, _ number: Int64) {
    add(field, UInt64(bitPattern: number))
  }

  package mutating func add(_ field: UInt64, _ bool: Bool) { add(field, bool ? 1 as UInt64 : 0) }

  package mutating func add(_ field: UInt64, _ value: Span<UInt8>) {
    guard !value.isEmpty else { return }
    add(varint: field << 3 | 2)
    add(varint: UInt64(value.count))
    bytes.append(value)
  }

  package mutating func add(_ field: UInt64, _ text: String) { add(field, Array(text.utf8).span) }

  /// Adds a message that is encoded already, even if it is empty.
  package mutating func addMessage(_ field: UInt64, encoded message: ArraySlice<UInt8>) {
    add(varint: field << 3 | 2)
    add(varint: UInt64(message.count))
    bytes.append(contentsOf: message)
  }

  /// Adds a message, even if it is empty. Its length takes five bytes, so that it can be set
  /// afterwards without moving the message.
  package mutating func addMessage<E: Error>(
    _ field: UInt64, _ write: (inout ProtobufWriter) throws(E) -> Void
  ) throws(E) {
    add(varint: field << 3 | 2)
    let start = bytes.count
    for _ in 0..<5 { bytes.append(0) }
    try write(&self)
    let length = bytes.count - start - 5
    for place in 0..<5 {
      bytes[start + place] = UInt8(length >> (7 * place) & 0x7f) | (place < 4 ? 0x80 : 0)
    }
  }

  /// The number of bytes that a number takes.
  private static func size(of number: UInt64) -> Int {
    (70 - (number | 1).leadingZeroBitCount) / 7
  }

  /// The number of bytes that a field below 16 takes for so many bytes of content.
  static func size(ofField count: Int) -> Int { 1 + size(of: UInt64(count)) + count }

  /// The number of bytes of etcd's `KeyValue`.
  static func size(of record: RecordOutline) -> Int {
    func number(_ number: UInt64) -> Int { number == 0 ? 0 : 1 + size(of: number) }
    func bytes(_ count: Int) -> Int { count == 0 ? 0 : size(ofField: count) }
    let fields = record.fields
    return bytes(record.keySize) + number(fields.created) + number(fields.id.revision)
      + number(fields.version) + bytes(record.valueSize) + number(UInt64(bitPattern: fields.lease))
  }

  /// Adds a record as etcd's `KeyValue`.
  package mutating func addRecord(
    _ field: UInt64, _ fields: RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>
  ) {
    let size = Self.size(of: RecordOutline(fields, key.count, value.count))
    let needed = bytes.count + size + 16
    if needed > bytes.capacity { bytes.reserveCapacity(max(needed, 2 * bytes.count)) }
    add(varint: field << 3 | 2)
    add(varint: UInt64(size))
    add(1, key)
    add(2, fields.created)
    add(3, fields.id.revision)
    add(4, fields.version)
    add(5, value)
    add(6, fields.lease)
  }

  package mutating func addRecord(_ field: UInt64, _ record: Record) {
    addRecord(field, record.fields, record.key.span, record.value.span)
  }
}
