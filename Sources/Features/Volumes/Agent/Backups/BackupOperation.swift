import Basics
import FeatureKit
import Membership
import NodeKit
import Platform
import Projections

/// Carries out `muster backup` without a file.
struct BackupOperation: FeatureOperation {
  let agent: any NodeAccess

  init(_ agent: any NodeAccess) { self.agent = agent }

  /// Has a round taken, and says what it has saved.
  func run(_ request: RoundRequest, actor: String, report: ProgressHandler) async throws {
    let (node, first) = try await agent.confirmed(to: "take a backup")
    guard let target = first.setup[\.backupTarget] else {
      throw Failure(
        "name a file or a directory for the backup. Or have the cluster and its volumes saved "
          + "regularly: muster set backup.to=TARGET", .usage)
    }
    guard first.setup.takesBackups else {
      throw Failure(
        "this cluster is a rehearsal, and only reads \(target). For backups of its own, name "
          + "another target: muster set backup.to=TARGET", .refused)
    }
    guard request.checksAll == true else {
      let earliest = request.isFresh ? first.lastIndex : first.setup.lastForeignRound
      return try await save(to: target, after: earliest, first, on: node, actor: actor, report)
    }
    let problems = try await FullCheck(agent: agent, cluster: first).run(report)
    for line in problems { report(ProgressLine(progress: "warning: \(line)")) }
    let checked = await node.cluster().lastIndex
    try await save(to: target, after: checked, first, on: node, actor: actor, report)
    guard problems.isEmpty else {
      throw Failure(
        "not all earlier backups were found whole. Check the target's disk. To see which ones "
          + "are still damaged: muster volume list CLAIM", .damaged)
    }
    report(ProgressLine(output: "All backups at the target are whole."))
  }

  /// Has everything saved in rounds that begin after an index.
  private func save(
    to target: BackupTarget, after earliest: UInt64, _ first: Cluster,
    on node: any ControlPlaneAccess, actor: String, _ report: ProgressHandler
  ) async throws {
    report(ProgressLine(progress: "save the volumes and the cluster to \(target)"))
    var cluster = try await round(after: earliest, on: node, actor: actor, report)
    cluster = try await awaitSlow(in: cluster, since: earliest, on: node, report)
    // A backup that began before this command lacks the latest writes.
    let setup = cluster.setup
    if setup.volumes.saved.contains(where: {
      $1.index > earliest && setup.savedRound(of: $0) <= earliest
    }) {
      cluster = try await round(after: cluster.lastIndex, on: node, actor: actor, report)
      cluster = try await awaitSlow(in: cluster, since: earliest, on: node, report)
    }
    guard cluster.setup.backupTargetIndex == first.setup.backupTargetIndex else {
      throw Failure("backup.to changed meanwhile. Repeat the command", .timedOut)
    }
    try await conclude(cluster, since: earliest, report)
  }

  /// Returns the state after a round for all that has begun after an index.
  private func round(
    after earliest: UInt64, on node: any ControlPlaneAccess, actor: String,
    _ report: ProgressHandler
  ) async throws -> Cluster {
    var round: UInt64?
    return try await agent.follow(node, while: "the backup goes on", report) { cluster in
      let state = cluster.setup.volumes
      if round == nil, let start = state.lastStart, start.index > earliest,
        start.value.retried == nil
      {
        round = start.index
      }
      if let round { return state.lastOutcome?.value.after ?? 0 >= round ? cluster : nil }
      guard state.openRound == nil else { return nil }
      do {
        try await agent.append(
          .volume(.backupBegun(RoundStart(after: state.roundIndex, regular: .now))), actor: actor)
      } catch let error as APIError where error.code == .setupRefused {
        // The leader has begun one in the same moment.
      }
      return nil
    }
  }

  /// Returns the state once the backups have ended that a round has left running.
  private func awaitSlow(
    in cluster: Cluster, since index: UInt64, on node: any ControlPlaneAccess,
    _ report: ProgressHandler
  ) async throws -> Cluster {
    let slow = Self.running(in: cluster, unsavedSince: index)
    guard !slow.isEmpty else { return cluster }
    let titles = Self.titles(of: Array(slow.keys), await VolumeQueries(agent).known)
    report(ProgressLine(progress: "waiting for \(titles); all others have ended"))
    return try await agent.follow(node, while: "the backup of \(titles) goes on", report) {
      cluster in
      let left = Self.running(in: cluster, unsavedSince: index)
      return slow.contains { left[$0] == $1 } ? nil : cluster
    }
  }

  /// Returns the rounds in which the backups began that still run, by their names.
  private static func running(in cluster: Cluster, unsavedSince index: UInt64) -> [String: UInt64] {
    let unfinished = cluster.setup.lastRound?.unfinished ?? [:]
    return unfinished.filter { $1.isRunning && cluster.setup.savedRound(of: $0) <= index }
      .mapValues(\.round)
  }

  private static func titles(of names: [String], _ list: VolumeList?) -> String {
    let titles = names.map { name in
      name == SavedData.cluster
        ? "the cluster" : list?.volumes.first { $0.volume == name }?.claim ?? name
    }
    return shortList(titles.sorted())
  }

  // MARK: The account

  private func volumes(in cluster: Cluster, _ report: ProgressHandler) async -> VolumeList? {
    guard cluster.runsKubernetes else { return nil }
    do {
      return try await TimeLimit.require(.seconds(10), of: "the API server") {
        try await VolumeQueries(agent).current(in: cluster)
      }
    } catch {
      report(
        ProgressLine(progress: "warning: it is not known whether all PVCs are saved: \(error)"))
      return await VolumeQueries(agent).known
    }
  }

  private func conclude(_ cluster: Cluster, since index: UInt64, _ report: ProgressHandler)
    async throws
  {
    let setup = cluster.setup
    let list = await volumes(in: cluster, report)
    var outcome = setup.lastRound ?? RoundOutcome(after: 0, time: .now)
    outcome.saved = setup.volumes.saved.keys.sorted().filter { setup.savedRound(of: $0) > index }
      .compactMap(setup.newestBackup)
    for line in Self.warnings(about: outcome.saved, list) {
      report(ProgressLine(progress: "warning: \(line)"))
    }
    let failed = outcome.unfinished.filter { !$0.value.problem.isEmpty }
    let handled = Set(outcome.saved.map(\.name) + failed.keys)
    let rows = list?.volumes.filter { !handled.contains($0.volume) } ?? []
    for entry in list?.notSaved ?? []
    where entry.isForeign || rows.contains(where: { $0.claim == entry.claim }) {
      report(ProgressLine(progress: "not saved: \(entry.claim) (\(entry.reason))"))
    }
    guard outcome.problems.isEmpty else {
      let byText = Dictionary(grouping: failed.keys) { failed[$0]?.problem ?? "" }
      let lines = byText.map { "\n  \(Self.titles(of: $1, list)): \($0)" }
      throw Failure(
        "the backup has \(outcome.content), but these parts failed:\(lines.sorted().joined())\n"
          + "Remove that cause, and then: muster backup")
    }
    // A volume without any backup may be younger than the round.
    let skipped = rows.filter {
      !$0.isOptedOut
        && ([.lost, .moving].contains($0.state) || $0.state == .ready && $0.backup != nil)
    }
    guard skipped.isEmpty else {
      let names = shortList(
        skipped.map { "\($0.claim) (\($0.state == .ready ? "not ready then" : $0.state.rawValue))" }
      )
      throw Failure(
        "the backup has \(outcome.content), but not \(names). See: muster status", .incomplete)
    }
    report(ProgressLine(output: "Saved \(outcome.content)."))
  }

  private static func warnings(about saved: [SavedData], _ list: VolumeList?) -> [String] {
    var lines: [String] = []
    for data in saved {
      let title = titles(of: [data.name], list)
      if data.kind != .consistent { lines.append("\(title)\(data.kind.mark): \(data.reason)") }
      if let found = data.lossTime {
        let subject = data.isLossOfOthers ? "" : "the target had lost backups of \(title): "
        lines.append("at \(found.rfc3339), \(subject)\(data.loss)")
      }
    }
    if case let exposed = saved.filter(\.sharesDisk).map(\.name), !exposed.isEmpty {
      lines.append(
        "the target is on the same disk as \(titles(of: exposed, list)), and is lost with it")
    }
    return lines
  }
}
