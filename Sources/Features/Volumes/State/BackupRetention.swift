/// Which backups stay, written like `24,24h,7d,8w`: the newest 24, and the last of each of 24
/// hours, 7 days and 8 weeks.
package struct BackupRetention: Hashable, Codable, Sendable {
  package static let usual: String = "24,24h,7d,8w"
  private static let hours = ["": 0, "h": 1, "d": 24, "w": 7 * 24, "mo": 30 * 24, "y": 365 * 24]

  /// How many periods keep a backup, by their length in hours. With 0, each backup is a period.
  package private(set) var counts: [Int: Int] = [:]

  package init?(_ text: String) {
    for item in text.split(separator: ",", omittingEmptySubsequences: false) {
      let digits = item.prefix(while: \.isNumber)
      guard let count = Int(digits), (1...1000).contains(count),
        let period = Self.hours[String(item[digits.endIndex...])],
        counts.updateValue(count, forKey: period) == nil
      else { return nil }
    }
  }
}

extension SettingType<BackupRetention?> {
  static var backupRetention: Self {
    Self(
      "counts of 1 to 1000 with h, d, w, mo or y, like \(BackupRetention.usual)",
      normalized: { $0.replacing(" ", with: "") }, parse: { BackupRetention($0) })
  }
}
