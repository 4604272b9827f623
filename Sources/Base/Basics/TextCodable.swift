/// A value that is encoded as its description, such as an address or an id.
package protocol TextCodable: Codable, CustomStringConvertible {
  /// Parses a description; nil for any other text.
  init?(_ text: String)
}

extension TextCodable {
  package init(from decoder: any Decoder) throws {
    let text = try decoder.singleValueContainer()
    guard let value = Self(try text.decode(String.self)) else {
      throw DecodingError.dataCorruptedError(in: text, debugDescription: "no \(Self.self)")
    }
    self = value
  }

  package func encode(to encoder: any Encoder) throws { try description.encode(to: encoder) }
}
