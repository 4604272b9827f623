import Basics
import FeatureKit
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections
import Rules

/// Carries out `muster volume move` and `restore`. It checks, appends one event for each volume and
/// then only watches: the leader's `TransferController` takes the steps.
struct TransferOperation: FeatureOperation {
  let agent: any NodeAccess
  /// Whether no operator sees the output. Then the events' reasons have the plans, and it does not
  /// wait for the pods, which have alerts of their own.
  var isUnattended = false

  init(_ agent: any NodeAccess) { self.agent = agent }

  func run(_ change: VolumeChange, actor: String, report: ProgressHandler) async throws {
    let (node, cluster) = try await agent.confirmed(to: "change volumes")
    if change.action == .cancel {
      return try await TransferCanceller(agent: agent, change: change, actor: actor).run(report)
    }
    let plans: [TransferPlanner.PlannedTransfer]
    let check: TransferCheck
    let new: NewClaims
    do {
      new = try await NewClaims(for: change, agent)
      let planner = TransferPlanner(agent, adding: new.volumes)
      check = try await planner.check(change.claims, in: cluster)
      plans = new.completing(try await planner.plans(for: change, check))
      if !change.isForced, !isUnattended { try requireNoDataLeft(by: plans, check) }
    } catch {
      let isRefusal = error is TransferCheck.Obstacle
      throw Failure("nothing was changed: \(error)", isRefusal ? .refused : error.exitStatus)
    }
    guard !plans.isEmpty else {
      return report(ProgressLine(output: "\(change.node ?? "That node") has that data already."))
    }
    var lines = plans.map(\.sentence)
    if !check.endingPods.isEmpty {
      lines.append(
        "these pods are deleted, and their successors wait: \(shortList(check.endingPods))")
    }
    if case let pods = check.endingPodsOfJobs, !pods.isEmpty {
      lines.append(
        "warning: the Job of \(shortList(pods)) counts that as a failure, and "
          + "ends for good at its backoffLimit")
    }
    if case let pods = check.endingPodsWithEmptyDir, !pods.isEmpty {
      lines.append("the files in the emptyDir of \(shortList(pods)) are lost")
    }
    guard !change.isDryRun else {
      return report(ProgressLine(output: lines.joined(separator: "\n")))
    }
    for line in lines { report(ProgressLine(progress: line)) }
    do { try await new.create(for: plans) } catch {
      try await new.withdraw()
      throw error
    }
    for plan in plans {
      try await agent.append(
        .volume(.moving(plan.transfer)), actor: actor, reason: reason(for: plan, of: change))
    }
    let transfers = plans.map(\.transfer)
    let outcome = try await follow(transfers, on: node, report)
    var failures = outcome.failures
    guard !failures.isEmpty else {
      if !isUnattended {
        try await requireArrival(of: transfers, check, isForced: change.isForced, actor, report)
      }
      let end = change.isForced || isUnattended ? "." : ", where its pods start."
      for line in outcome.arrivals { report(ProgressLine(output: line + end)) }
      return
    }
    for line in outcome.arrivals { report(ProgressLine(output: line + ".")) }
    do { try await new.withdraw() } catch {
      failures.append("The new PVCs are not deleted: \(error)")
    }
    failures += await adviceAfterFailedRead(in: transfers, node)
    throw Failure(failures.joined(separator: "\n") + "\nSee: muster volume list")
  }

  private func requireNoDataLeft(
    by plans: [TransferPlanner.PlannedTransfer], _ check: TransferCheck
  ) throws {
    for transfer in plans.map(\.transfer) {
      let target = check.cluster.name(of: transfer.to)
      if transfer.from != target { try check.requireNoDataLeft(whenGoingTo: target) }
    }
  }

  private func reason(for plan: TransferPlanner.PlannedTransfer, of change: VolumeChange) -> String
  {
    guard isUnattended else { return change.reason }
    let text = "\(change.reason): \(plan.sentence.replacing("\n", with: "; "))"
    return String(decoding: text.utf8.prefix(1000), as: UTF8.self)
  }

  /// The check comes with a backup of the present data, which the same command would then take.
  private func adviceAfterFailedRead(in transfers: [VolumeTransfer], _ node: any ControlPlaneAccess)
    async -> [String]
  {
    let failedReads = await node.cluster().setup.failedReads
    for transfer in transfers where failedReads[transfer.original ?? transfer.volume] != nil {
      guard case .backup(let id) = transfer.origin else { continue }
      return [
        "Further backups may follow at once, with a check of the older ones. To try the same one "
          + "again, give: --snapshot \(id.prefix(8))"
      ]
    }
    return []
  }

  // MARK: Transfers that are under way

  /// - Returns: a line for each.
  private func follow(
    _ transfers: [VolumeTransfer], on node: any ControlPlaneAccess, _ report: ProgressHandler
  ) async throws -> (arrivals: [String], failures: [String]) {
    _ = try await agent.confirmed(to: "follow the volumes, which go on")
    let activity = "the data is on its way, or the pods are ending"
    let cluster = try await agent.follow(node, while: activity, report) { cluster in
      let isMoving = transfers.contains { cluster.setup.volumes.transfers[$0.volume]?.value == $0 }
      return isMoving ? nil : cluster
    }
    var arrivals: [String] = []
    var failures: [String] = []
    for transfer in transfers {
      guard let placement = cluster.setup.volumes.placements[transfer.volume]?.value else {
        continue
      }
      guard placement.problem.isEmpty else {
        let state = transfer.isRestore ? "is not restored, and stays" : "stays"
        failures.append("\(transfer.claim) \(state) on \(placement.node): \(placement.problem)")
        continue
      }
      try await awaitObject(of: placement)
      let state = transfer.isRestore ? "is restored on" : "is on"
      arrivals.append("\(transfer.claim) \(state) \(placement.node)")
    }
    return (arrivals, failures)
  }

  /// Throws unless the applications have the data. A move whose pods cannot run is taken back.
  private func requireArrival(
    of transfers: [VolumeTransfer], _ check: TransferCheck, isForced: Bool, _ actor: String,
    _ report: ProgressHandler
  ) async throws {
    do {
      try await ArrivalCheck(agent).require(
        volumes: transfers.map(\.volume), pods: isForced ? nil : check.returningPodCount)
    } catch {
      let moves = transfers.filter { !$0.isRestore && $0.origin != .alreadyThere }
      if error is ArrivalCheck.Unschedulable, !moves.isEmpty, !check.endingPods.isEmpty {
        try await takeBack(moves, because: "\(error)", actor, report)
      }
      guard error.exitStatus != .damaged else { throw error }
      let nodes = Set(transfers.map { check.cluster.name(of: $0.to) }).sorted()
      let claims = transfers.map(\.claim)
      let next =
        error is ArrivalCheck.Unschedulable
        ? "Remove that cause, or take the data to a node that fits: muster volume move "
          + "\(claims.joined(separator: " ")) NODE"
        : "See: muster kubectl get pods --namespace \(claims[0].prefix { $0 != "/" })"
      throw Failure(
        "the data of \(shortList(claims)) is on \(shortList(nodes)), but \(error). \(next)",
        .incomplete)
    }
  }

  private func takeBack(
    _ moves: [VolumeTransfer], because reason: String, _ actor: String, _ report: ProgressHandler
  ) async throws -> Never {
    report(ProgressLine(progress: "the move is taken back, since \(reason)"))
    for (node, own) in Dictionary(grouping: moves, by: \.from).sorted(by: { $0.key < $1.key }) {
      var change = VolumeChange(.move, claims: own.map(\.claim))
      change.node = node
      change.isForced = true
      change.reason = "the scheduler did not place its pods"
      do { try await run(change, actor: actor, report: report) } catch {
        throw Failure("\(reason), and the way back to \(node) has failed: \(error)")
      }
    }
    throw Failure(
      "the move was taken back, since \(reason). Choose another node; to move it all the same, "
        + "add --force", .refused)
  }

  /// Waits some seconds until Kubernetes shows the volume on its node, for the next command.
  private func awaitObject(of placement: VolumePlacement) async throws {
    let deadline = Deadline(after: .seconds(15))
    while !deadline.hasPassed {
      let cached = try agent.controlPlane("follow volumes").observation
      if cached?.hasSettled(placement.volume, on: placement.node) == true { return }
      try await Task.sleep(for: .milliseconds(50))
    }
  }

}
