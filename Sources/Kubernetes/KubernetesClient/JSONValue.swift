import Platform

/// Any JSON document whose numbers are whole.
package enum JSONValue: Equatable, Sendable {
  case null
  case bool(Bool)
  case number(Int)
  case string(String)
  case array([JSONValue])
  case object([String: JSONValue])

  package init(encoding value: some Encodable) throws {
    self = try JSON.decode(Self.self, JSON.encode(value))
  }

  /// The fields of an object; none for any other value.
  package var fields: [String: JSONValue] {
    if case .object(let fields) = self { fields } else { [:] }
  }

  /// A field of an object. A missing one is `null`.
  package subscript(key: String) -> JSONValue {
    get { fields[key] ?? .null }
    set { self = .object(fields.merging([key: newValue]) { _, new in new }) }
  }

  /// Returns the merge patch (RFC 7386) that turns this value into another. It removes an object
  /// field by field and never as a whole, since the server's may have fields that muster ignores.
  func patch(to new: JSONValue) -> JSONValue {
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
    } else {
      self = .number(try value.decode(Int.self))
    }
  }

  package func encode(to encoder: any Encoder) throws {
    var value = encoder.singleValueContainer()
    switch self {
    case .null: try value.encodeNil()
    case .bool(let bool): try value.encode(bool)
    case .number(let number): try value.encode(number)
    case .string(let string): try value.encode(string)
    case .array(let elements): try value.encode(elements)
    case .object(let fields): try value.encode(fields)
    }
  }
}
