/// Reads values in the spellings that people type, independently of the locale.
package enum TypedValue {
  /// The units of a duration, from the largest to the smallest. A year has 365 days.
  package static let durationUnits: [(letter: Character, seconds: Int64)] = [
    ("y", 365 * 86_400), ("w", 7 * 86_400), ("d", 86_400), ("h", 3600), ("m", 60), ("s", 1),
  ]
  /// A hundred years. Longer durations are assumed to be typing errors.
  package static let longestDuration: Duration = .seconds(mostSeconds)
  private static let mostSeconds: Int64 = 36_500 * 86_400

  /// Returns the text without the blanks around it.
  package static func trimmed(_ text: some StringProtocol) -> String {
    var rest = String(text).drop(while: \.isWhitespace)
    while rest.last?.isWhitespace == true { rest.removeLast() }
    return String(rest)
  }

  /// Returns the items between commas, without the blanks around them.
  package static func items(_ text: String) -> [String] {
    text.split(separator: ",", omittingEmptySubsequences: false).map { trimmed($0) }
  }

  /// Reads `on`, `true`, `yes`, `enabled`, `1` and their opposites, in upper or lower case.
  package static func truth(_ text: String) -> Bool? {
    switch text.lowercased() {
    case "on", "true", "yes", "enabled", "1": true
    case "off", "false", "no", "disabled", "0": false
    default: nil
    }
  }

  /// Returns `1.34` for `v1.34` and for MicroK8s's channel `1.34/stable`; nil if it is no release.
  package static func release(_ text: String) -> String? {
    let channel = "/stable"
    var number = trimmed(text).lowercased()
    if number.hasPrefix("v") { number.removeFirst() }
    if number.hasSuffix(channel) { number.removeLast(channel.count) }
    let isRelease = number.hasPrefix("1.") && number.allSatisfy { $0 == "." || $0.isNumber }
    return isRelease ? number : nil
  }

  /// Reads `90`, `90s` or `1h30m`. Units go from the largest to the smallest, each at most once.
  /// - Returns: nil if the format is wrong, and more than `longestDuration` if it is too long.
  package static func duration(_ text: String) -> Duration? {
    var total: Int64 = 0
    var digits = ""
    var remaining = durationUnits[...]
    for character in text {
      if character.isASCII, character.isNumber {
        digits.append(character)
        continue
      }
      guard !digits.isEmpty, let place = remaining.firstIndex(where: { $0.letter == character })
      else { return nil }
      total = add(total, digits, durationUnits[place].seconds)
      remaining = durationUnits[(place + 1)...]
      digits = ""
    }
    let hasUnit = remaining.count < durationUnits.count
    if hasUnit { return digits.isEmpty ? .seconds(total) : nil }
    return digits.isEmpty ? nil : .seconds(add(0, digits, 1))
  }

  private static func add(_ total: Int64, _ digits: String, _ unit: Int64) -> Int64 {
    guard let number = Int64(digits), number <= mostSeconds, total <= mostSeconds else {
      return mostSeconds + 1
    }
    return total + number * unit
  }
}
