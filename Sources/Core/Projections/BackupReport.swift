// What `status` and `doctor` say about backups.

/// The state of a cluster's backups, as one node knows it.
package struct BackupReport: Codable, Hashable, Sendable {
  /// The age of the newest complete backup; nil if there is none.
  package var ageSeconds: Int64?
  /// Whether an operator has to act: the backup is overdue or outdated, or the last one failed.
  package var needsAttention: Bool
  /// Both, in a sentence without a full stop.
  package var summary: String

  package init(ageSeconds: Int64?, needsAttention: Bool, summary: String) {
    self.ageSeconds = ageSeconds
    self.needsAttention = needsAttention
    self.summary = summary
  }

  /// Returns the line of `status`. A node knows only of backups that it or the log recorded.
  func line(on screen: Screen) -> String {
    if needsAttention { return screen.marked("backup: \(summary)", .warning) + "\n" }
    if ageSeconds == nil {
      return "backup: none is recorded (muster backup FILE on a control-plane node takes one)\n"
    }
    return "backup: \(summary)\n"
  }
}
