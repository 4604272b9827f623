// A condition on a state, as typed by people: `ha.canLose>=1`, `nodes.n2.datastoreRole=voter`,
// `leader.name!=n1`. A path without an operator checks that the fact exists.

import Basics
package import Membership
package import Projections

/// A comparison of a fact with a value.
package struct Expectation: Hashable, Sendable, CustomStringConvertible {
  enum Comparison: String, CaseIterable, Sendable {
    case atLeast = ">="
    case atMost = "<="
    case unequal = "!="
    case doubleEqual = "=="
    case equal = "="
    case more = ">"
    case less = "<"

    var isOrder: Bool { [.atLeast, .atMost, .more, .less].contains(self) }
  }

  let path: String
  let comparison: Comparison?
  let value: String
  package let description: String

  package init(_ text: String) throws(HistoryQueryError) {
    description = text
    let found = Comparison.allCases.compactMap { comparison in
      text.firstRange(of: comparison.rawValue).map { (comparison, $0) }
    }.min { ($0.1.lowerBound, -$0.0.rawValue.count) < ($1.1.lowerBound, -$1.0.rawValue.count) }
    func trimmed(_ part: Substring) -> String {
      String(part.drop { $0 == " " }.reversed().drop { $0 == " " }.reversed())
    }
    path = Facts.normalized(trimmed(found.map { text[..<$0.1.lowerBound] } ?? text[...]))
    comparison = found?.0
    value = found.map { trimmed(text[$0.1.upperBound...]) } ?? ""
    guard !path.isEmpty, !path.contains(" "), comparison == nil || !value.isEmpty else {
      throw HistoryQueryError(
        "\(quoted(text)) is not a condition like ha.canLose>=1 or nodes.n2.datastoreRole=voter; "
          + "muster blame lists the paths")
    }
    let rest = value.drop { "<>=! ".contains($0) }
    if let comparison, let first = value.first, "<>=!".contains(first) {
      let signs = (comparison.rawValue + value.dropLast(rest.count)).filter { $0 != " " }
      let meant = Self.intendedOperators[Set(signs)].map {
        ": did you mean \(path)\($0.rawValue)\(rest)?"
      }
      throw HistoryQueryError(
        "\(quoted(text)) is not a condition like ha.canLose>=1\(meant ?? "")")
    }
    if let comparison, comparison.isOrder, Int(value) == nil {
      throw HistoryQueryError(
        "\(quoted(text)): \(comparison.rawValue) compares numbers, but \(quoted(value)) is not "
          + "one; \(Self.suggestion(path))")
    }
  }

  /// Whether it is about a fact that later events may correct.
  package var isAboutAvailability: Bool { path.hasPrefix("ha.") }

  /// Suggests conditions for a fact or value that is not a number.
  private static func suggestion(_ path: String) -> String {
    "write \(path)=VALUE or \(path)!=VALUE, or compare a number, like ha.canLose>=1"
  }

  /// The operators that were probably meant, by the signs typed in any order.
  private static let intendedOperators: [Set<Character>: Comparison] = [
    [">", "="]: .atLeast, ["<", "="]: .atMost, ["!", "="]: .unequal, ["<", ">"]: .unequal,
    ["="]: .doubleEqual, [">"]: .more, ["<"]: .less,
  ]

  /// Whether the condition holds. Numbers are compared as numbers. A missing fact is unequal to
  /// every value, and text is neither greater nor less than anything.
  /// - Parameter past: what held at that index; nil for what the state alone says.
  package func holds(_ cluster: Cluster, past: PastAvailability? = nil) -> Bool {
    let facts = Facts(cluster, past: past, under: path)
    guard let comparison else { return !facts.all.isEmpty }
    guard let fact = facts[path] else { return comparison == .unequal }
    guard let a = Int(fact), let b = Int(value) else {
      return !comparison.isOrder && (fact == value) == (comparison != .unequal)
    }
    return switch comparison {
    case .atLeast: a >= b
    case .atMost: a <= b
    case .unequal: a != b
    case .equal, .doubleEqual: a == b
    case .more: a > b
    case .less: a < b
    }
  }
}

extension Facts {
  /// Returns the three existing paths that are most similar to `path`, in words.
  /// - Parameter parts: whether to include paths that only have facts below them.
  func nearestPaths(_ path: String, parts: Bool = false) -> String {
    var paths = Set(all.map(\.path) + Facts.pathPatterns.filter { !$0.contains("*") })
    for path in parts ? paths : [] {
      for dot in path.indices where path[dot] == "." { paths.insert(String(path[..<dot])) }
    }
    return joinedList(Array(nearest(path, in: Array(paths)).prefix(3)), "or")
  }
}

extension Expectation {
  /// Checks that the history can have this fact at some index, and that its value is a number if
  /// the condition needs one.
  /// - Throws: `HistoryQueryError` with the nearest paths.
  package func check(_ history: EventHistory) throws {
    let last = try history.state(at: history.head)
    let facts = Facts(last)
    if let comparison, comparison.isOrder, let fact = facts[path], Int(fact) == nil {
      throw HistoryQueryError(
        "\(quoted(description)): \(comparison.rawValue) compares numbers, and \(path) is "
          + "\(quoted(fact)) at index \(history.head); \(Self.suggestion(path))")
    }
    let isThere = comparison == nil ? !facts.under(path).isEmpty : facts[path] != nil
    if isThere || Facts.pathPatterns.contains(path) || canExist(last) { return }
    throw HistoryQueryError(
      "there is no fact \(quoted(path)) in this history. Nearest: "
        + "\(facts.nearestPaths(path)); muster blame lists all")
  }

  /// Whether the path can name a fact of a node, a departed node or a token at some index.
  private func canExist(_ last: Cluster) -> Bool {
    let kinds = Facts.pathPatterns.compactMap { shape in
      shape.firstRange(of: "*").map { (shape[..<$0.lowerBound], shape[$0.upperBound...]) }
    }
    return kinds.contains { kind, field in
      guard path.hasPrefix(kind) else { return false }
      let name = path.dropFirst(kind.count)
      let isKnown: (Substring) -> Bool =
        switch kind {
        case "nodes.": { last.knows(String($0)) }
        case "tokens.": { TokenID(String($0)) != nil }
        default: { NodeID(String($0)) != nil }
        }
      return comparison == nil && isKnown(name)
        || name.hasSuffix(field) && isKnown(name.dropLast(field.count))
    }
  }
}
