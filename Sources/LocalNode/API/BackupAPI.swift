// What the command line and its agent tell each other about backups.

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

  package init(
    exists: Bool, ageSeconds: Int64, limitSeconds: Int64, failure: String? = nil,
    optionsFile: String? = nil
  ) {
    self.exists = exists
    self.ageSeconds = ageSeconds
    self.limitSeconds = limitSeconds
    self.failure = failure
    self.optionsFile = optionsFile
  }
}
