// Compares two states by fact, and two histories by hash. Equal chain hashes at an index mean equal
// logs up to there, so a binary search finds where two logs diverge.

package import Basics
import EventLog
import Membership

/// The difference between two moments.
package struct HistoryDifference: Sendable {
  package var from: (name: String, index: UInt64)
  package var to: (name: String, index: UInt64)
  /// The facts that differ; nil if a state is unknown, for the reason in `unknownReason`.
  package var changes: [FactChange]?
  package var unknownReason: String?
  /// Set if a stored state is wrong, even if no fact differs.
  package var contradiction: String?
  /// The events between the two moments, unless the histories diverge.
  package var events: [EventLine] = []
  package var moreEvents: UInt64 = 0
  /// Where two histories diverge; nil if only one is compared.
  package var fork: Fork?
  /// The command that lists the remaining events.
  private var listCommand = ""

  /// The number of events listed.
  private static let eventLimit: UInt64 = 50

  /// Compares two moments of one history.
  /// - Parameter option: the option with which a command reads it, with a leading space.
  package init(_ history: EventHistory, _ a: UInt64, _ b: UInt64, option: String = "") throws {
    from = (history.source.name, a)
    to = (history.source.name, b)
    try addEvents(history, after: min(a, b), through: max(a, b), option)
    try compare(Self.facts(history, a), Self.facts(history, b), history)
  }

  /// Compares a moment of one history with a moment of another.
  /// - Parameter options: the option with which a command reads each of them, with a leading space.
  package init(
    _ one: EventHistory, _ a: UInt64, _ other: EventHistory, _ b: UInt64,
    options: (String, String) = ("", "")
  ) throws {
    from = (one.source.name, a)
    to = (other.source.name, b)
    let fork = try Fork(one, other, options: options)
    self.fork = fork
    if fork.branches == nil {
      try a > b
        ? addEvents(one, after: b, through: a, options.0)
        : addEvents(other, after: a, through: b, options.1)
    }
    let isSame = a == b && fork.commonIndex.map { a <= $0 } ?? false
    guard try !isSame || one.knowsState(at: a) && other.knowsState(at: b) else {
      changes = []
      return
    }
    try compare(
      Self.facts(one, a, or: other, through: fork.commonIndex),
      Self.facts(other, b, or: one, through: fork.commonIndex),
      one.knowsState(at: a) ? other : one)
    // The events are the same, so only a wrong stored state can differ.
    if isSame, try one.state(at: a) != other.state(at: b) {
      contradiction =
        "WRONG: the events are the same, so one of the logs stores a wrong state. To find it: "
        + "muster verify\(options.0), muster verify\(options.1)"
    }
  }

  /// Adds the events between two indexes, as far back as the history holds them.
  private mutating func addEvents(
    _ history: EventHistory, after low: UInt64, through high: UInt64, _ option: String
  ) throws {
    let start = max(low + 1, history.first)
    guard start <= high else { return }
    let last = min(high, start + Self.eventLimit - 1)
    events = try history.lines(from: start, through: last)
    moreEvents = high - last
    listCommand = "muster events \(last + 1)..\(high)\(option)"
  }

  /// Returns the facts at an index; nil if they are unknown. Another history that is the same up to
  /// `common` may know them.
  private static func facts(
    _ history: EventHistory, _ index: UInt64, or other: EventHistory? = nil,
    through common: UInt64? = nil
  ) throws -> Facts? {
    if try history.knowsState(at: index) { return try history.facts(at: index) }
    guard let other, let common, index <= common, try other.knowsState(at: index) else {
      return nil
    }
    return try other.facts(at: index)
  }

  private mutating func compare(_ a: Facts?, _ b: Facts?, _ history: EventHistory) {
    if let a, let b {
      changes = FactChange.between(a, b)
    } else {
      unknownReason =
        "which facts differ is not known: \(history.source.name) begins at index \(history.first) "
        + "and holds no state before it"
    }
  }

  /// Whether no difference is known.
  package var isEmpty: Bool {
    changes?.isEmpty == true && contradiction == nil && (fork.map { $0.branches == nil } ?? true)
  }

  package var text: String {
    var text = "--- \(from.name) at \(from.index)\n+++ \(to.name) at \(to.index)\n"
    if let fork { text += fork.text }
    if let unknownReason { text += unknownReason + "\n" }
    if let contradiction { text += contradiction + "\n" }
    if let changes {
      text += changes.isEmpty ? "no fact differs\n" : ""
      text += changes.map { EventText.printable($0.text) + "\n" }.joined()
    }
    if !events.isEmpty {
      text += "events between\n" + events.map(EventText(isJSON: false).line).joined()
      if moreEvents > 0 { text += "and \(moreEvents) more: \(listCommand)\n" }
    }
    return text
  }

  package var document: JSONValue {
    .answer([
      ("from", .object([("source", .string(from.name)), ("index", .number(from.index))])),
      ("to", .object([("source", .string(to.name)), ("index", .number(to.index))])),
      ("same", changes == nil ? .null : .bool(isEmpty)),
      ("changes", changes.map { .array($0.map(\.document)) } ?? .null),
      ("unknown", .string(unknownReason)),
      ("contradiction", .string(contradiction)),
      ("events", .array(events.map(\.document))), ("moreEvents", .number(moreEvents)),
      ("fork", fork?.document ?? .null),
    ])
  }
}

/// Whether two histories agree, and where they diverge if not.
package struct Fork: Sendable {
  /// The last index at which the hashes are equal; nil if the histories share no index.
  package var commonIndex: UInt64?
  /// What each history has after `commonIndex`; nil if one continues the other.
  package var branches: (a: Branch, b: Branch)?
  package var heads: (a: UInt64, b: UInt64)
  /// The first index that both histories hold.
  package var first: UInt64
  package var names: (a: String, b: String)

  /// The events of one side after the fork.
  package struct Branch: Sendable {
    /// The first events, at least one.
    package var events: [EventLine]
    package var more: UInt64
    /// The command that lists the remaining events.
    fileprivate var listCommand: String

    /// The number of events listed.
    private static let eventLimit: UInt64 = 5

    fileprivate init(_ history: EventHistory, after common: UInt64, _ option: String) throws {
      let last = min(history.head, common + Self.eventLimit)
      events = try history.lines(from: common + 1, through: last)
      more = history.head - last
      listCommand = "muster events \(last + 1)..\(history.head)\(option)"
    }

    fileprivate var document: JSONValue {
      .object([("events", .array(events.map(\.document))), ("moreEvents", .number(more))])
    }

    fileprivate func text(_ sign: String) -> String {
      let words = EventText(isJSON: false)
      return events.map { "\(sign) \(words.line($0))" }.joined()
        + (more > 0 ? "\(sign) and \(more) more: \(listCommand)\n" : "")
    }
  }

  /// The first event that differs, as each side has it.
  package var firstDifference: (a: EventLine, b: EventLine)? {
    branches.flatMap { since in
      since.a.events.first.flatMap { a in since.b.events.first.map { (a, $0) } }
    }
  }

  /// - Parameter options: the option with which a command reads each history, with a leading space.
  /// - Throws: `HistoryQueryError` if they belong to different clusters, share no index, or only
  ///   one is redacted, which changes its hashes.
  package init(_ a: EventHistory, _ b: EventHistory, options: (String, String) = ("", "")) throws {
    let (one, other) = try Self.comparable(a, b)
    names = (a.source.name, b.source.name)
    heads = (a.head, b.head)
    let first = max(a.first, b.first)
    self.first = first
    // An imported cluster begins with the history of another one.
    let hash = try one.chainHash(at: first)
    let isRelated = try hash != nil && hash == other.chainHash(at: first)
    guard a.source.cluster == b.source.cluster || isRelated else {
      throw HistoryQueryError(
        "\(names.a) is of cluster \(a.source.cluster), \(names.b) of cluster \(b.source.cluster): "
          + "their histories have nothing in common", .damaged)
    }
    guard one.redaction == other.redaction else {
      throw HistoryQueryError(
        "one of \(names.a) and \(names.b) is redacted, so their hashes cannot be compared")
    }
    func same(_ index: UInt64) throws -> Bool {
      try one.chainHash(at: index) == other.chainHash(at: index)
    }
    var (low, high) = (first - 1, min(a.head, b.head))
    guard low <= high else {
      throw HistoryQueryError("\(names.a) and \(names.b) hold no index in common", .damaged)
    }
    if try same(high) {
      commonIndex = high
      return
    }
    // This hash covers the entries before the first one that both hold.
    guard try same(low) else {
      throw HistoryQueryError(
        "\(names.a) and \(names.b) diverge before index \(low + 1), where one of them begins",
        .damaged)
    }
    while low + 1 < high {
      let middle = low + (high - low) / 2
      if try same(middle) { low = middle } else { high = middle }
    }
    commonIndex = low
    branches = (try Branch(a, after: low, options.0), try Branch(b, after: low, options.1))
  }

  /// An export without its secrets has other hashes. They agree again once both lack the same.
  private static func comparable(_ a: EventHistory, _ b: EventHistory) throws -> (
    any HistorySource, any HistorySource
  ) {
    guard [a, b].contains(where: { $0.source.redaction == Redaction.secretsSummary }) else {
      return (a.source, b.source)
    }
    guard a.first == b.first else {
      throw HistoryQueryError(
        "one of \(a.source.name) and \(b.source.name) lacks its secrets, so their hashes can be "
          + "compared only if both begin at the same index")
    }
    return (try a.redacted(Redaction()).source, try b.redacted(Redaction()).source)
  }

  package var text: String {
    if let branches {
      return "the histories FORK after index \(commonIndex ?? 0)\n" + branches.a.text("-")
        + branches.b.text("+")
    }
    let ends =
      heads.a == heads.b
      ? "both end there" : "\(heads.a < heads.b ? names.a : names.b) ends there"
    let before = first > 1 ? ", what lies before index \(first) included" : ""
    return "one history, equal by hash through index \(commonIndex ?? 0)\(before); \(ends)\n"
  }

  package var document: JSONValue {
    .object([
      ("commonIndex", commonIndex.map { .number($0) } ?? .null), ("forks", .bool(branches != nil)),
      ("heads", .array([.number(heads.a), .number(heads.b)])),
      ("events", .array(firstDifference.map { [$0.a.document, $0.b.document] } ?? [])),
      ("since", branches.map { .array([$0.a.document, $0.b.document]) } ?? .null),
    ])
  }
}
