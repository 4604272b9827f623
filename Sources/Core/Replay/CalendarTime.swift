// Parses dates and times of day in the forms that journalctl takes and prints.

import Basics

/// A date, a time of day or both, in some time zone.
package struct CalendarTime: Sendable {
  private enum Day {
    /// Its midnight in UTC.
    case date(Timestamp)
    /// A month and a day, like `01-04`, in the last year in which that is not in the future.
    case withoutYear(String)
    case daysFromToday(Int)
    /// Today or, if the time is in the future, yesterday.
    case unnamed
  }

  private let day: Day
  private let sinceMidnight: Duration
  private let zone: LocalZone

  private static let weekdays = [
    "thursday", "friday", "saturday", "sunday", "monday", "tuesday", "wednesday",
  ]
  private static let months = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
  ]
  private static let namedDays = ["yesterday": -1, "today": 0, "tomorrow": 1]

  /// Parses `[WEEKDAY] [DAY] [TIME] [ZONE]`; nil if the text has another form.
  /// - Parameter local: the zone of a time that names none.
  /// - Throws: `HistoryQueryError` if the weekday is wrong, or the zone is unknown.
  init?(_ text: String, in local: LocalZone) throws(HistoryQueryError) {
    var words = Self.words(text)[...]
    let weekday = Self.weekdays.firstIndex {
      $0 == words.first || $0.prefix(3) == words.first ?? ""
    }
    if weekday != nil { words.removeFirst() }
    day = Self.takeDay(&words)
    let clock = words.first.flatMap(Self.clock)
    if clock != nil { words.removeFirst() }
    sinceMidnight = clock ?? .zero
    guard words.count <= 1 else { return nil }
    switch day {
    case .date(let midnight):
      let actual = Int((midnight.seconds / 86_400 % 7 + 7) % 7)
      if let weekday, weekday != actual {
        throw HistoryQueryError(
          "the date in \(quoted(text)) is a \(Self.weekdays[actual]); leave out the weekday")
      }
    case .unnamed where clock == nil: return nil
    default: if weekday != nil { return nil }
    }
    guard let name = words.first else {
      zone = local
      return
    }
    guard let offset = Self.offset(name) ?? Self.offset(named: name, on: day, in: local) else {
      guard name.allSatisfy(\.isLetter) else { return nil }
      throw HistoryQueryError(
        "the time zone in \(quoted(text)) is not this machine's on that day; write UTC, or an "
          + "offset like +02:00")
    }
    zone = LocalZone(offset: offset)
  }

  /// Returns the moment, given the current time.
  func moment(now: Timestamp) -> Timestamp {
    let reading = now + zone.rule(now).offset
    let today = reading - .milliseconds(reading.milliseconds % 86_400_000)
    let midnights: [Timestamp] =
      switch day {
      case .date(let midnight): [midnight]
      case .daysFromToday(let days): [today + .day * days]
      case .unnamed: [today, today - .day]
      case .withoutYear(let date):
        // A 29 February is at most eight years ago.
        (0...8).compactMap { Self.midnight("\((Int(today.rfc3339.prefix(4)) ?? 0) - $0)-\(date)") }
      }
    let moments = midnights.map { zone.moment(reading: $0 + sinceMidnight) }
    return moments.first { $0 <= now } ?? moments.last ?? now
  }

  /// Splits a text at spaces, at the `T` after a date, and before a zone that follows a time.
  private static func words(_ text: String) -> [String] {
    var words = text.lowercased().split(separator: " ").map(String.init)
    guard let place = words.firstIndex(where: { $0.contains(":") }) else { return words }
    let parts = words[place].split(separator: "t", maxSplits: 1, omittingEmptySubsequences: false)
    let time = parts[parts.count - 1]
    let clock = time.prefix { $0.isNumber || ":.".contains($0) }
    let zone = time.dropFirst(clock.count)
    let split = parts.prefix(upTo: parts.count - 1) + (zone.isEmpty ? [clock] : [clock, zone])
    words.replaceSubrange(place...place, with: split.map(String.init))
    return words
  }

  private static func takeDay(_ words: inout ArraySlice<String>) -> Day {
    guard let first = words.first else { return .unnamed }
    if let day = midnight(first).map(Day.date) ?? namedDays[first].map(Day.daysFromToday) {
      words.removeFirst()
      return day
    }
    guard let month = months.firstIndex(of: first), let number = words.dropFirst().first
    else { return .unnamed }
    let date = ["\(month + 1)", number].map { $0.count == 1 ? "0" + $0 : $0 }.joined(separator: "-")
    guard midnight("2000-" + date) != nil else { return .unnamed }
    words.removeFirst(2)
    return .withoutYear(date)
  }

  private static func midnight(_ date: String) -> Timestamp? {
    Timestamp(rfc3339: date + "T00:00Z")
  }

  /// Parses `3:12`, `03:12:07` or `03:12:07.25` as the time since midnight.
  private static func clock(_ text: String) -> Duration? {
    let digits = text.dropFirst().first == ":" ? "0" + text : text
    return Timestamp(rfc3339: "1970-01-01T\(digits)Z").map { $0 - .epoch }
  }

  /// Parses `z`, `utc`, `gmt`, `+02`, `+0200` or `+02:00`.
  private static func offset(_ text: String) -> Duration? {
    if ["z", "utc", "gmt"].contains(text) { return .zero }
    let minutes = text.dropFirst(3).trimmingPrefix(":")
    return Timestamp(
      rfc3339: "1970-01-01T00:00\(text.prefix(3)):\(text.count == 3 ? "00" : minutes)"
    )
    .map { .epoch - $0 }
  }

  /// Returns the offset for which an abbreviation of the local zone stands on a date.
  private static func offset(named name: String, on day: Day, in local: LocalZone) -> Duration? {
    guard case .date(let midnight) = day else { return nil }
    return local.rules(around: midnight + .day / 2).first { $0.name.lowercased() == name }?.offset
  }
}
