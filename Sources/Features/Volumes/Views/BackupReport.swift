// What `status` and `doctor` say about backups.

import Basics

/// The state of a cluster's backups, as one node knows it.
package struct BackupReport: Codable, Hashable, Sendable {
  /// The age of the newest complete backup; nil if there is none.
  package var ageSeconds: Int64?
  /// Whether an operator has to act: the backup is overdue or outdated, or the last one failed.
  package var needsAttention: Bool
  /// Both, in a sentence without a full stop.
  package var summary: String
  /// How many volumes have no copy on another machine; nil if that is not known.
  package var volumesWithoutCopy: Int?
  /// Whether `backup.to` is in effect.
  package var hasTarget: Bool?

  package init(ageSeconds: Int64?, needsAttention: Bool, summary: String) {
    self.ageSeconds = ageSeconds
    self.needsAttention = needsAttention
    self.summary = summary
  }

  /// Returns the line of `status`. A node knows only of backups that it or the log recorded.
  func line(on screen: Screen) -> String {
    var text = "backup: " + (ageSeconds == nil && !needsAttention ? "none is recorded" : summary)
    let count = volumesWithoutCopy ?? 0
    if count > 0 {
      text +=
        "; \(counted(count, "volume")) \(count == 1 ? "has" : "have") no copy on another machine"
    }
    if hasTarget != true, count > 0 || ageSeconds == nil {
      text += " (muster set backup.to=TARGET saves the cluster with its volumes)"
    } else if count > 0 {
      text += " (see: muster volume list)"
    }
    return (needsAttention ? screen.marked(text, .warning) : text) + "\n"
  }
}
