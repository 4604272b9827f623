// Finds the first event that changes whether a condition holds. A binary search is exact only if
// the condition changes once; a scan checks every index.

package import Basics
package import Membership

/// The first event in a range that changes whether a condition holds.
package struct Bisection: Sendable {
  /// The number of changes listed with their events.
  private static let listedChanges = 20

  package enum ConditionResult: Sendable { case holds, fails, skip }

  /// The first event after which the condition has changed.
  package var event: EventLine
  package var holdsAfter: Bool
  /// The number of states on which the condition was evaluated.
  package var checkedStates: Int
  /// The indexes of all changes; nil after a binary search.
  package var changes: [UInt64]?
  /// The events of the first `listedChanges` changes.
  package var events: [EventLine] = []
  package var condition: String

  /// - Parameters:
  ///   - range: the indexes to search. For a binary search the condition must differ between its
  ///     ends.
  ///   - scan: whether to check every index.
  /// - Throws: `HistoryQueryError` if no change is found.
  package init(
    _ history: EventHistory, _ range: ClosedRange<UInt64>, condition: String, scan: Bool,
    _ judge: (Cluster) throws -> ConditionResult
  ) throws {
    self.condition = condition
    var checked = 0
    func verdict(_ index: UInt64) throws -> ConditionResult {
      checked += 1
      return try judge(history.state(at: index))
    }
    let ends = "index \(range.lowerBound) and index \(range.upperBound)"
    if scan {
      var changes: [UInt64] = []
      var last = try judge(history.state(at: range.lowerBound))
      let start = last
      try history.walk(from: range.lowerBound + 1, through: range.upperBound) { event, _, after in
        checked += 1
        let now = try judge(after)
        if now != .skip, now != last {
          changes.append(event.index)
          last = now
        }
        return true
      }
      guard let first = changes.first else {
        throw HistoryQueryError(
          "nothing to find: \(condition) "
            + (start == .holds ? "holds at every index" : "does not hold at any index")
            + " from \(range.lowerBound) to \(range.upperBound)", .failed)
      }
      let lines = try history.lines(at: Set(changes.prefix(Self.listedChanges)))
      events = changes.compactMap { lines[$0] }
      event = try events.first ?? history.line(at: first)
      holdsAfter = start == .fails
      self.changes = changes
      self.checkedStates = checked + 1
      return
    }
    var low = range.lowerBound
    var high = range.upperBound
    let a = try verdict(low)
    let b = try verdict(high)
    guard a != .skip, b != .skip else {
      throw HistoryQueryError(
        "a binary search cannot begin: whether \(condition) holds cannot be told at "
          + (a == b ? "\(ends)" : "index \(a == .skip ? range.lowerBound : range.upperBound)")
          + "; choose other ends", .failed)
    }
    guard a != b else {
      throw HistoryQueryError(
        "nothing to find by binary search: \(condition) holds at "
          + "\(a == .holds ? "both ends" : "neither end"), \(ends). To check every "
          + "index in between, add --scan", .failed)
    }
    while low + 1 < high {
      let middle = low + (high - low) / 2
      var probe = middle
      var found = try verdict(probe)
      while found == .skip, probe > low + 1 {
        probe -= 1
        found = try verdict(probe)
      }
      // An index that cannot be judged counts as before the change.
      if found == .skip || found == a { low = middle } else { high = probe }
    }
    event = try history.line(at: high)
    holdsAfter = b == .holds
    self.checkedStates = checked
  }

  package var text: String {
    let index = event.recorded.index
    let words = EventText(isJSON: false)
    var text =
      "\(condition) \(holdsAfter ? "begins" : "ceases") to hold at index \(index)"
      + " (\(counted(checkedStates, "state")) checked)\n" + words.line(event)
    guard let changes else {
      return text + "found by binary search: if it changed more than once, --scan finds all\n"
    }
    guard changes.count > 1 else { return text + "it changed once in that range\n" }
    text += "it changed \(changes.count) times in that range; the later changes are\n"
    for (k, line) in events.enumerated().dropFirst() {
      text += (holdsAfter == k.isMultiple(of: 2) ? "begins " : "ceases ") + words.line(line)
    }
    if changes.count > events.count {
      text += "and \(changes.count - events.count) more: -o json has the indexes of all\n"
    }
    text +=
      "at the end it "
      + (holdsAfter == !changes.count.isMultiple(of: 2) ? "holds" : "does not hold") + "\n"
    return text
  }

  package var document: JSONValue {
    .answer([
      ("condition", .string(condition)), ("index", .number(event.recorded.index)),
      ("holdsAfter", .bool(holdsAfter)), ("looked", .number(checkedStates)),
      ("event", event.document),
      ("changes", changes.map { .array($0.map { .number($0) }) } ?? .null),
      ("events", .array(events.map(\.document))),
    ])
  }
}
