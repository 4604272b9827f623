// Names a moment of history, in a syntax like git's.

package import Basics
package import Membership
import PlainText

/// A moment of history as it was typed.
package enum Selector: Hashable, Sendable {
  case index(UInt64)
  /// That many events before the last one.
  case head(back: UInt64)
  case time(Timestamp)
  /// That long ago.
  case ago(Duration)
  /// A time of day, as the time since midnight: today's or, if that is in the future,
  /// yesterday's.
  case timeOfDay(Duration)
  /// `id:` and the beginning of a command id.
  case command(String)
  /// `last:` and an event type, or the first part of one.
  case newest(String)

  /// The accepted forms.
  package static let forms =
    "an index (1042), HEAD, HEAD~5, a time (2026-10-24T03:12Z, or with an offset like +02:00), "
    + "a time of today or yesterday (03:12Z), how long ago (-15m), id:COMMAND or last:TYPE"

  /// Parses what was typed.
  /// - Parameter zone: the offset of the local time zone from UTC, in minutes. If it is not 0, a
  ///   time of day must name its zone.
  /// - Throws: `HistoryQueryError` with the accepted forms.
  package init(_ text: String, zone: Int = 0) throws(HistoryQueryError) {
    let upper = text.uppercased()
    if upper == "HEAD" || upper == "@" {
      self = .head(back: 0)
    } else if upper.hasPrefix("HEAD~"), let back = Self.number(text.dropFirst(5)) {
      self = .head(back: back)
    } else if let index = Self.number(text) {
      guard index > 0 else { throw HistoryQueryError("history begins at index 1") }
      self = .index(index)
    } else if text.hasPrefix("id:"), text.utf8.count > 5 {
      self = .command(text.dropFirst(3).lowercased())
    } else if text.hasPrefix("last:") {
      self = .newest(String(text.dropFirst(5)))
    } else if let time = Timestamp(rfc3339: text) {
      self = .time(time)
    } else if Timestamp.lacksZone(text) {
      let time = text.count <= 10 ? text + "T00:00" : text
      throw HistoryQueryError(
        "\"\(text)\" is ambiguous: it does not say in which time zone. Write \(time)Z "
          + "for UTC, or an offset like +02:00 instead of the Z")
    } else if let seconds = Self.ago(text) {
      self = .ago(.seconds(seconds))
    } else if let time = Self.clock(text) {
      self = .timeOfDay(time)
    } else if Self.clock(text + "Z") != nil {
      guard zone == 0 else {
        throw HistoryQueryError(
          "\"\(text)\" is ambiguous: history uses UTC, and the local time zone differs. Write "
            + "\(text)Z for UTC or \(text)\(Self.offset(zone)) for local time")
      }
      try self.init(text + "Z")
    } else {
      throw HistoryQueryError("\(quoted(text)) names no moment; it can be \(Self.forms)")
    }
  }

  /// Parses a number. One that is too large becomes the maximum, which is after every history.
  private static func number(_ text: some StringProtocol) -> UInt64? {
    guard !text.isEmpty, text.utf8.allSatisfy({ (48...57).contains($0) }) else { return nil }
    return UInt64(text) ?? .max
  }

  /// Parses a time of day (`03:12Z`, `3:12:05+02:00`) as the time since midnight in UTC.
  private static func clock(_ text: String) -> Duration? {
    let digits = text.dropFirst().first == ":" ? "0" + text : text
    return Timestamp(rfc3339: "1970-01-02T" + digits)?.timeOfDay
  }

  /// Formats an offset from UTC, like `+02:00`.
  private static func offset(_ minutes: Int) -> String {
    func padded(_ number: Int) -> String { (number < 10 ? "0" : "") + "\(number)" }
    return (minutes < 0 ? "-" : "+") + padded(abs(minutes) / 60) + ":" + padded(abs(minutes) % 60)
  }

  /// Parses `-15m`, `15m`, `now-15m` or `1h30m` as seconds. An overflow becomes the maximum.
  private static func ago(_ text: String) -> Int64? {
    var rest = text[...]
    if rest.hasPrefix("now") { rest = rest.dropFirst(3) }
    if rest.hasPrefix("-") { rest = rest.dropFirst() }
    var sum: Int64 = 0
    var number: Int64?
    var hasUnit = false
    for character in rest {
      if let digit = character.wholeNumberValue, character.isASCII {
        number = min((number ?? 0) * 10 + Int64(digit), Int64.max / 1_000_000)
      } else {
        let unit = TypedValue.durationUnits.first { $0.letter == character }
        guard let unit, let count = number else { return nil }
        sum = Int64(clamping: Int128(sum) + Int128(count) * Int128(unit.seconds))
        number = nil
        hasUnit = true
      }
    }
    return hasUnit && number == nil ? sum : nil
  }

  /// Returns the selected time; nil if the selector is not a time.
  package func moment(now: Timestamp) -> Timestamp? {
    switch self {
    case .index, .head, .command, .newest: return nil
    case .time(let time): return time
    case .ago(let age): return now - age
    case .timeOfDay(let time):
      let today = now - now.timeOfDay + time
      return today <= now ? today : today - .seconds(86_400)
    }
  }

  /// Returns a note about the moment for which a time of day was taken; nil for other selectors.
  package func interpretationNote(now: Timestamp) -> String? {
    guard case .timeOfDay = self, let moment = moment(now: now) else { return nil }
    return "the time of day is taken as \(moment.rfc3339)"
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
    case .head(let back):
      guard back < history.head, history.head - back >= history.first else {
        throw try beforeHistoryError(
          history, back == .max ? "a place that far back" : "HEAD~\(back)")
      }
      return history.head - back
    case .time, .ago, .timeOfDay:
      return try resolve(moment(now: now) ?? now, history, now: now, side)
    case .command(let prefix):
      guard
        let found = try history.first(where: {
          $0.envelope.command.description.hasPrefix(prefix)
        })
      else { throw HistoryQueryError("no event here has a command id that begins with \(prefix)") }
      return found.index
    case .newest(let type):
      let types = EventType.allCases.filter { $0.name == type || $0.name.hasPrefix(type + ".") }
      if types.isEmpty { _ = try EventFilter.validatedType(type) }
      guard let found = try history.last(atOrBefore: history.head, types: Set(types))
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
  /// The time since midnight in UTC.
  fileprivate var timeOfDay: Duration { .milliseconds(milliseconds % 86_400_000) }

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
package struct SelectorRange: Hashable, Sendable {
  package var from: Selector?
  package var to: Selector?
  /// Whether a single selector was typed.
  package var isSingle = false
  /// The range with its ends swapped, as it is typed.
  private var reversed: String

  /// - Parameter zone: the offset from UTC, as for `Selector`.
  package init(_ text: String, zone: Int = 0) throws(HistoryQueryError) {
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
  package var hasFixedEnd: Bool {
    switch to {
    case nil, .head, .newest: false
    default: true
    }
  }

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
