import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections
import Rules

/// Reads all data of repositories at the target, on this node. For a volume that gets backups, the
/// next one sends again what is missing.
struct FullCheck: FeatureOperation {
  let agent: any NodeAccess
  let cluster: Cluster

  private var setup: KubernetesSetup { cluster.setup }

  /// Checks all repositories, for `muster backup --check`.
  /// - Returns: a line for each that is damaged, or cannot be checked.
  func run(_ report: ProgressHandler) async throws -> [String] {
    let rows = try await rows()
    let state = setup.volumes
    // The log of a restored cluster lacks the volumes that were first saved in the last round.
    let names = Set(rows.map(\.volume)).union(state.saved.keys).union(state.deleted.keys)
    var problems: [String] = []
    for row in rows where getsBackups(row.volume, among: rows) {
      if let problem = await doubtCopy(of: row) { problems.append(problem) }
    }
    for name in names.sorted() {
      if let problem = try await check(name, among: rows, report) { problems.append(problem) }
    }
    return problems
  }

  /// Checks the repositories that a restore could not read, and that no backup will check.
  /// - Returns: a line for each that is damaged, or cannot be checked.
  func runAfterFailedReads() async throws -> [String] {
    guard !setup.newFailedReads.isEmpty else { return [] }
    let rows = try await rows()
    var problems: [String] = []
    for name in setup.newFailedReads where !getsBackups(name, among: rows) {
      let problem = try await check(name, among: rows) { logger.notice("\($0.progress ?? "")") }
      if let problem { problems.append(problem) }
    }
    return problems
  }

  /// Has the backup that follows compare all of a volume's local copy.
  /// - Returns: why it will not.
  private func doubtCopy(of row: VolumeList.Row) async -> String? {
    guard let member = Member.named(row.node, in: cluster), member.hasVolumeJobs else {
      return nil
    }
    do {
      _ = try await VolumeCalls(agent).perform(VolumeRequest(.doubtCopy, row.volume), on: member)
      return nil
    } catch {
      return "\(row.claim): its local copy is not compared (\(error))"
    }
  }

  private func rows() async throws -> [VolumeList.Row] {
    cluster.runsKubernetes ? try await VolumeQueries(agent).current(in: cluster).volumes : []
  }

  private func getsBackups(_ name: String, among rows: [VolumeList.Row]) -> Bool {
    guard let row = rows.first(where: { $0.volume == name }) else {
      return name == SavedData.cluster
    }
    let isUp = Member.named(row.node, in: cluster).map { !setup.isDown($0) } ?? false
    return row.state == .ready && !row.isOptedOut && isUp
  }

  private func check(_ name: String, among rows: [VolumeList.Row], _ report: ProgressHandler)
    async throws -> String?
  {
    let title = title(of: name, among: rows)
    do {
      let repository = try await VolumeCalls(agent).repository(of: name, in: setup)
      try await repository.requireSharedDirectory()
      // The others may have gone to an earlier target, or an operator may have deleted them.
      let mustExist = setup.newestBackup(of: name) != nil
      if !mustExist, try await !repository.exists() { return nil }
      report(ProgressLine(progress: "read all backups of \(title)"))
      let now: Timestamp? = getsBackups(name, among: rows) ? nil : .now
      return try await repository.checkAll(markingAt: now).map {
        escapedForDisplay("\(title): \($0)")
      }
    } catch  where error.exitStatus != .unreachable && !Task.isCancelled {
      return "\(title): the check has failed (\(error))"
    }
  }

  private func title(of name: String, among rows: [VolumeList.Row]) -> String {
    if name == SavedData.cluster { return "the cluster" }
    let recorded = (setup.volumes.saved[name] ?? setup.volumes.deleted[name])?.value.claim
    let claim = rows.first { $0.volume == name }?.claim ?? recorded ?? ""
    return claim.isEmpty ? name : "\(claim) (\(name))"
  }
}
