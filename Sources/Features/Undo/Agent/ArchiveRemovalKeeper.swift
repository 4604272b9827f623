import FeatureKit
import NodeKit
import Platform
import Projections

/// Removes the archive of a node that has become a worker.
struct ArchiveRemovalKeeper: Keeper {
  let condition: ConditionID = "history-removal"
  let duty = "remove the history of objects from this worker"
  let directory: DataDirectory

  func pass(_ pass: inout KeeperPass) async throws {
    guard try await LocalMachine.status(of: directory.objectHistory) != nil else { return }
    try await LocalMachine.change(directory.objectHistory) { try directory.removeTree($0) }
  }
}
