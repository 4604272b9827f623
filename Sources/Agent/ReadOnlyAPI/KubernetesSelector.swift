// Label and field selectors, parsed like k8s.io/apimachinery does (labels.Parse,
// fields.ParseSelector).

/// The objects of a kind that a request selects by labels, fields and namespace. A watch applies it
/// to an object before and after each change.
package struct KubernetesSelection: Equatable, Sendable {
  var labels: [LabelRequirement] = []
  package var fields: [FieldRequirement] = []
  /// The namespace; nil for all.
  var namespace: String?

  package func matches(_ object: KubernetesObject) -> Bool {
    guard namespace == nil || namespace == object.namespace else { return false }
    guard fields.allSatisfy({ $0.matches(object.field($0.field) ?? "") }) else { return false }
    if labels.isEmpty { return true }
    let values = Dictionary(object.labels) { first, _ in first }
    return labels.allSatisfy { $0.matches(values[$0.key]) }
  }

  /// Whether the selection contains all objects.
  package var matchesAll: Bool { labels.isEmpty && fields.isEmpty && namespace == nil }
}

/// A condition on a label.
struct LabelRequirement: Equatable, Sendable {
  enum LabelCondition: Equatable, Sendable {
    case exists
    case absent
    case oneOf(Set<String>)
    case noneOf(Set<String>)
    case above(Int64)
    case below(Int64)
  }
  var key: String
  var condition: LabelCondition

  func matches(_ value: String?) -> Bool {
    switch condition {
    case .exists: value != nil
    case .absent: value == nil
    case .oneOf(let values): value.map(values.contains) ?? false
    case .noneOf(let values): value.map { !values.contains($0) } ?? true
    case .above(let bound): value.flatMap { Int64($0) }.map { $0 > bound } ?? false
    case .below(let bound): value.flatMap { Int64($0) }.map { $0 < bound } ?? false
    }
  }

  /// Parses a selector like `a=b,c!=d,e in (f,g),h notin (i),j,!k,l>1`.
  /// - Throws: `KubernetesError` 400 with the position of the error.
  static func parse(_ text: String) throws(KubernetesError) -> [LabelRequirement] {
    var reader = SelectorReader(text)
    var requirements: [LabelRequirement] = []
    guard !reader.isAtEnd else { return [] }
    repeat { requirements.append(try reader.requirement()) } while reader.consume(",")
    guard reader.isAtEnd else { throw reader.parseError("a comma is expected") }
    return requirements
  }
}

/// A condition on a field: `metadata.name=n1` or `metadata.name!=n1`.
package struct FieldRequirement: Equatable, Sendable {
  package var field: String
  var value: String
  var isEqual: Bool

  func matches(_ value: String) -> Bool { (value == self.value) == isEqual }

  /// Parses terms like `spec.nodeName!=n1`, with commas between them. In a value, a backslash
  /// precedes each backslash, comma and equals sign. Clients know the error for an unknown field.
  static func parse(
    _ text: String, for kind: KubernetesKind
  ) throws(KubernetesError) -> [FieldRequirement] {
    let term = /(?s)(?:\\.?|[^\\,])++/.matchingSemantics(.unicodeScalar)
    let grammar = /(?>(?<field>[^=]*?)(?<relation>[!=]?=))(?<value>(?:\\[\\,=]|[^\\,=])*+)/
      .matchingSemantics(.unicodeScalar)
    let escape = /\\(.)/.matchingSemantics(.unicodeScalar)

    return try text.matches(of: term).map { found throws(KubernetesError) in
      guard let parts = String(found.output).wholeMatch(of: grammar) else {
        throw .badRequest(
          "the field selector \"\(text)\" is not valid: \"\(found.output)\" must have the form "
            + "field=value or field!=value")
      }
      guard KubernetesObject.hasField(String(parts.field), kind) else {
        throw .badRequest("field label not supported: \(parts.field)")
      }
      return FieldRequirement(
        field: String(parts.field), value: String(parts.value).replacing(escape) { $0.1 },
        isEqual: parts.relation != "!=")
    }
  }
}

/// A parser for label selectors.
private struct SelectorReader {
  private let text: String
  private let bytes: [UInt8]
  private var position = 0

  init(_ text: String) {
    self.text = text
    bytes = Array(text.utf8)
    skipSpaces()
  }

  var isAtEnd: Bool { position == bytes.count }

  private mutating func skipSpaces() {
    while position < bytes.count, bytes[position] == 32 || bytes[position] == 9 { position += 1 }
  }

  /// Skips the word and returns true, if it comes next.
  mutating func consume(_ word: String) -> Bool {
    let expected = Array(word.utf8)
    guard bytes[position...].starts(with: expected) else { return false }
    position += expected.count
    skipSpaces()
    return true
  }

  func parseError(_ reason: String) -> KubernetesError {
    .badRequest(
      "the label selector \"\(text)\" is not valid at "
        + (isAtEnd ? "its end" : "character \(position + 1)") + ": \(reason)")
  }

  mutating func requirement() throws(KubernetesError) -> LabelRequirement {
    if consume("!") { return LabelRequirement(key: try key(), condition: .absent) }
    let key = try key()
    if consume("!=") { return LabelRequirement(key: key, condition: .noneOf([try value()])) }
    if consume("==") || consume("=") {
      return LabelRequirement(key: key, condition: .oneOf([try value()]))
    }
    if consume(">") { return LabelRequirement(key: key, condition: .above(try number())) }
    if consume("<") { return LabelRequirement(key: key, condition: .below(try number())) }
    let before = position
    switch word() {
    case "in": return LabelRequirement(key: key, condition: .oneOf(try values()))
    case "notin": return LabelRequirement(key: key, condition: .noneOf(try values()))
    case "": return LabelRequirement(key: key, condition: .exists)
    default:
      position = before
      throw parseError("an operator is expected")
    }
  }

  private mutating func word() -> String {
    let start = position
    while position < bytes.count, Self.isWord(bytes[position]) { position += 1 }
    defer { skipSpaces() }
    return String(decoding: bytes[start..<position], as: UTF8.self)
  }

  /// Reads a word and converts it. If that fails, the error names the word's beginning.
  private mutating func word<Value>(
    orFail reason: String, _ convert: (String) -> Value?
  ) throws(KubernetesError) -> Value {
    let before = position
    if let value = convert(word()) { return value }
    position = before
    throw parseError(reason)
  }

  private mutating func key() throws(KubernetesError) -> String {
    try word(orFail: "a label's name is expected") { LabelSyntax.isKey($0) ? $0 : nil }
  }

  private mutating func value() throws(KubernetesError) -> String {
    try word(orFail: "a label's value has at most 63 letters, digits, '-', '_' and '.'") {
      LabelSyntax.isValue($0) ? $0 : nil
    }
  }

  private mutating func number() throws(KubernetesError) -> Int64 {
    try word(orFail: "a whole number is expected") { Int64($0) }
  }

  private mutating func values() throws(KubernetesError) -> Set<String> {
    guard consume("(") else { throw parseError("\"(\" is expected") }
    var values: Set<String> = []
    repeat { values.insert(try value()) } while consume(",")
    guard consume(")") else { throw parseError("\")\" is expected") }
    return values
  }

  private static func isWord(_ byte: UInt8) -> Bool {
    LabelSyntax.isAlphanumeric(byte) || "-_./".utf8.contains(byte)
  }
}

/// The syntax of labels (k8s.io/apimachinery, util/validation).
enum LabelSyntax {
  static func isAlphanumeric(_ byte: UInt8) -> Bool {
    switch byte {
    case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
      UInt8(ascii: "0")...UInt8(ascii: "9"):
      true
    default: false
    }
  }

  /// Returns whether a text is a valid label value: empty, or at most 63 characters that begin and
  /// end with a letter or a digit.
  static func isValue(_ text: String) -> Bool {
    let bytes = Array(text.utf8)
    guard let first = bytes.first, let last = bytes.last else { return true }
    return bytes.count <= 63 && isAlphanumeric(first) && isAlphanumeric(last)
      && bytes.allSatisfy { isAlphanumeric($0) || "-_.".utf8.contains($0) }
  }

  /// Returns whether a text is a valid label key: `name` or `prefix/name`.
  static func isKey(_ text: String) -> Bool {
    let parts = text.split(separator: "/", omittingEmptySubsequences: false)
    guard parts.count <= 2, let name = parts.last, !name.isEmpty, isValue(String(name)) else {
      return false
    }
    return parts.count == 1 || (!parts[0].isEmpty && parts[0].utf8.count <= 253)
  }
}
