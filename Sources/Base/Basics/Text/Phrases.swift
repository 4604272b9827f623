// Numbers and lists in messages.

/// Returns a count with its noun, as in `1 node` or `2 nodes`.
package func counted(_ count: Int, _ noun: String) -> String {
  "\(count) \(noun)\(count == 1 ? "" : "s")"
}

/// Returns a duration in the largest unit that divides it, as in `5 s`, `90 min` or `1 h`.
package func formattedDuration(_ duration: Duration) -> String {
  let milliseconds = Int(clamping: duration.attoseconds / 1_000_000_000_000_000)
  for (length, unit) in [(3_600_000, "h"), (60_000, "min"), (1000, "s")]
  where milliseconds > 0 && milliseconds % length == 0 {
    return "\(milliseconds / length) \(unit)"
  }
  return "\(milliseconds) ms"
}

/// Returns the items in one phrase, as in `a`, `a or b` or `a, b or c`.
package func joinedList(_ items: [String], _ conjunction: String) -> String {
  guard let last = items.last, items.count > 1 else { return items.first ?? "" }
  return items.dropLast().joined(separator: ", ") + " \(conjunction) \(last)"
}

/// Joins up to six names. Of more, it joins the first five and counts the others.
package func shortList(_ names: [String]) -> String {
  joinedList(names.count > 6 ? names.prefix(5) + ["\(names.count - 5) more"] : names, "and")
}
