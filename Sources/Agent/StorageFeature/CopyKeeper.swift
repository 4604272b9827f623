import AgentAPI
import Basics
import Logging
import Membership
import NodeKit
import Platform
import Projections
import Volumes

/// Deletes the copies of volumes that no backup and no transfer needs any more.
struct CopyKeeper: Keeper, FeatureOperation {
  let condition: ConditionID = "volume-copies"
  let duty = "delete unused copies of volumes"
  let longestPass = Duration.seconds(3600)
  let agent: any NodeAccess
  /// When it next asks the cluster which claims have turned their backups off.
  var nextQuestion = Duration.zero

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let folders = VolumeDirectories(directory)
    pass.again(after: .seconds(5))
    try await PersistentCopies(folders).tidy(at: pass.clock.wall)
    for folder in try await TransferDirectory.all(in: folders)
    where try await agent.place(of: folder.volume).way?.group != folder.group {
      try await folder.remove()
    }
    guard pass.clock.time >= nextQuestion else { return }
    try await PersistentCopies(folders).remove(where: isOptedOut)
    nextQuestion = pass.clock.time + .seconds(300)
  }

  private func isOptedOut(_ volume: String) async throws -> Bool {
    do { return try await agent.place(of: volume).isOptedOut == true } catch
      where error.exitStatus.mayPass
    {
      logger.debug("the copy of \(volume) stays until the cluster answers: \(error)")
      return false
    }
  }
}
