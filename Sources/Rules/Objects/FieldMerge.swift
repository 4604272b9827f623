package import Basics

/// Changes the fields that muster has written into an object, and keeps an operator's edits.
///
/// The object has a record of what muster last wrote: a hash of each field's path and value. An
/// element of a list goes by its name, and an argument by its flag.
package struct FieldMerge {
  /// What the API server fills in is no edit.
  private static let serverDefaults: JSONValue = [
    "terminationMessagePolicy": "File", "successThreshold": 1, "revisionHistoryLimit": 10,
  ]

  /// The fields that muster would change, and that somebody has given another value.
  package private(set) var conflicts: [String] = []
  private let written: [String: String]
  private var next: [String: String] = [:]

  package init(record: some StringProtocol) {
    written = record.split(separator: " ").reduce(into: [:]) {
      $0[String($1.prefix { $0 != ":" })] = String($1.drop { $0 != ":" }.dropFirst())
    }
  }

  /// Begins as if muster had last written these fields.
  package init(after fields: JSONValue) {
    var first = FieldMerge(record: "")
    _ = first.apply(fields, to: .null)
    written = first.next
  }

  /// What the next merge begins with.
  package var record: String { next.map { "\($0):\($1)" }.sorted().joined(separator: " ") }

  /// Returns a part of the object with muster's fields; `null` if that part is to go.
  package mutating func apply(_ own: JSONValue, to current: JSONValue, at path: [String] = [])
    -> JSONValue
  {
    let id = Self.hash(.array(path.map(JSONValue.string)))
    switch own {
    case .null:
      guard let old = written[id] else { return current }
      if case .array = current { return applyToList([], current.elements, at: path) }
      return old.isEmpty || old == Self.hash(current) ? .null : current
    case .object:
      next[id] = ""
      var result = current.fields
      for key in Set(own.fields.keys).union(result.keys).sorted() {
        let value = apply(own[key], to: current[key], at: path + [key])
        result[key] = value == .null && current.fields[key] != .null ? nil : value
      }
      return current == .null && written[id] != nil ? .null : JSONValue(fields: result)
    case .array(let elements):
      next[id] = ""
      return applyToList(elements, current.elements, at: path)
    default:
      next[id] = Self.hash(own)
      if path.last?.hasPrefix("muster/") == true { return own }
      if written[id] == next[id] { return current }
      let isUnset = current == .null || current == Self.serverDefaults[path.last ?? ""]
      if isUnset || current == own || written[id] == Self.hash(current) { return own }
      next[id] = written[id]
      conflicts.append(path.last ?? "")
      return current
    }
  }

  private mutating func applyToList(_ own: [JSONValue], _ current: [JSONValue], at path: [String])
    -> JSONValue
  {
    let present = Set(current.map(Self.key))
    let slots =
      current.map { (Self.key($0), $0) }
      + own.map { (Self.key($0), JSONValue.null) }.filter { !present.contains($0.0) }
    let result = slots.map { key, element in
      apply(own.first { Self.key($0) == key } ?? .null, to: element, at: path + [key])
    }
    return result.allSatisfy { $0 == .null } ? .null : .array(result.filter { $0 != .null })
  }

  private static func key(_ element: JSONValue) -> String {
    if case .string(let text) = element { return text.prefix { $0 != "=" }.lowercased() }
    return element["name"] == .null ? element.fingerprint : element["name"].text
  }

  private static func hash(_ value: JSONValue) -> String { String(value.fingerprint.suffix(8)) }
}
