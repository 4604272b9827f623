// Names a moment of history, in a syntax like git's.

package import Basics
package import Membership

/// A moment of history as it was typed.
package enum Selector: Sendable {
  case index(UInt64)
  case head
  case time(Timestamp)
  /// That long ago.
  case ago(Duration)
  /// A time that depends on the current date or on the local time zone.
  case calendar(CalendarTime)
  /// `id:` and the beginning of a command id.
  case command(String)
  /// `last:` and an event type, or the first part of one.
  case newest(String)
  /// That many events before another moment, which was typed as `text`.
  indirect case before(Selector, count: UInt64, text: String)

  /// The accepted forms.
  package static let forms =
    "an index (1042), HEAD, a local time (03:12, today, \"2026-10-24 03:12:07\"), one with its "
    + "zone (2026-10-24T03:12Z), how long ago (-15m), id:COMMAND or last:TYPE; with ~5 after it "
    + "five events earlier, and with ^ one"

  /// Parses what was typed.
  /// - Parameter zone: the zone of a time that names none.
  /// - Throws: `HistoryQueryError` with the accepted forms.
  package init(_ text: String, zone: LocalZone = .utc) throws(HistoryQueryError) {
    let base = String(text.prefix { !"~^".contains($0) })
    guard let selector = try Self.parse(base, zone),
      let count = Self.stepsBack(text.dropFirst(base.count))
    else { throw HistoryQueryError("\(quoted(text)) names no moment; it can be \(Self.forms)") }
    self = count == 0 ? selector : .before(selector, count: count, text: base)
  }

  private static func parse(_ text: String, _ zone: LocalZone) throws(HistoryQueryError)
    -> Selector?
  {
    if text.uppercased() == "HEAD" || text == "@" { return .head }
    if let index = number(text) {
      guard index > 0 else { throw HistoryQueryError("history begins at index 1") }
      return .index(index)
    }
    if text.hasPrefix("id:"), text.utf8.count > 5 {
      return .command(text.dropFirst(3).lowercased())
    }
    if text.hasPrefix("last:") { return .newest(String(text.dropFirst(5))) }
    if let time = Timestamp(rfc3339: text) ?? unixTime(text) { return .time(time) }
    if let seconds = ago(text) { return .ago(.seconds(seconds)) }
    return try CalendarTime(text, in: zone).map(Selector.calendar)
  }

  /// Parses any series of `^`, `~` and `~N` as a number of events.
  private static func stepsBack(_ text: Substring) -> UInt64? {
    var rest = text
    var sum: UInt64 = 0
    while let mark = rest.popFirst() {
      let digits = rest.prefix { !"~^".contains($0) }
      rest = rest.dropFirst(digits.count)
      guard let count = digits.isEmpty ? 1 : mark == "~" ? number(digits) : nil else { return nil }
      sum += min(count, .max - sum)
    }
    return sum
  }

  /// Parses a number. One that is too large becomes the maximum, which is after every history.
  private static func number(_ text: some StringProtocol) -> UInt64? {
    guard !text.isEmpty, text.utf8.allSatisfy({ (48...57).contains($0) }) else { return nil }
    return UInt64(text) ?? .max
  }

  /// Parses `@` and the seconds since 1970, with or without a fraction.
  private static func unixTime(_ text: String) -> Timestamp? {
    let parts = text.dropFirst().split(separator: ".", omittingEmptySubsequences: false)
    guard text.hasPrefix("@"), parts.count <= 2, let seconds = number(parts[0]),
      let milliseconds = number((parts.dropFirst().joined() + "000").prefix(3))
    else { return nil }
    return Timestamp(seconds: Int64(clamping: seconds)) + .milliseconds(milliseconds)
  }

  /// The units of time as systemd names them, with their seconds.
  private static let units: [(names: [Substring], seconds: Int64)] = [
    (["s", "sec", "second", "seconds"], 1), (["m", "min", "minute", "minutes"], 60),
    (["h", "hr", "hour", "hours"], 3600), (["d", "day", "days"], 86_400),
    (["w", "week", "weeks"], 604_800),
  ]

  /// Parses `now`, `-15m`, `15m`, `now-15m`, `1h30m` or `2 days ago` as seconds. An overflow
  /// becomes the maximum.
  private static func ago(_ text: String) -> Int64? {
    if text == "now" { return 0 }
    var rest = text.trimmingPrefix("now").trimmingPrefix("-")
    if rest.hasSuffix(" ago") { rest = rest.dropLast(4) }
    var sum: Int64 = 0
    repeat {
      let digits = rest.prefix(while: \.isNumber)
      rest = rest.dropFirst(digits.count).trimmingPrefix(" ")
      let name = rest.prefix(while: \.isLetter)
      rest = rest.dropFirst(name.count).trimmingPrefix(" ")
      guard let count = number(digits), let unit = units.first(where: { $0.names.contains(name) })
      else { return nil }
      sum = Int64(clamping: Int128(sum) + Int128(count) * Int128(unit.seconds))
    } while !rest.isEmpty
    return sum
  }

  /// Returns the selected time; nil if the selector is not a time.
  package func moment(now: Timestamp) -> Timestamp? {
    switch self {
    case .index, .head, .command, .newest, .before: nil
    case .time(let time): time
    case .ago(let age): now - age
    case .calendar(let time): time.moment(now: now)
    }
  }

  /// Returns a note about the moment for which a time was taken; nil if there is no doubt.
  package func interpretationNote(now: Timestamp) -> String? {
    switch self {
    case .calendar(let time): "the time is taken as \(time.moment(now: now).rfc3339)"
    case .before(let base, _, _): base.interpretationNote(now: now)
    default: nil
    }
  }

  /// Whether it selects the same event when events are added.
  fileprivate var isFixed: Bool {
    switch self {
    case .head, .newest: false
    case .before(let base, _, _): base.isFixed
    default: true
    }
  }

  /// Which event a time selects: the last one at or before it, or the first one at or after it.
  package enum Side: Sendable { case atOrBefore, atOrAfter }

  /// Returns the selected index, from `history.first` through `history.head`, or `head + 1` if no
  /// event is `.atOrAfter` a time.
  /// - Parameter now: the current time.
  /// - Throws: `HistoryQueryError` if the moment is outside the history.
  package func index(
    in history: EventHistory, now: Timestamp, side: Side = .atOrBefore
  ) throws -> UInt64 {
    switch self {
    case .index(let index): return try validated(index, history)
    case .head: return try validated(history.head, history)
    case .before(let base, let count, let text):
      let index = try base.index(in: history, now: now)
      guard count <= index - history.first else {
        throw try beforeHistoryError(
          history, count == .max ? "a place that far back" : "\(text)~\(count)")
      }
      return index - count
    case .time, .ago, .calendar:
      return try resolve(moment(now: now) ?? now, history, now: now, side)
    case .command(let prefix):
      guard
        let found = try history.first(where: {
          $0.envelope.command.description.hasPrefix(prefix)
        })
      else { throw HistoryQueryError("no event here has a command id that begins with \(prefix)") }
      return found.index
    case .newest(let type):
      let types = try EventFilter.types(named: type)
      guard let found = try history.last(atOrBefore: history.head, types: types)
      else { throw HistoryQueryError("no event here is of type \(quoted(type))") }
      return found.index
    }
  }

  private func validated(_ index: UInt64, _ history: EventHistory) throws -> UInt64 {
    guard index <= history.head else {
      throw HistoryQueryError(
        "\(index == .max ? "an index that large" : "index \(index)") is after HEAD, which is "
          + "\(history.head): \(history.source.name) holds the indexes \(history.first) to "
          + "\(history.head)")
    }
    guard index >= history.first else { throw try beforeHistoryError(history, "index \(index)") }
    return index
  }

  private func beforeHistoryError(_ history: EventHistory, _ what: String) throws
    -> HistoryQueryError
  {
    let begin = try history.event(at: history.first).envelope.time
    return HistoryQueryError(
      "\(what) is before history: \(history.source.name) holds the indexes \(history.first) "
        + "(\(begin.rfc3339)) to \(history.head)")
  }

  private func resolve(
    _ time: Timestamp, _ history: EventHistory, now: Timestamp, _ side: Side
  ) throws -> UInt64 {
    if time > max(now, try history.event(at: history.head).envelope.time) {
      throw HistoryQueryError(
        "\(time.rfc3339) is in the future; the clock here says \(now.rfc3339)")
    }
    let after = try history.firstIndex(side == .atOrBefore ? time.next : time)
    if side == .atOrAfter { return after }
    guard after > history.first else {
      let begin = try history.event(at: history.first).envelope.time
      throw HistoryQueryError(
        "\(time.rfc3339) is before history, which begins here at \(begin.rfc3339) with index "
          + "\(history.first)")
    }
    return after - 1
  }
}

extension Timestamp {
  fileprivate var next: Timestamp {
    Timestamp(milliseconds: milliseconds == .max ? .max : milliseconds + 1)
  }
}

extension EventHistory {
  /// Returns the first index whose event is at or after a time; `head + 1` if there is none.
  /// Recorded times never go back, which allows a binary search.
  package func firstIndex(_ time: Timestamp) throws -> UInt64 {
    var low = first
    var high = head + 1
    while low < high {
      let middle = low + (high - low) / 2
      if try event(at: middle).envelope.time < time { low = middle + 1 } else { high = middle }
    }
    return low
  }

  /// Returns the first event for which `isMatch` is true.
  package func first(where isMatch: (RecordedEvent) -> Bool) throws -> RecordedEvent? {
    var found: RecordedEvent?
    try forEachEvent(from: first, through: head) { recorded in
      if isMatch(recorded) { found = recorded }
      return found == nil
    }
    return found
  }
}

/// `A..B`, `A..`, `..B` or a single selector.
package struct SelectorRange: Sendable {
  package var from: Selector?
  package var to: Selector?
  /// Whether a single selector was typed.
  package var isSingle = false
  /// The range with its ends swapped, as it is typed.
  private var reversed: String

  /// - Parameter zone: the zone of a time that names none.
  package init(_ text: String, zone: LocalZone = .utc) throws(HistoryQueryError) {
    guard let dots = text.firstRange(of: "..") else {
      self.init(from: try Selector(text, zone: zone), to: nil, reversed: "")
      to = from
      isSingle = true
      return
    }
    let left = String(text[..<dots.lowerBound])
    let right = String(text[dots.upperBound...])
    self.init(
      from: left.isEmpty ? nil : try Selector(left, zone: zone),
      to: right.isEmpty ? nil : try Selector(right, zone: zone),
      reversed: "\(right)..\(left)")
  }

  /// Creates a range. The error for ends in the wrong order suggests `reversed`.
  package init(from: Selector?, to: Selector?, reversed: String) {
    self.from = from
    self.to = to
    self.reversed = reversed
  }

  /// Whether the end of the range stays the same when events are added.
  package var hasFixedEnd: Bool { to?.isFixed ?? false }

  /// Returns the selected indexes, both inclusive. If no event is in the range, `lower` is above
  /// `upper`.
  /// - Throws: `HistoryQueryError` if an end is outside the history, or the ends are reversed.
  package func indexes(
    in history: EventHistory, now: Timestamp
  ) throws -> (lower: UInt64, upper: UInt64) {
    if isSingle, let from {
      let index = try from.index(in: history, now: now)
      return (index, index)
    }
    let times = (from?.moment(now: now), to?.moment(now: now))
    if let begin = times.0, let end = times.1, begin > end { throw reversedRangeError }
    let lower = try from?.index(in: history, now: now, side: .atOrAfter) ?? history.first
    let upper = try to?.index(in: history, now: now) ?? history.head
    // If no event lies between two times, `lower` is one more than `upper`.
    let slack: UInt64 = times.0 == nil && times.1 == nil ? 0 : 1
    if from != nil, to != nil, lower > upper + slack { throw reversedRangeError }
    return (lower, upper)
  }

  private var reversedRangeError: HistoryQueryError {
    HistoryQueryError("the range ends before it begins: did you mean \(reversed)?")
  }
}
