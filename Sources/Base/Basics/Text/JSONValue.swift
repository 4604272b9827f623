/// Any JSON document: an object of Kubernetes, or the result of a command.
package enum JSONValue: Sendable {
  case null
  case bool(Bool)
  case number(Int)
  case fraction(Double)
  case string(String)
  case array([JSONValue])
  /// The fields print in this order, which does not count for equality.
  case object([(String, JSONValue)])

  /// Creates an object whose fields are sorted by name.
  package init(fields: [String: JSONValue]) {
    self = .object(fields.sorted { $0.key < $1.key }.map { ($0.key, $0.value) })
  }

  /// The fields of an object; none for any other value.
  package var fields: [String: JSONValue] { Dictionary(orderedFields) { _, last in last } }

  private var orderedFields: [(String, JSONValue)] {
    if case .object(let fields) = self { fields } else { [] }
  }

  /// A field of an object. A missing one is `null`.
  package subscript(key: String) -> JSONValue {
    get { orderedFields.last { $0.0 == key }?.1 ?? .null }
    set { self = .object(orderedFields.filter { $0.0 != key } + [(key, newValue)]) }
  }

  /// The elements of an array; none for any other value.
  package var elements: [JSONValue] { if case .array(let elements) = self { elements } else { [] } }

  /// The text of a string; empty for any other value.
  package var text: String { if case .string(let text) = self { text } else { "" } }

  /// A hash that is the same on every node and in every run.
  package var fingerprint: String {
    let hash = canonical.utf8.reduce(0xcbf2_9ce4_8422_2325 as UInt64) {
      ($0 ^ UInt64($1)) &* 0x100_0000_01b3
    }
    return String(hash, radix: 16)
  }

  private var canonical: String {
    switch self {
    case .null: "null"
    case .bool(let bool): "\(bool)"
    case .number(let number): "\(number)"
    case .fraction(let number): "\(number)"
    case .string(let text): "'\(text)'"
    case .array(let elements): "[\(elements.map(\.canonical).joined(separator: ","))]"
    case .object: "{\(fields.map { "\($0):\($1.canonical)" }.sorted().joined())}"
    }
  }

  /// Applies a merge patch.
  package func merged(with patch: JSONValue) -> JSONValue {
    guard case .object(let changes) = patch else { return patch }
    var result = fields
    for (key, value) in changes {
      result[key] = value == .null ? nil : self[key].merged(with: value)
    }
    return JSONValue(fields: result)
  }

  /// Returns the merge patch (RFC 7386) that turns this value into another. It removes an object
  /// field by field and never as a whole, since the server's may have fields that muster ignores.
  package func patch(to new: JSONValue) -> JSONValue {
    guard case .object = self else { return new }
    var patch = JSONValue.object([])
    for key in Set(fields.keys).union(new.fields.keys) where self[key] != new[key] {
      patch[key] = self[key].patch(to: new[key])
    }
    return patch
  }
}

extension JSONValue: Equatable {
  package static func == (a: JSONValue, b: JSONValue) -> Bool {
    switch (a, b) {
    case (.null, .null): true
    case (.bool(let a), .bool(let b)): a == b
    case (.number(let a), .number(let b)): a == b
    case (.fraction(let a), .fraction(let b)): a == b
    case (.string(let a), .string(let b)): a == b
    case (.array(let a), .array(let b)): a == b
    case (.object, .object): a.fields == b.fields
    default: false
    }
  }
}

extension JSONValue: Codable {
  package init(from decoder: any Decoder) throws {
    let value = try decoder.singleValueContainer()
    if value.decodeNil() {
      self = .null
    } else if let string = try? value.decode(String.self) {
      self = .string(string)
    } else if let fields = try? value.decode([String: JSONValue].self) {
      self.init(fields: fields)
    } else if let elements = try? value.decode([JSONValue].self) {
      self = .array(elements)
    } else if let bool = try? value.decode(Bool.self) {
      self = .bool(bool)
    } else if let number = try? value.decode(Int.self) {
      self = .number(number)
    } else {
      self = .fraction(try value.decode(Double.self))
    }
  }

  package func encode(to encoder: any Encoder) throws {
    switch self {
    case .null:
      var value = encoder.singleValueContainer()
      try value.encodeNil()
    case .bool(let bool): try bool.encode(to: encoder)
    case .number(let number): try number.encode(to: encoder)
    case .fraction(let number): try number.encode(to: encoder)
    case .string(let string): try string.encode(to: encoder)
    case .array(let elements): try elements.encode(to: encoder)
    case .object(let fields):
      // A dictionary would lose their order.
      var object = encoder.container(keyedBy: FieldName.self)
      for (name, value) in fields { try object.encode(value, forKey: FieldName(stringValue: name)) }
    }
  }

  private struct FieldName: CodingKey {
    let stringValue: String
    var intValue: Int? { nil }

    init(stringValue: String) { self.stringValue = stringValue }
    init?(intValue: Int) { nil }
  }
}

extension JSONValue: ExpressibleByStringInterpolation, ExpressibleByIntegerLiteral,
  ExpressibleByBooleanLiteral, ExpressibleByArrayLiteral, ExpressibleByDictionaryLiteral
{
  package init(stringLiteral value: String) { self = .string(value) }
  package init(integerLiteral value: Int) { self = .number(value) }
  package init(booleanLiteral value: Bool) { self = .bool(value) }
  package init(arrayLiteral elements: JSONValue...) { self = .array(elements) }

  package init(dictionaryLiteral fields: (String, JSONValue)...) {
    self.init(fields: Dictionary(fields) { _, last in last })
  }
}
