// Checks a whole history: that no byte was changed, no event is missing, time never goes back, and
// every event is understood and consistent with the earlier ones.

package import Basics
package import EventLog
package import Membership
import Raft

/// The results of checking a whole history.
package struct HistoryVerification: Sendable {
  package struct CheckResult: Sendable {
    package var name: String
    /// Whether the check passed; nil if it was not possible.
    package var isGood: Bool?
    package var words: String
    package init(name: String, isGood: Bool?, words: String) {
      self.name = name
      self.isGood = isGood
      self.words = words
    }
  }
  package private(set) var checks: [CheckResult] = []
  /// The state after the last event; nil if the events could not be folded.
  package private(set) var state: Cluster?
  package var isGood: Bool { !checks.contains { $0.isGood == false } }

  /// - Parameters:
  ///   - log: the node's own log, to check its pages, commit index and stored states too.
  ///   - damage: known damage after the end of the history.
  ///   - option: the option with which a command reads this history, with a leading space.
  package init(
    _ history: EventHistory, log: EventLog? = nil, damage: String? = nil, option: String = ""
  ) {
    var last = history.head
    func found(_ damage: String) -> (Bool?, String) {
      let readable =
        last == 0
        ? "no event can be read"
        : "events 1 to \(last) can be read: muster events ..\(last)\(option)"
      return (
        false, "\(damage); \(readable); muster repair, on the stopped node, says what can be done"
      )
    }
    if let damage {
      add("pages and chain") { found(damage) }
    } else if let log {
      add("pages and chain") {
        let verified = try log.verify()
        if let damage = verified.damage {
          last = min(last, verified.lastIndex)
          return found("damaged at \(damage)")
        }
        return (true, "\(counted(verified.checked, "entry", "entries")), every hash computed anew")
      }
    } else {
      add("chain") { (true, "every hash computed anew at opening") }
    }
    if last < history.first, last < history.head || damage != nil { return }
    // The fold checks each event too. If it stops early, the events are checked on their own.
    var check = EventCheck(history)
    let rebuilt = Result {
      try history.knowsState(at: history.first - 1)
        ? Rebuild(history, through: last) { check.checkNext($0) } : nil
    }
    state = (try? rebuilt.get())?.state
    add("events") {
      if check.next <= last, check.firstError == nil {
        check = EventCheck(history)
        try history.forEachEvent(from: history.first, through: last) { check.checkNext($0) }
      }
      if let error = check.firstError { throw error }
      return (true, check.words(through: last))
    }
    add("states") {
      guard let rebuilt = try rebuilt.get() else {
        return (nil, "not folded: this history begins at index \(history.first)")
      }
      if let difference = rebuilt.difference { return (false, difference) }
      let stored = rebuilt.storedStates
      return (
        true,
        "every event fits the ones before it"
          + (stored == 0
            ? ""
            : "; \(counted(stored, "stored state is", "stored states are")) what "
              + (stored == 1 ? "its" : "their") + " events make")
          + (rebuilt.unreadable.map { "; " + $0 } ?? "")
      )
    }
  }

  private mutating func add(_ name: String, _ check: () throws -> (Bool?, String)) {
    do {
      let (isGood, words) = try check()
      checks.append(CheckResult(name: name, isGood: isGood, words: words))
    } catch {
      checks.append(CheckResult(name: name, isGood: false, words: "\(error)"))
    }
  }

  package mutating func add(_ check: CheckResult) { checks.append(check) }

  package var text: String {
    let width = checks.map(\.name.count).max() ?? 0
    return checks.map { check in
      let word = check.isGood.map { $0 ? "ok     " : "FAILED " } ?? "unknown"
      let name = EventText.padded(check.name, width)
      return EventText.printable("\(word)  \(name)  \(check.words)") + "\n"
    }.joined()
  }

  package var document: JSONValue {
    let checks = JSONValue.objects(checks) { check in
      let isGood = check.isGood.map(JSONValue.bool) ?? .null
      return [("name", .string(check.name)), ("good", isGood), ("words", .string(check.words))]
    }
    return .answer([("good", .bool(isGood)), ("checks", checks)])
  }
}

/// Checks consecutive events until one is wrong.
private struct EventCheck {
  let history: EventHistory
  /// The expected index of the next event.
  private(set) var next: UInt64
  /// The first error found.
  private(set) var firstError: (any Error)?
  private var last: (time: Timestamp, term: UInt64)?
  private var kinds: Set<EventType> = []
  private var format = EventType.formatVersion

  init(_ history: EventHistory) {
    self.history = history
    next = history.first
  }

  /// - Returns: whether no event was wrong so far.
  @discardableResult
  mutating func checkNext(_ recorded: RecordedEvent) -> Bool {
    guard firstError == nil else { return false }
    do {
      try check(recorded)
    } catch {
      firstError = error
      return false
    }
    last = (recorded.envelope.time, recorded.term)
    kinds.insert(recorded.envelope.event.type)
    format = max(format, recorded.envelope.event.format)
    next += 1
    return true
  }

  private func check(_ recorded: RecordedEvent) throws {
    guard recorded.index == next else { throw HistoryError(index: next, text: "it is missing") }
    if let last, recorded.envelope.time < last.time {
      throw HistoryError(index: recorded.index, text: "its time is before the previous one")
    }
    if let last, recorded.term < last.term {
      throw HistoryError(index: recorded.index, text: "its term is below the previous one")
    }
    try checkOrigin(recorded)
  }

  /// Checks that an import follows the history that it names. A redacted history is skipped, since
  /// its hashes are different.
  private func checkOrigin(_ recorded: RecordedEvent) throws {
    guard case .clusterImported(let imported) = recorded.envelope.event,
      history.source.redaction == nil,
      let hash = try history.source.chainHash(at: imported.sourceIndex)
    else { return }
    guard hash.bytes == imported.sourceHash.bytes else {
      throw HistoryError(
        index: recorded.index, text: "it follows another history than the one it names")
    }
  }

  func words(through index: UInt64) -> String {
    "\(history.first)..\(index) without a gap, of \(counted(kinds.count, "kind", "kinds")), "
      + "all of schema \(format), times in order"
  }
}

/// Formats a number with its noun: `1 entry`, `2 entries`.
func counted(_ count: Int, _ one: String, _ many: String) -> String {
  "\(count) \(count == 1 ? one : many)"
}
