import Basics
package import FeatureKit
package import Membership
import NodeKit
import Platform
import Projections

/// Tries a new target for backups.
package struct TargetCheck: FeatureOperation {
  package let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  /// Throws unless backups can go where a plan says. It creates the cluster's repository there.
  /// - Returns: notes for the operator.
  package func check(_ plan: RolloutPlan, in cluster: Cluster) async throws -> [String] {
    let keys = [SettingKey.backupTarget, SettingKey.backupKey, SettingKey.backupCredentials]
    guard plan.changes.contains(where: { keys.contains($0.key) }) else { return [] }
    var setup = cluster.setup
    for change in plan.changes {
      setup.settings[change.key] = change.value.map { .init($0, at: 0) }
    }
    guard let target = setup[\.backupTarget] else { return [] }
    let isNew = target != cluster.setup[\.backupTarget]
    do {
      if isNew { try requireHost(in: target) }
      if target.isDirectory { try await requireMounted(target) }
      let repository = try await VolumeCalls(agent).repository(of: SavedData.cluster, in: setup)
      try await repository.prepare()
      guard isNew, let warning = try await warning(ofOthersIn: repository, cluster) else {
        return []
      }
      guard plan.isForced else {
        throw Failure(
          "\(target) \(warning). Choose another bucket or directory, or add --force", .refused)
      }
      return ["warning: --force also accepts that \(target) \(warning)"]
    } catch {
      throw Failure("nothing was changed: \(error)", error.exitStatus)
    }
  }

  /// restic would take the BUCKET of `s3://BUCKET/PATH` for a host.
  private func requireHost(in target: BackupTarget) throws {
    let rest = target.description.trimmingPrefix("s3://")
    guard target.description.hasPrefix("s3://"),
      !rest.prefix(while: { $0 != "/" }).contains(where: ".:".contains)
    else { return }
    throw Failure(
      "\(target) lacks a server. For AWS, write s3:https://s3.REGION.amazonaws.com/\(rest)", .usage)
  }

  private func requireMounted(_ target: BackupTarget) async throws {
    guard try await ResticRepository.targetHas("\(target)/.") else {
      throw Failure("there is no directory \(target). Create it, or mount its disk", .usage)
    }
    try await LocalMachine.read(target.description) { [directory] in
      _ = try BackupDisk(of: $0, for: directory)
    }
  }

  /// After the loss of all machines, a restore would have to choose between the two clusters.
  private func warning(ofOthersIn repository: ResticRepository, _ cluster: Cluster) async throws
    -> String?
  {
    let all = try await repository.backups()
    let isOwn = all.contains {
      cluster.setup.isRehearsal ? $0.cluster == cluster.id.description : $0.belongs(to: cluster)
    }
    guard !isOwn, let newest = all.map(\.time).max() else { return nil }
    return "has backups of another cluster, the newest of \(newest.rfc3339)"
  }
}
