/// The reason why a directive can not be played. It fails the test.
struct TraceError: Error, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}

/// Hands out each argument of a directive once, so that unknown arguments are left over.
struct ArgumentReader {
  private var unread: [Directive.Argument]

  init(_ directive: Directive) { unread = directive.arguments }

  /// Takes the values of `key=(a,b)`; empty if the key is missing.
  mutating func list<Value>(_ key: String, _ parse: (String) -> Value?) throws -> [Value] {
    guard let position = unread.firstIndex(where: { $0.key == key }) else { return [] }
    return try unread.remove(at: position).values.map { try Self.value($0, parse) }
  }

  /// Takes the value of `key=a`.
  mutating func option<Value>(_ key: String, _ parse: (String) -> Value?) throws -> Value? {
    let values = try list(key, parse)
    guard values.count <= 1 else { throw TraceError("\(key) takes one value") }
    return values.first
  }

  mutating func flag(_ key: String) throws -> Bool { try option(key) { Bool($0) } ?? false }

  mutating func number(_ key: String) throws -> UInt64 {
    guard let number = try option(key, { UInt64($0) }) else {
      throw TraceError("\(key) is missing")
    }
    return number
  }

  /// Takes the next positional argument.
  mutating func next<Value>(_ parse: (String) -> Value?) throws -> Value {
    guard let position = unread.firstIndex(where: \.values.isEmpty) else {
      throw TraceError("a positional argument is missing")
    }
    return try Self.value(unread.remove(at: position).key, parse)
  }

  mutating func number() throws -> UInt64 { try next { UInt64($0) } }

  /// Takes all remaining positional arguments.
  mutating func numbers() throws -> [UInt64] {
    try unread.filter(\.values.isEmpty).map { _ in try number() }
  }

  func requireAllRead() throws {
    if let extra = unread.first { throw TraceError("the player does not know \(extra.key)") }
  }

  private static func value<Value>(_ word: String, _ parse: (String) -> Value?) throws -> Value {
    guard let value = parse(word) else { throw TraceError("the player can not read \(word)") }
    return value
  }
}
