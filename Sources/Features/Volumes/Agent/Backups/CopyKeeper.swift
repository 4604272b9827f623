import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections

/// Deletes the copies of volumes that no backup and no transfer needs any more.
struct CopyKeeper: Keeper, FeatureOperation {
  let condition: ConditionID = "volume-copies"
  let duty = "delete unused copies of volumes"
  let longestPass = Duration.seconds(3600)
  let agent: any NodeAccess
  /// When it next asks the cluster which claims have turned their backups off.
  var nextQuestion = Instant.zero

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let directories = VolumeDirectories(directory)
    pass.again(after: .seconds(5))
    try await PersistentCopies(directories).tidy(at: pass.clock.wall)
    for transferDirectory in try await TransferDirectory.all(in: directories)
    where try await agent.place(of: transferDirectory.volume).way?.group != transferDirectory.group
    {
      try await transferDirectory.remove()
    }
    guard pass.clock.now >= nextQuestion else { return }
    try await PersistentCopies(directories).remove(where: isOptedOut)
    nextQuestion = pass.clock.now + .seconds(300)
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
