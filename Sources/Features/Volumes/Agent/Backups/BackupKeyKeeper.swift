import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections

/// Has a server's `backup.key` be the cluster's, so that one key opens all backups.
struct BackupKeyKeeper: Keeper, FeatureOperation {
  let condition: ConditionID = "backup-key"
  let duty = "store the cluster's backup.key"
  let spacing = Duration.seconds(1)
  let agent: any NodeAccess
  let log: any ClusterLog
  /// The key that it has stored. An operator may then put the next one there, for `muster set`.
  var stored: Digest?

  var signals: [VersionSignal] { [log.applied] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    guard let digest = await log.cluster().setup[\.backupKey], digest != stored else { return }
    let key = try await agent.settingFile(digest)
    let node = pass.node
    let hadOther = try await LocalMachine.change(directory.backupKey) { [directory] path in
      // The operator keeps that key elsewhere.
      guard FileStatus(path)?.kind != .link else { return false }
      let own = try directory.read(path)
      guard own.flatMap(BackupKey.init)?.file != key else { return false }
      if let own { try BackupKeyFiles(directory).setAside(own, of: node) }
      try directory.write(key, to: path)
      return own != nil
    }
    if hadOther {
      pass.logger.notice("backup.key is now the cluster's. The earlier one is in backup-keys/")
    }
    stored = digest
  }
}
