import AgentAPI
package import Membership
package import NodeKit
import Platform
import Projections
import Volumes

/// Tries a new target for backups, and carries out `muster backup` without a file.
package struct BackingUp: FeatureOperation {
  package let agent: any NodeAccess

  package init(_ agent: any NodeAccess) { self.agent = agent }

  /// Throws unless backups can go where a plan says. It creates the cluster's repository there.
  package func check(_ plan: RolloutPlan, in cluster: Cluster) async throws {
    let keys = [SettingKey.backupTarget, SettingKey.backupKey, SettingKey.backupCredentials]
    guard plan.changes.contains(where: { keys.contains($0.key) }) else { return }
    var setup = cluster.setup
    for change in plan.changes {
      setup.settings[change.key] = change.value.map { .init($0, at: 0) }
    }
    guard let target = setup[\.backupTarget] else { return }
    do {
      if target.isFolder, try await !ResticRepository.targetHas("\(target)/.") {
        throw Failure("there is no folder \(target). Create it, or mount its disk", .usage)
      }
      let repository = try await VolumeCalls(agent).repository(of: SavedData.cluster, in: setup)
      try await repository.prepare()
      // A restore takes the newest backup, which would then be that of this cluster.
      guard cluster.setup.volumes.saved.isEmpty, !plan.isForced,
        cluster.setup[\.backupTarget] == nil,
        let other = try await repository.snapshots().first, other.cluster != cluster.id.description
      else { return }
      throw Failure(
        "\(target) has backups of another cluster, the newest of \(other.time.rfc3339). Choose "
          + "another bucket or folder, or add --force", .refused)
    } catch {
      throw Failure("nothing was changed: \(error)", error.exitStatus)
    }
  }

  /// Has a round taken, and says what it has saved.
  func run(_ request: RoundRequest, actor: String, report: ProgressHandler) async throws {
    let (node, first) = try await agent.confirmed(to: "take a backup")
    guard let target = first.setup[\.backupTarget] else {
      throw Failure(
        "name a file or a folder for the backup. Or have the cluster and its volumes saved "
          + "regularly: muster set backup.to=TARGET", .usage)
    }
    report(ProgressLine(progress: "save the volumes and the cluster to \(target)"))
    let earliest = request.isFresh ? first.lastIndex : first.setup.backupTargetIndex
    var round: UInt64?
    let outcome = try await agent.follow(node, while: "the backup goes on", report) {
      cluster -> RoundOutcome? in
      let state = cluster.setup.volumes
      if round == nil, let start = state.lastStart, start.index > earliest,
        start.value.retried == nil
      {
        round = start.index
      }
      if let round, let outcome = state.lastOutcome?.value, outcome.after >= round {
        return outcome
      }
      if round == nil, state.openRound == nil {
        let start = RoundStart(after: state.roundIndex, regular: .now)
        do {
          try await agent.append(.volume(.backupBegun(start)), actor: actor)
        } catch let error as APIError where error.code == "setup-refused" {
          // The leader has begun one in the same moment.
        }
      }
      return nil
    }
    if first.runsKubernetes, let warning = await warningOfOtherClaims() {
      report(ProgressLine(progress: "warning: \(warning)"))
    }
    try await conclude(outcome, report)
  }

  /// Returns nil only if all bound claims are known to have volumes of muster's.
  private func warningOfOtherClaims() async -> String? {
    do {
      let others = try await TimeLimit.require(.seconds(10), of: "the API server") {
        try await VolumeQueries(agent).objects().others
      }
      guard !others.isEmpty else { return nil }
      return "the backup lacks \(shortList(others)): muster saves only volumes that it has made"
    } catch {
      return "it is not known whether claims have volumes that muster does not save: \(error)"
    }
  }

  private func conclude(_ outcome: RoundOutcome, _ report: ProgressHandler) async throws {
    let rows = await VolumeQueries(agent).known?.volumes ?? []
    for data in outcome.saved where data.kind != .consistent {
      let claim = rows.first { $0.volume == data.name }?.claim ?? data.name
      report(ProgressLine(progress: "warning: \(claim)\(data.kind.mark): \(data.reason)"))
    }
    let subject = outcome.content
    guard outcome.problems.isEmpty else {
      let lines = outcome.problems.sorted { $0.key < $1.key }.map { key, problem in
        "\n  \(RoundOutcome.part(key)): \(problem)"
      }
      throw Failure(
        "the backup has \(subject), but these parts failed:\(lines.joined())\nRemove that cause, "
          + "and then: muster backup")
    }
    guard !outcome.saved.isEmpty else {
      throw Failure("backup.to changed meanwhile. Repeat the command", .timedOut)
    }
    let skipped = rows.filter { row in
      [.lost, .moving].contains(row.state) && !row.isOptedOut
        && !outcome.saved.contains { $0.name == row.volume }
    }
    guard skipped.isEmpty else {
      let names = shortList(skipped.map { "\($0.claim) (\($0.state.rawValue))" })
      throw Failure("the backup has \(subject), but not \(names). See: muster status", .incomplete)
    }
    report(ProgressLine(output: "Saved \(subject)."))
  }
}
