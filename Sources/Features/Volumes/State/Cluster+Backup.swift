// The record of backups, from which every control-plane node knows how old the newest one is.

package import Basics

/// A node wrote a backup of the cluster.
package struct BackupTaken: Hashable, Sendable {
  package var node: NodeID
  /// The last event in the backup, and the chain hash there.
  package var index: UInt64
  package var hash: Digest
  /// The path of the file on that node.
  package var destination: String
  /// The size of the file in bytes.
  package var size: UInt64
  package init(node: NodeID, index: UInt64, hash: Digest, destination: String, size: UInt64) {
    self.node = node
    self.index = index
    self.hash = hash
    self.destination = destination
    self.size = size
  }
}

extension Cluster {
  func record(_ taken: BackupTaken, _ context: DecisionContext) throws(Refusal) -> Decision {
    if let why = contradiction(taken) { throw .requestInvalid(why) }
    return context.accepted(.backupTaken(taken))
  }

  /// Returns the reason why this cannot be a backup of the cluster; nil if it can.
  func contradiction(_ taken: BackupTaken) -> String? {
    guard taken.index <= lastIndex else {
      return "the backup has events up to \(taken.index), the log only up to \(lastIndex)"
    }
    return inactiveReason(taken.node)
  }
}
