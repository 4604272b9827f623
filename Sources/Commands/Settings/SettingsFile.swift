// What `muster get -o settings` prints, and `muster set --file` reads.

import Basics
import Membership

enum SettingsFile {
  /// Returns the recorded settings that `muster set` takes, sorted by key. The same cluster takes
  /// the text without a change.
  static func text(of cluster: Cluster) -> String {
    var values = cluster.setup.settings.mapValues(\.value)
      .filter { SettingTable.definition(of: $0.key)?.isSettable == true }
    for row in SettingTable.policy {
      // A delay that was never set has no line, since setting it would be a change.
      let value = row.value(cluster.policy)
      guard row.change(to: value).map(cluster.policy.changed) == cluster.policy else { continue }
      values[row.definition.name] = value
    }
    return Setting.list(values).map { line(for: $0) + "\n" }.joined()
  }

  private static func line(for setting: Setting) -> String {
    let key = escapedForDisplay(setting.key)
    if SettingTable.definition(of: setting.key)?.syntax.isSecret == true || setting.mayBeSecret {
      return "# \(key) is set, and secret"
    }
    let line = "\(setting.key)=\(setting.value ?? "")"
    // Such as a value with a comment's sign, or a flag that only an earlier release took.
    let read = try? GivenSetting.all(in: Array(line.utf8), from: "")
    guard read?.map(\.setting) == [setting],
      PolicyRow(named: setting.key) != nil || SettingKey.problem(setting) == nil
    else { return "# \(key) has a value that this file cannot have: muster get \(key)" }
    guard SettingKey.namesFile(setting.key) else { return line }
    return line + " # the file: muster get \(key) --content"
  }
}
