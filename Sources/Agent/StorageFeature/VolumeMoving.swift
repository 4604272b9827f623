import AgentAPI
import Controllers
import KubernetesClient
import KubernetesObjects
import Membership
import NodeKit
import NodeOptions
import Platform
import Projections

/// Carries out `muster volume move` and `restore`. It checks, appends one event for each volume and
/// then only watches: the leader's `TransferController` takes the steps.
struct VolumeMoving: FeatureOperation {
  let agent: any NodeAccess

  init(_ agent: any NodeAccess) { self.agent = agent }

  func run(_ change: VolumeChange, actor: String, report: ProgressHandler) async throws {
    let (node, cluster) = try await agent.confirmed(to: "change volumes")
    if change.action == .cancel {
      return try await cancel(change, in: cluster, actor: actor, report)
    }
    let plans: [TransferPlanning.Planned]
    let check: TransferCheck
    do {
      check = try await TransferPlanning(agent).check(change.claims, in: cluster)
      plans = try await TransferPlanning(agent).plans(for: change, check)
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
    guard !change.isDryRun else {
      return report(ProgressLine(output: lines.joined(separator: "\n")))
    }
    for line in lines { report(ProgressLine(progress: line)) }
    for plan in plans {
      try await agent.append(
        .volume(.moving(plan.transfer)), actor: actor, reason: change.reason)
    }
    try await follow(plans.map(\.transfer), on: node, report)
  }

  // MARK: Transfers that are under way

  private func follow(
    _ transfers: [VolumeTransfer], on node: any ControlPlaneAccess, _ report: ProgressHandler
  )
    async throws
  {
    _ = try await agent.confirmed(to: "follow the volumes, which go on")
    let activity = "the pods are ending, or the data is on its way"
    let cluster = try await agent.follow(node, while: activity, report) { cluster in
      let isMoving = transfers.contains { cluster.setup.volumes.transfers[$0.volume]?.value == $0 }
      return isMoving ? nil : cluster
    }
    var failures: [String] = []
    for transfer in transfers {
      guard let placement = cluster.setup.volumes.placements[transfer.volume]?.value else {
        continue
      }
      guard placement.problem.isEmpty else {
        failures.append("\(transfer.claim) stays on \(placement.node): \(placement.problem)")
        continue
      }
      try await awaitObject(of: placement)
      let state = transfer.isRestore ? "is restored on" : "is on"
      report(
        ProgressLine(output: "\(transfer.claim) \(state) \(placement.node), where its pods start."))
    }
    guard failures.isEmpty else {
      throw Failure(failures.joined(separator: "\n") + "\nSee: muster volume list")
    }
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

  private func cancel(
    _ change: VolumeChange, in cluster: Cluster, actor: String, _ report: ProgressHandler
  ) async throws {
    let state = cluster.setup.volumes
    for claim in change.claims {
      guard let transfer = state.transfers.values.first(where: { $0.value.claim == claim }) else {
        throw Failure("\(quoted(claim)) is not being moved. See: muster volume list", .refused)
      }
      // Only the transfer knows how to finish that.
      let volume = try await agent.kubernetes.get(
        PersistentVolume.self, named: transfer.value.volume)
      guard volume?.followsLabel == true else {
        throw Failure(
          "the object of \(claim) is being replaced. Repeat the command in a moment; if that "
            + "stays, see: muster status", .timedOut)
      }
      let end = state.end(of: transfer, in: cluster, problem: "\(actor) cancelled it")
      try await agent.append(.volume(end), actor: actor, reason: change.reason)
      report(ProgressLine(output: "\(claim) stays on \(transfer.value.from)."))
    }
  }
}
