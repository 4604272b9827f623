// Checks the argument of `--type`.

import Membership
import PlainText

extension EventFilter {
  /// Returns `text` if it is an event type (`node.joined`) or the first part of one (`node`).
  /// - Throws: `HistoryQueryError` with the nearest types.
  package static func validatedType(_ text: String) throws(HistoryQueryError) -> String {
    let types = EventType.allCases.map(\.name)
    let kinds = Set(types.map { String($0.prefix { $0 != "." }) }).sorted()
    let all = types + kinds
    if all.contains(text) { return text }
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
