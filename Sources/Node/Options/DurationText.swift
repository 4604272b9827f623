// Durations as people type them: `90`, `90s`, `5m`, `1h30m`.

import Basics
import Membership
package import Platform

/// Parses durations, independently of the locale. Accepts only ASCII digits.
package enum DurationText {
  /// The accepted format, for messages.
  package static let acceptedFormat = "a whole number of seconds, or like 90s, 5m, 1h30m, 7d, 1y"

  /// Returns a duration of whole seconds.
  /// Units go from the largest to the smallest, each at most once.
  /// - Throws: `Failure` with exit code 2 and the accepted format: for empty text, signs, spaces,
  ///   fractions, other digits, repeated or unordered units, more than a hundred years, and 0
  ///   unless allowed.
  package static func parse(_ text: String, allowingZero: Bool = false) throws(Failure) -> Duration
  {
    guard let total = TypedValue.duration(text) else { throw invalid(text, acceptedFormat) }
    guard total > .zero || allowingZero else {
      throw invalid(text, "more than 0: \(acceptedFormat)")
    }
    guard total <= TypedValue.longestDuration else {
      throw invalid(text, "at most 36500d: \(acceptedFormat)")
    }
    return total
  }

  private static func invalid(_ text: String, _ expected: String) -> Failure {
    Failure("\(quoted(text)) is not a duration; expected \(expected)", .usage)
  }
}
