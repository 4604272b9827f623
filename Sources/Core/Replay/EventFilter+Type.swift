// Checks the argument of `--type`.

import Basics
package import Membership

extension EventFilter {
  /// Returns the type with a name (`node.joined`), or all types of a kind (`node`).
  /// - Throws: `HistoryQueryError` with the nearest types.
  package static func types(named text: String) throws(HistoryQueryError) -> Set<EventType> {
    let found = EventType.allCases.filter { $0.name == text || $0.name.hasPrefix(text + ".") }
    guard found.isEmpty else { return Set(found) }
    let types = EventType.allCases.map(\.name)
    let kinds = Set(types.map { String($0.prefix { $0 != "." }) }).sorted()
    let all = types + kinds
    let ranked = nearest(text, in: all)
    let kind = text.lowercased().prefix { $0 != "." }
    let near =
      kinds.contains(String(kind))
      ? ranked.filter { $0.hasPrefix(kind + ".") }.prefix(8) : ranked.prefix(3)
    throw HistoryQueryError(
      "no event has the type \(quoted(text)). Nearest: \(joinedList(Array(near), "or")); or all of"
        + " a kind: \(joinedList(kinds, "or"))")
  }
}
