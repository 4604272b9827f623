// Kubernetes leaves empty fields out of its JSON. The code that the compiler writes for `Codable`
// in this target calls the methods below, so that such fields need not be optional.

/// A value whose field is missing in JSON if it equals `Self()`.
package protocol OmittedIfEmpty: Codable, Equatable {
  /// Creates the empty value.
  init()
}

extension Array: OmittedIfEmpty where Element: Codable & Equatable {}
extension Dictionary: OmittedIfEmpty where Key == String, Value: Codable & Equatable {}

extension KeyedDecodingContainer {
  func decode<Value: OmittedIfEmpty>(_ type: Value.Type, forKey key: Key) throws -> Value {
    try decodeIfPresent(type, forKey: key) ?? Value()
  }

  func decode(_ type: String.Type, forKey key: Key) throws -> String {
    try decodeIfPresent(type, forKey: key) ?? ""
  }

  func decode(_ type: Bool.Type, forKey key: Key) throws -> Bool {
    try decodeIfPresent(type, forKey: key) ?? false
  }
}

extension KeyedEncodingContainer {
  mutating func encode<Value: OmittedIfEmpty>(_ value: Value, forKey key: Key) throws {
    try encodeIfPresent(value == Value() ? nil : value, forKey: key)
  }

  mutating func encode(_ value: String, forKey key: Key) throws {
    try encodeIfPresent(value.isEmpty ? nil : value, forKey: key)
  }

  mutating func encode(_ value: Bool, forKey key: Key) throws {
    try encodeIfPresent(value ? true : nil, forKey: key)
  }
}

/// A field of which only its presence matters.
package struct OpaqueField: Codable, Equatable, Sendable {}
