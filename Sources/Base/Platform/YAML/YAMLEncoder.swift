/// Encodes values as YAML in block style, with the keys in the order in which they are encoded.
/// Those of a dictionary are sorted.
package struct YAMLEncoder {
  package init() {}

  /// Returns the text of a value.
  /// - Parameter omitted: the keys of the outermost mapping that are left out.
  package func encode(_ value: some Encodable, omitting omitted: Set<String> = []) throws -> String
  {
    let root = EncodedValue()
    try root.encode(value)
    root.items.removeAll { omitted.contains($0.key) }
    return try YAMLWriter.text(of: root)
  }
}

/// One encoded value, which the encoder's containers fill.
final class EncodedValue {
  enum Kind {
    /// A Boolean, a number or null.
    case plain(String)
    case text(String)
    case list
    case mapping
  }

  var kind = Kind.plain("null")
  /// The fields of a mapping, or the items of a list, whose keys are empty.
  var items: [(key: String, value: EncodedValue)] = []

  func append(_ key: String = "") -> EncodedValue {
    let value = EncodedValue()
    items.append((key, value))
    return value
  }
}

extension EncodedValue: Encoder, SingleValueEncodingContainer {
  var codingPath: [any CodingKey] { [] }
  var userInfo: [CodingUserInfoKey: Any] { [:] }

  func container<Key>(keyedBy type: Key.Type) -> KeyedEncodingContainer<Key> {
    kind = .mapping
    return KeyedEncodingContainer(EncodedMapping(place: self))
  }

  func unkeyedContainer() -> any UnkeyedEncodingContainer {
    kind = .list
    return EncodedList(place: self)
  }

  func singleValueContainer() -> any SingleValueEncodingContainer { self }

  func encodeNil() { kind = .plain("null") }

  func encode<T: Encodable>(_ value: T) throws {
    switch value {
    case let text as String: kind = .text(text)
    case is Bool, is any BinaryInteger, is any FloatingPoint: kind = .plain("\(value)")
    case is [String: any Encodable]:
      try value.encode(to: self)
      items.sort { $0.key < $1.key }
    default: try value.encode(to: self)
    }
  }
}

private struct EncodedMapping<Key: CodingKey>: KeyedEncodingContainerProtocol {
  let place: EncodedValue
  var codingPath: [any CodingKey] { [] }

  func encodeNil(forKey key: Key) { place.append(key.stringValue).encodeNil() }
  func encode<T: Encodable>(_ value: T, forKey key: Key) throws {
    try place.append(key.stringValue).encode(value)
  }
  func nestedContainer<Nested>(
    keyedBy type: Nested.Type, forKey key: Key
  ) -> KeyedEncodingContainer<Nested> { place.append(key.stringValue).container(keyedBy: type) }
  func nestedUnkeyedContainer(forKey key: Key) -> any UnkeyedEncodingContainer {
    place.append(key.stringValue).unkeyedContainer()
  }
  func superEncoder() -> any Encoder { place }
  func superEncoder(forKey key: Key) -> any Encoder { place.append(key.stringValue) }
}

private struct EncodedList: UnkeyedEncodingContainer {
  let place: EncodedValue
  var codingPath: [any CodingKey] { [] }
  var count: Int { place.items.count }

  func encodeNil() { place.append().encodeNil() }
  func encode<T: Encodable>(_ value: T) throws { try place.append().encode(value) }
  func nestedContainer<Nested>(keyedBy type: Nested.Type) -> KeyedEncodingContainer<Nested> {
    place.append().container(keyedBy: type)
  }
  func nestedUnkeyedContainer() -> any UnkeyedEncodingContainer {
    place.append().unkeyedContainer()
  }
  func superEncoder() -> any Encoder { place.append() }
}
