/// A value in a YAML text, with its position, so that messages can name the line of a mistake.
package struct YAMLNode: Sendable {
  package enum Content: Sendable {
    /// - isPlain: written without quotes. Only a plain `null` means no value.
    case text(String, isPlain: Bool)
    case list([YAMLNode])
    case mapping([Field])
  }

  /// A key of a mapping and its value.
  package struct Field: Sendable {
    package var key: String
    package var line: Int
    package var value: YAMLNode
  }

  package var content: Content
  /// Where the value begins, counted from 1.
  package var line: Int
  package var column: Int
  /// The value's place in the document's text, in Unicode scalars.
  package var range: Range<Int>

  /// The text of a scalar, such as a string or number; nil for an empty value, `null` or `~`.
  package var text: String? {
    guard case .text(let text, let isPlain) = content else { return nil }
    return isPlain && ["", "~", "null", "Null", "NULL"].contains(text) ? nil : text
  }

  /// The items of a list.
  package var list: [YAMLNode]? {
    if case .list(let items) = content { items } else { nil }
  }

  /// The fields of a mapping, in their order. Keys are unique.
  package var fields: [Field]? {
    if case .mapping(let fields) = content { fields } else { nil }
  }

  /// Whether the value is empty, `null` or `~`.
  package var isNull: Bool {
    if case .text = content { text == nil } else { false }
  }

  /// The Boolean value of `true`, `yes`, `on` and their opposites, in upper or lower case, with or
  /// without quotes; nil for anything else.
  package var bool: Bool? {
    switch text?.lowercased() {
    case "true", "yes", "on": true
    case "false", "no", "off": false
    default: nil
    }
  }

  /// The value of a key.
  package subscript(key: String) -> YAMLNode? { fields?.first { $0.key == key }?.value }
}

/// A parsed YAML file.
package struct YAMLDocument: Sendable {
  /// The maximum size in bytes. Neither people nor muster write larger files.
  package static let limit = 1 << 20

  /// The text that was parsed, without a byte-order mark and with line feeds as line ends.
  package let text: String
  /// The top-level value; nil if the file has only comments.
  package let root: YAMLNode?

  /// Parses a file.
  /// - Throws: `TextError` with the position of the mistake.
  package init(_ bytes: [UInt8]) throws(TextError) {
    guard bytes.count <= Self.limit else { throw TextError("it is larger than 1 MiB") }
    text = try TextFile.decodeOptions(bytes)
    var composer = YAMLComposer(events: try YAMLEvent.all(in: text))
    root = try composer.document()
  }
}
