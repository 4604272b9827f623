/// Any JSON document.
package enum JSONValue: Equatable, Sendable {
  case null
  case bool(Bool)
  case number(Int)
  case fraction(Double)
  case string(String)
  case array([JSONValue])
  case object([String: JSONValue])

  /// The fields of an object; none for any other value.
  package var fields: [String: JSONValue] {
    if case .object(let fields) = self { fields } else { [:] }
  }

  /// A field of an object. A missing one is `null`.
  package subscript(key: String) -> JSONValue {
    get { fields[key] ?? .null }
    set { self = .object(fields.merging([key: newValue]) { _, new in new }) }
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
    case .object(let fields): "{\(fields.map { "\($0):\($1.canonical)" }.sorted().joined())}"
    }
  }

  /// Applies a merge patch.
  package func merged(with patch: JSONValue) -> JSONValue {
    guard case .object(let changes) = patch else { return patch }
    var result = fields
    for (key, value) in changes {
      result[key] = value == .null ? nil : self[key].merged(with: value)
    }
    return .object(result)
  }

  /// Returns the merge patch (RFC 7386) that turns this value into another. It removes an object
  /// field by field and never as a whole, since the server's may have fields that muster ignores.
  package func patch(to new: JSONValue) -> JSONValue {
    guard case .object = self else { return new }
    var patch = JSONValue.object([:])
    for key in Set(fields.keys).union(new.fields.keys) where self[key] != new[key] {
      patch[key] = self[key].patch(to: new[key])
    }
    return patch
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
      self = .object(fields)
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
    var value = encoder.singleValueContainer()
    switch self {
    case .null: try value.encodeNil()
    case .bool(let bool): try value.encode(bool)
    case .number(let number): try value.encode(number)
    case .fraction(let number): try value.encode(number)
    case .string(let string): try value.encode(string)
    case .array(let elements): try value.encode(elements)
    case .object(let fields): try value.encode(fields)
    }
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
    self = .object(Dictionary(fields) { _, last in last })
  }
}
