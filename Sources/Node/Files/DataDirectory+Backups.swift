// The files that backups and restores keep in a data directory.

import Basics
package import Membership
package import Platform

extension DataDirectory {
  /// The mount points to which backups went, one in each line.
  package var backupDisks: String { path + "/backup-disks" }

  /// The backup files that a server takes by itself. They have the cluster's keys.
  package var localBackups: String { Self.absolute(path) + "/" + Self.localBackupsName }
  /// The name of that directory, also in an archived log.
  package static let localBackupsName: String = "automatic-backups"

  /// Exists from a restore's first change until its node exists.
  package var unfinishedRestore: String { path + "/restore.tmp" }

  /// Keeps an agent from forming an empty cluster where an operator expects a restored one, and
  /// removes what a restore left that got as far as its node.
  /// - Throws: `Failure` with exit code 3.
  package func requireFinishedRestore() throws(Failure) {
    guard exists(unfinishedRestore) else { return }
    guard exists(nodeFile) else {
      throw Failure(
        "a restore into \(path) did not finish, and the agent would begin an empty cluster. Run "
          + "the same muster restore again; to begin without the backup, move \(path) aside",
        .dangerous)
    }
    try removeTree(unfinishedRestore)
  }

  /// Returns the path of the file for `inheritedRelease`, which ends with the node's identity.
  package static func inheritedReleasePath(in identity: String) -> String {
    identity + "/kubernetes-release"
  }

  /// The release of Kubernetes in the cluster that this one succeeds, until this node runs one.
  package var inheritedRelease: KubernetesRelease? {
    // Most nodes have no such file. An unreadable one names no release either.
    let bytes = try? read(Self.inheritedReleasePath(in: identity))
    return bytes.flatMap { KubernetesRelease(String(decoding: $0, as: UTF8.self)) }
  }
}

extension DataDirectory {
  /// The cluster's backup on its way to the target, or back from it.
  package var backupInTransit: String { path + "/" + Self.transitDirectory }
  package static let transitDirectory: String = "backup-in-transit"
  package var resticCache: String { Self.absolute(path) + "/restic-cache" }

  /// Exists after a restore from a target, until all volumes are back. It lists those that are.
  package var restoredVolumes: String { path + "/restored-volumes" }
}
