// What the command line and its agent tell each other about backups.

package import Projections

/// `POST /v1/backup`: a backup was written on this node.
package struct BackupNotice: Codable, Sendable {
  package var cluster: String
  /// The last event in the backup, and the chain hash there.
  package var index: UInt64
  package var hash: String
  package var destination: String
  /// In bytes.
  package var size: UInt64

  package init(cluster: String, index: UInt64, hash: String, destination: String, size: UInt64) {
    self.cluster = cluster
    self.index = index
    self.hash = hash
    self.destination = destination
    self.size = size
  }
}

/// `POST /v1/backup/incomplete`: a backup was written on this node, but may lack changes. It gets
/// no event, because the last release takes every `backup.taken` for a complete backup.
package struct IncompleteBackup: Codable, Sendable {
  package var reason: String

  package init(reason: String) { self.reason = reason }
}

/// The answer to `GET /v1/backup`.
package struct BackupStatus: Codable, Sendable {
  /// Whether this node knows of a backup of its cluster.
  package var exists: Bool
  /// The age of the newest backup, or that of the cluster if there is none.
  package var ageSeconds: Int64
  /// The age above which a backup is overdue.
  package var limitSeconds: Int64
  /// Why this node's last scheduled backup failed; nil if it did not.
  package var failure: String?
  /// The file that the agent reads instead of `agent.yaml`.
  package var optionsFile: String?
  /// Why a later backup on this node may lack changes; nil if there is no such backup.
  package var doubt: String?
  /// True if a rotation retired the Kubernetes CA of the newest backup.
  package var hasRetiredCA: Bool?

  package init(exists: Bool, ageSeconds: Int64, limitSeconds: Int64, failure: String? = nil) {
    self.exists = exists
    self.ageSeconds = ageSeconds
    self.limitSeconds = limitSeconds
    self.failure = failure
  }

  /// What `status` and `doctor` say.
  package var report: BackupReport {
    let age = Age(.seconds(ageSeconds))
    var problem = ageSeconds > limitSeconds ? "the next is overdue" : nil
    if hasRetiredCA == true { problem = "its Kubernetes CA is retired: take a new one" }
    if let doubt { problem = "the last one here may lack changes: \(doubt)" }
    if let failure { problem = "the scheduled one fails: \(failure)" }
    let newest = exists ? "the newest is \(age) old" : "none since the cluster began \(age) ago"
    return BackupReport(
      ageSeconds: exists ? ageSeconds : nil, needsAttention: problem != nil,
      summary: problem.map { "\(newest), and \($0)" } ?? newest)
  }
}
