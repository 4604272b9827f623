import AgentAPI
import Basics
import KubernetesObjects
import Logging
import Membership
import NodeKit
import NodeOptions
import PlainText
import Platform
import Projections
import VolumeRules

/// Begins the restores that claims ask for with muster/restore-after, once their machine is fenced.
/// They are planned and carried out like those of `muster volume restore`.
struct AutomaticRestorer: Keeper, FeatureOperation {
  private static let lookInterval = Duration.seconds(1)

  let condition: ConditionID = "automatic-restore"
  let duty = "restore the volumes of machines that are off"
  let longestPass = Duration.seconds(900)
  let agent: any NodeAccess
  /// By claims.
  private var attempts: [[String]: RestoreAttempts] = [:]
  /// Why the last try did not begin, likewise.
  private var problems: [[String]: String] = [:]

  init(_ agent: any NodeAccess) { self.agent = agent }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    pass.again(after: Self.lookInterval)
    let node = try agent.controlPlane("restore volumes")
    let cluster = await node.cluster()
    let hasFence = cluster.setup.failover.outages.values.contains { $0.fence != nil }
    guard hasFence || !attempts.isEmpty, await node.isLeading() else {
      attempts = [:]
      problems = [:]
      return
    }
    let restores = node.observation?.currentObjects.automaticRestores(in: cluster, at: .now) ?? []
    for restore in restores {
      let claims = restore.claims
      var own = attempts[claims] ?? RestoreAttempts()
      if let action = own.next(for: restore, at: pass.clock.now) {
        problems[claims] = nil
        do { try await begin(action, restore, refusal: own.refusal) } catch {
          problems[claims] = "\(error)"
          // A dead machine may have run the API server that answered until now.
          if error.exitStatus != .refused { own.retrySoon(after: pass.clock.now) }
        }
      }
      attempts[claims] = own.count > 0 ? own : nil
      if own.count == 0 { problems[claims] = nil }
      let failure = cluster.setup.volumes.placements[restore.volumes[0].fullName]?.value.problem
      if let refusal = own.refusal {
        pass.report(alert(aboutUnplaced: restore, refusal))
      } else if restore.step == .restore,
        let problem = problems[claims] ?? (own.count > 1 ? failure : nil), !problem.isEmpty
      {
        pass.report(alert(about: claims, problem))
      }
    }
  }

  private func begin(
    _ action: RestoreAttempts.Action, _ restore: AutomaticRestore, refusal: String?
  ) async throws {
    switch action {
    case .restore(let node): try await begin(restore, on: node)
    case .withdraw:
      let state = try await agent.confirmed(to: "restore volumes").cluster.setup.volumes
      guard let group = state.transfers[restore.volumes[0].fullName]?.value.group,
        let step = state.failure(of: group.id, because: refusal ?? "")
      else { return }
      try await agent.append(
        .volume(.advanced(step)), actor: settings.name, reason: "another node gets a try")
    }
  }

  private func begin(_ restore: AutomaticRestore, on node: String) async throws {
    let cluster = try await agent.confirmed(to: "restore volumes").cluster
    let planner = TransferPlanner(agent)
    var change = VolumeChange(.restore, claims: restore.claims)
    change.node = node
    let plans = try await planner.plans(for: change, planner.check(restore.claims, in: cluster))
    let backups = plans.compactMap(\.backup)
    if let objection = restore.objection(
      to: backups, besides: plans.flatMap(\.damaged), in: cluster)
    {
      throw Failure(objection, .refused)
    }
    let reason = restore.reason(for: backups, in: cluster)
    for var transfer in plans.map(\.transfer) {
      transfer.outage = restore.outage
      try await agent.append(.volume(.moving(transfer)), actor: settings.name, reason: reason)
    }
    logger.notice("\(shortList(restore.claims)) is being restored, since \(reason)")
  }

  private func alert(aboutUnplaced restore: AutomaticRestore, _ refusal: String) -> Alert {
    let claims = restore.claims.joined(separator: " ")
    return Alert(
      condition, of: restore.claims[0],
      text: "muster has restored \(shortList(restore.claims)), but "
        + VolumeEvent.recordable(refusal),
      fix: "remove that cause, bring \(restore.member.name) back, or choose another node: muster "
        + "volume move --cancel \(claims) && muster volume restore \(claims) --node NODE")
  }

  private func alert(about claims: [String], _ reason: String) -> Alert {
    Alert(
      condition, of: claims[0],
      text: "muster has not restored \(shortList(claims)) by itself: "
        + VolumeEvent.recordable(reason),
      fix: "remove that cause, and muster tries again. To see what a restore would take: muster "
        + "volume restore --dry-run \(claims.joined(separator: " "))")
  }
}
