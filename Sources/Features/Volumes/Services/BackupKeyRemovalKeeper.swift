import FeatureKit
import Logging
import NodeKit
import Platform
import Projections

/// Takes the keys of backups off a worker. One may be the only copy, so a server gets it first.
struct BackupKeyRemovalKeeper: Keeper {
  let condition: ConditionID = "backup-key"
  let duty = "hand this worker's backup.key to a server"
  let spacing = Duration.seconds(1)
  let directory: DataDirectory
  /// Returns once a server has stored the key.
  let handOver: @Sendable ([UInt8]) async throws -> Void

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let files = BackupKeyFiles(directory)
    let (paths, keys) = try await LocalMachine.read(directory.backupKey) { _ in
      (try files.paths, try files.keys())
    }
    for path in paths {
      if let key = keys[path] { try await handOver(key) }
      try await LocalMachine.change(path) { [directory] in try directory.remove($0) }
      pass.logger.notice("\(path) is deleted, since this is a worker. A server has that key")
    }
  }
}
