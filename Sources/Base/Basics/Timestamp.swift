/// A time in milliseconds since 1970-01-01 UTC.
package struct Timestamp: Codable, Hashable, Comparable, Sendable {
  /// The start of 1970.
  package static let epoch: Timestamp = Timestamp(milliseconds: 0)

  package let milliseconds: Int64
  package init(milliseconds: Int64) { self.milliseconds = milliseconds }
  package static func < (a: Timestamp, b: Timestamp) -> Bool { a.milliseconds < b.milliseconds }

  /// Creates a time from seconds since 1970, clamped to the range.
  package init(seconds: Int64) { self = Timestamp(milliseconds: 0) + .seconds(seconds) }

  /// The whole seconds since 1970.
  package var seconds: Int64 { milliseconds / 1000 }

  /// Returns a later time, clamped to the range. Fractions of a millisecond are dropped.
  package static func + (time: Timestamp, span: Duration) -> Timestamp {
    Timestamp(milliseconds: time.milliseconds.addingClamped(span.wholeMilliseconds))
  }

  /// Returns an earlier time, clamped to the range.
  package static func - (time: Timestamp, span: Duration) -> Timestamp { time + (.zero - span) }

  /// Returns how much later the first time is. The result is negative if it is earlier.
  package static func - (later: Timestamp, earlier: Timestamp) -> Duration {
    .milliseconds(later.milliseconds) - .milliseconds(earlier.milliseconds)
  }
}
