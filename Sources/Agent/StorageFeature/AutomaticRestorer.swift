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
  /// The attempts for one group in one outage.
  private struct Attempts {
    var count = 0
    var next = Instant.zero
    /// Why the last one did not begin.
    var problem: String?
  }

  private static let lookInterval = Duration.seconds(1)
  /// The pause after an attempt doubles from the first to the second.
  private static let retryPauses = Duration.seconds(10)...Duration.seconds(300)

  let condition: ConditionID = "automatic-restore"
  let duty = "restore the volumes of machines that are off"
  let longestPass = Duration.seconds(900)
  let agent: any NodeAccess
  /// By claims.
  private var attempts: [[String]: Attempts] = [:]

  init(_ agent: any NodeAccess) { self.agent = agent }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    pass.again(after: Self.lookInterval)
    let node = try agent.controlPlane("restore volumes")
    let cluster = await node.cluster()
    guard cluster.setup.failover.outages.values.contains(where: { $0.fence != nil }),
      await node.isLeading()
    else { return attempts = [:] }
    let restores = node.observation?.currentObjects.automaticRestores(in: cluster, at: .now) ?? []
    for restore in restores where restore.step == .restore {
      var own = attempts[restore.claims] ?? Attempts()
      if pass.clock.now >= own.next {
        var pause = Self.retryPauses.lowerBound * (1 << min(own.count, 8))
        own.problem = nil
        do { try await begin(restore) } catch {
          own.problem = "\(error)"
          // A dead machine may have run the API server that answered until now.
          if error.exitStatus != .refused { pause = Self.retryPauses.lowerBound }
        }
        own.count += 1
        own.next = pass.clock.now + min(pause, Self.retryPauses.upperBound)
        attempts[restore.claims] = own
      }
      let failure = cluster.setup.volumes.placements[restore.volumes[0].fullName]?.value.problem
      if let problem = own.problem ?? (own.count > 1 ? failure : nil), !problem.isEmpty {
        pass.report(alert(about: restore.claims, problem))
      }
    }
  }

  private func begin(_ restore: AutomaticRestore) async throws {
    let cluster = try await agent.confirmed(to: "restore volumes").cluster
    let planner = TransferPlanner(agent)
    let change = VolumeChange(.restore, claims: restore.claims)
    let plans = try await planner.plans(for: change, planner.check(restore.claims, in: cluster))
    let backups = plans.compactMap(\.backup)
    if let objection = restore.objection(to: backups) { throw Failure(objection, .refused) }
    let reason = restore.reason(for: backups, in: cluster)
    for var transfer in plans.map(\.transfer) {
      transfer.outage = restore.outage
      try await agent.append(.volume(.moving(transfer)), actor: settings.name, reason: reason)
    }
    logger.notice("\(shortList(restore.claims)) is being restored, since \(reason)")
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
