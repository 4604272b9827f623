// Prints and parses times as in RFC 3339. Foundation has the calendar, but gets only whole seconds:
// its `Date` is a `Double`, and prints half of all milliseconds one too low.

import FoundationEssentials

extension Timestamp {
  /// The time in UTC and whole seconds, rounded down, as in `2026-10-24T03:12:00Z`.
  package var rfc3339: String {
    let wholeSeconds = milliseconds % 1000 < 0 ? seconds - 1 : seconds
    return Date(timeIntervalSince1970: Double(wholeSeconds)).formatted(.iso8601)
  }

  /// The time in milliseconds, as in `2026-10-24T03:12:00.250Z`.
  package var rfc3339Milliseconds: String {
    "\(rfc3339.dropLast()).\(String(milliseconds % 1000 + 2000).suffix(3))Z"
  }

  /// Parses RFC 3339: `2026-10-24T03:12:00Z` or with an offset like `+02:00`, with or without
  /// seconds and a fraction, `T` or a space between. Returns nil for anything else, such as a time
  /// without a time zone.
  package init?(rfc3339 text: some StringProtocol) {
    let upper = String(text.uppercased().map { $0 == " " ? "T" : $0 })
    let zoned = upper.hasSuffix("Z") ? String(upper.dropLast()) + "+00:00" : upper
    let zone = zoned.suffix(6)
    let parts = zoned.dropLast(6).split(
      separator: ".", maxSplits: 1, omittingEmptySubsequences: false)
    let lacksSeconds = parts.count == 1 && parts[0].count == "2026-10-24T03:12".count
    let fraction = parts.count == 2 ? parts[1] : "0"
    guard let local = Self.exactly("\(parts[0])\(lacksSeconds ? ":00" : "")Z"),
      let offset = Self.exactly("1970-01-01T\(zone.dropFirst()):00Z"),
      zone.hasPrefix("+") || zone.hasPrefix("-"),
      (1...9).contains(fraction.count), fraction.allSatisfy({ $0.isASCII && $0.isNumber }),
      let thousandths = Int64("\(fraction)00".prefix(3))
    else { return nil }
    let east = zone.hasPrefix("+") ? offset.milliseconds : -offset.milliseconds
    self.init(milliseconds: local.milliseconds + thousandths - east)
  }

  /// Returns the time that prints as this text. Foundation alone would also take 30 February.
  private static func exactly(_ text: String) -> Timestamp? {
    guard let date = try? Date.ISO8601FormatStyle().parse(text) else { return nil }
    let time = Timestamp(seconds: Int64(date.timeIntervalSince1970))
    return time.rfc3339 == text ? time : nil
  }
}
