/// Writes a message in Protobuf's wire format.
struct Protobuf {
  private(set) var bytes: [UInt8] = []

  private mutating func varint(_ value: UInt64) {
    var rest = value
    while rest >= 0x80 {
      bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
      rest >>= 7
    }
    bytes.append(UInt8(rest))
  }

  mutating func field(_ number: UInt64, varint value: UInt64) {
    varint(number << 3)
    varint(value)
  }

  mutating func field(_ number: UInt64, bytes value: [UInt8]) {
    varint(number << 3 | 2)
    varint(UInt64(value.count))
    bytes += value
  }

  mutating func field(_ number: UInt64, message: (inout Protobuf) -> Void) {
    var inner = Protobuf()
    message(&inner)
    field(number, bytes: inner.bytes)
  }

  /// The bytes of the first length-delimited field of that number; nil if there is none.
  static func value(of number: UInt64, in message: ArraySlice<UInt8>) -> ArraySlice<UInt8>? {
    ProtobufFields(message).first { $0.number == number && $0.bytes != nil }?.bytes
  }
}

/// Reads the fields of a message in their order, up to the first malformed one.
struct ProtobufFields: Sequence, IteratorProtocol {
  private var rest: ArraySlice<UInt8>

  init(_ message: ArraySlice<UInt8>) { rest = message }

  private mutating func varint() -> UInt64? {
    var value: UInt64 = 0
    var shift: UInt64 = 0
    while let byte = rest.popFirst(), shift < 64 {
      value |= UInt64(byte & 0x7f) << shift
      if byte < 0x80 { return value }
      shift += 7
    }
    return nil
  }

  /// Returns the next field: `bytes` if it is length-delimited, else its value as a number.
  mutating func next() -> (number: UInt64, value: UInt64, bytes: ArraySlice<UInt8>?)? {
    guard let tag = varint() else { return nil }
    switch tag & 7 {
    case 0:
      guard let value = varint() else { return nil }
      return (tag >> 3, value, nil)
    case 1:
      rest = rest.dropFirst(8)
      return (tag >> 3, 0, nil)
    case 2:
      guard let count = varint(), count <= rest.count else { return nil }
      defer { rest = rest.dropFirst(Int(count)) }
      return (tag >> 3, 0, rest.prefix(Int(count)))
    default: return nil
    }
  }
}
