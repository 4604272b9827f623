// Durations as people type them: `90`, `90s`, `5m`, `1h30m`.

import Membership
package import Platform

/// Parses durations, independently of the locale. Accepts only ASCII digits.
package enum DurationText {
  /// The accepted format, for messages.
  package static let acceptedFormat = "a whole number of seconds, or like 90s, 5m, 1h30m, 7d"

  private static let units: [(letter: Character, seconds: Int64)] = [
    ("d", 86_400), ("h", 3600), ("m", 60), ("s", 1),
  ]
  /// A hundred years. Longer durations are assumed to be typing errors.
  private static let maximum: Int64 = 36_500 * 86_400

  /// Returns whole seconds. Units go from the largest to the smallest, each at most once.
  /// - Throws: `Failure` with exit code 2 and the accepted format: for empty text, signs, spaces,
  ///   fractions, other digits, repeated or unordered units, more than a hundred years, and 0
  ///   unless allowed.
  package static func seconds(_ text: String, allowingZero: Bool = false) throws(Failure) -> Int64 {
    guard let total = total(text) else { throw invalid(text, acceptedFormat) }
    guard total > 0 || allowingZero else { throw invalid(text, "more than 0: \(acceptedFormat)") }
    guard total <= maximum else { throw invalid(text, "at most 36500d: \(acceptedFormat)") }
    return total
  }

  /// Returns nil if the format is wrong, and more than `maximum` if the duration is too long.
  private static func total(_ text: String) -> Int64? {
    var total: Int64 = 0
    var digits = ""
    var remaining = units[...]
    for character in text {
      if character.isASCII, character.isNumber {
        digits.append(character)
        continue
      }
      guard !digits.isEmpty, let place = remaining.firstIndex(where: { $0.letter == character })
      else { return nil }
      total = add(total, digits, units[place].seconds)
      remaining = units[(place + 1)...]
      digits = ""
    }
    if remaining.count < units.count { return digits.isEmpty ? total : nil }
    return digits.isEmpty ? nil : add(0, digits, 1)
  }

  private static func add(_ total: Int64, _ digits: String, _ unit: Int64) -> Int64 {
    guard let number = Int64(digits), number <= maximum, total <= maximum else {
      return maximum + 1
    }
    return total + number * unit
  }

  private static func invalid(_ text: String, _ expected: String) -> Failure {
    Failure("\(quoted(text)) is not a duration; expected \(expected)", .usage)
  }
}
