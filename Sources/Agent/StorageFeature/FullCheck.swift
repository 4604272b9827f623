import AgentAPI
import Membership
import NodeKit
import Platform
import Projections
import Volumes

/// The first part of `muster backup --check`: this node reads all data at the target. The round
/// that follows sends again what is missing.
struct FullCheck: FeatureOperation {
  let agent: any NodeAccess
  let cluster: Cluster

  /// - Returns: a line for each repository that is damaged, or cannot be checked.
  func run(_ report: ProgressHandler) async throws -> [String] {
    let rows =
      cluster.runsKubernetes ? try await VolumeQueries(agent).current(in: cluster).volumes : []
    let saved = rows.filter { $0.state == .ready && !$0.isOptedOut }.map(\.volume)
    var problems: [String] = []
    for (name, title) in repositories.sorted(by: { $0.key < $1.key }) {
      report(ProgressLine(progress: "read all backups of \(title)"))
      let getsBackup = name == SavedData.cluster || saved.contains(name)
      do {
        let repository = try await VolumeCalls(agent).repository(of: name, in: cluster.setup)
        try await repository.requireSharedFolder()
        // The manual has operators delete the repositories that they need no more.
        if cluster.setup.volumes.deleted[name] != nil, try await !repository.exists() { continue }
        if let damage = try await repository.checkAll(markingAt: getsBackup ? nil : .now) {
          problems.append(escapedForDisplay("\(title): \(damage)"))
        }
      } catch  where error.exitStatus != .unreachable && !Task.isCancelled {
        problems.append("\(title) is not checked: \(error)")
      }
    }
    return problems
  }

  /// The titles of those that the log knows at the present target, by their names.
  private var repositories: [String: String] {
    let setup = cluster.setup
    let known = setup.volumes.saved.merging(setup.volumes.deleted) { saved, _ in saved }
    return known.filter { $1.index > setup.backupTargetIndex }.mapValues { entry in
      let data = entry.value
      if data.name == SavedData.cluster { return "the cluster" }
      return data.claim.isEmpty ? data.name : "\(data.claim) (\(data.name))"
    }
  }
}
