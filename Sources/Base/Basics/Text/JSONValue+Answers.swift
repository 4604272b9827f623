// Builds the results of commands.

extension JSONValue {
  /// Returns a command's answer, with the version of its schema.
  package static func answer(_ fields: [(String, JSONValue)]) -> JSONValue {
    .object([("schemaVersion", .number(1))] + fields)
  }

  /// Returns a number of any integer type. One that does not fit is clamped.
  package static func number(_ value: some BinaryInteger) -> JSONValue {
    JSONValue(integerLiteral: Int(clamping: value))
  }

  /// Returns a string, or `null` for nil.
  package static func string(_ value: String?) -> JSONValue {
    value.map(JSONValue.init(stringLiteral:)) ?? .null
  }

  /// Returns an array of strings.
  package static func strings(_ values: [String]) -> JSONValue {
    .array(values.map(JSONValue.init(stringLiteral:)))
  }

  /// Returns an array with one object for each item.
  package static func objects<Item>(
    _ items: [Item], _ fields: (Item) -> [(String, JSONValue)]
  ) -> JSONValue {
    .array(items.map { .object(fields($0)) })
  }
}
