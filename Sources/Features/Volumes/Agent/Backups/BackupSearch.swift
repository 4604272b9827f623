import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections

/// Finds the backups of claims at the target.
struct BackupSearch: FeatureOperation {
  /// At most this many earlier volumes are looked into, since each takes a run of restic.
  private static let limit = 20

  let agent: any NodeAccess
  let cluster: Cluster

  /// Returns the backups of a volume, the newest first. Those of other clusters come last.
  func backups(of volume: String) async throws -> [StoredBackup] {
    _ = try VolumeDirectories(directory).path(of: volume)
    let repository = try await VolumeCalls(agent).repository(of: volume, in: cluster.setup)
    try await repository.requireSharedDirectory()
    var all = try await repository.backups()
    let present = await (try agent.controlPlane("list backups")).cluster()
    for place in all.indices { all[place].isOfCopy = all[place].contradictsLog(of: present) }
    return all.counting(in: cluster, at: .now)
      + all.filter { !$0.belongs(to: cluster) }.sorted { $0.time > $1.time }
  }

  /// Returns the backups of the volumes that earlier claims of a name had, the last volume first.
  func earlierBackups(of claim: String, besides own: [String]) async throws -> [[StoredBackup]] {
    let known = cluster.setup.earlierBackups(of: claim, besides: own)
    var found: [[StoredBackup]] = []
    for data in known.prefix(Self.limit) {
      do { found.append(try await backups(of: data.name).filter { $0.claim == claim }) } catch
        where error.exitStatus != .unreachable && (data.claim.isEmpty || !own.isEmpty)
      {
        logger.warning("the backups of the deleted volume \(data.name) cannot be read: \(error)")
      }
    }
    return found.filter { !$0.isEmpty }
  }
}
