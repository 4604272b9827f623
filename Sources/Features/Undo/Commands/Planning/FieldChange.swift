package import Basics
import Membership
import Platform
import Rules

/// How one field of an object has changed.
package struct FieldChange: Encodable, Equatable, Sendable {
  /// They change with every write, or repeat the whole object.
  private static let noise: Set = [
    "metadata.resourceVersion", "metadata.managedFields", "metadata.generation",
    #"metadata.annotations["kubectl.kubernetes.io/last-applied-configuration"]"#,
  ]
  /// What is shown of a Secret. Tools copy its data into annotations.
  private static let harmless = ["type", "immutable", "metadata.labels", "metadata.finalizers"]
  private static let mask: JSONValue = "(hidden)"
  /// The lines of a text that are compared one by one.
  private static let lineLimit = 2000

  /// Like `spec.containers[web].image`.
  package var path: String
  /// Nil if the field was absent.
  package var before: JSONValue?
  package var after: JSONValue?

  /// Compares two versions of an object. The values of a Secret are masked.
  package static func between(_ old: JSONValue, _ new: JSONValue) -> [FieldChange] {
    let changes = compare(old, new, at: "")
    guard old["kind"] == "Secret" || new["kind"] == "Secret" else { return changes }
    return changes.map { change in
      if harmless.contains(where: change.path.hasPrefix) { return change }
      return FieldChange(
        path: change.path, before: change.before.map { _ in mask },
        after: change.after.map { _ in mask })
    }
  }

  private static func compare(_ old: JSONValue, _ new: JSONValue, at path: String) -> [FieldChange]
  {
    guard old != new, !noise.contains(path) else { return [] }
    let sides = [old, new].filter { $0 != .null }
    let keys = Set(sides.flatMap(\.fields.keys)).sorted()
    if !keys.isEmpty, sides.allSatisfy({ if case .object = $0 { true } else { false } }) {
      return keys.flatMap { compare(old[$0], new[$0], at: self.path(to: $0, in: path)) }
    }
    if let before = named(old), let after = named(new) {
      let changes = Set(before.keys).union(after.keys).sorted().flatMap {
        compare(before[$0] ?? .null, after[$0] ?? .null, at: "\(path)[\($0)]")
      }
      // Otherwise only their order has changed.
      if !changes.isEmpty { return changes }
    }
    return [
      FieldChange(path: path, before: old == .null ? nil : old, after: new == .null ? nil : new)
    ]
  }

  private static func path(to key: String, in parent: String) -> String {
    guard key.allSatisfy({ $0.isLetter || $0.isNumber || $0 == "-" || $0 == "_" }) else {
      return "\(parent)[\(quoted(key))]"
    }
    return parent.isEmpty ? key : "\(parent).\(key)"
  }

  /// Returns the objects of a list by their names or types, or else by their places.
  private static func named(_ list: JSONValue) -> [String: JSONValue]? {
    if list == .null { return [:] }
    let items = list.elements
    guard !items.isEmpty, items.allSatisfy({ !$0.fields.isEmpty }) else { return nil }
    let names = ["name", "type"].map { field in items.map { $0[field].text } }
      .first { !$0.contains("") && Set($0).count == items.count }
    return Dictionary(uniqueKeysWithValues: zip(names ?? items.indices.map(String.init), items))
  }

  /// Lines like those of diff, which are safe for a terminal.
  package var lines: [String] {
    let texts = [before, after].map {
      ($0?.text ?? "").split(separator: "\n", omittingEmptySubsequences: false)
    }
    var lines: [String] = []
    if texts.contains(where: { $0.count > 1 }), texts.allSatisfy({ $0.count <= Self.lineLimit }) {
      let difference = (after == nil ? [] : texts[1]).difference(
        from: before == nil ? [] : texts[0])
      lines = ["  \(path):"]
      for case .remove(_, let line, _) in difference.removals { lines.append("-   \(line)") }
      for case .insert(_, let line, _) in difference.insertions { lines.append("+   \(line)") }
    } else {
      if let before { lines.append("- \(path): \(Self.text(before))") }
      if let after { lines.append("+ \(path): \(Self.text(after))") }
    }
    return lines.map { escapedForDisplay($0) }
  }

  private static func text(_ value: JSONValue) -> String {
    if case .string(let text) = value, !text.isEmpty { return text }
    return (try? JSON.encode(value)).map { String(decoding: $0, as: UTF8.self) } ?? "\(value)"
  }
}
