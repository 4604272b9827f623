import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections
import Rules

/// Begins the restores that claims ask for with muster/restore-after, once their machine is fenced.
/// They are planned and carried out like those of `muster volume restore`.
struct AutomaticRestoreKeeper: Keeper, FeatureOperation {
  /// When a group of claims may get its next try.
  private struct Retry {
    var time: Instant
    var pause: Duration
    /// Why the last try did not begin; nil if it did.
    var problem: String?
  }

  private static let lookInterval = Duration.seconds(1)
  /// The pause between two tries doubles from the first to the second.
  private static let pauses = Duration.seconds(10)...Duration.seconds(300)

  let condition: ConditionID = "automatic-restore"
  let duty = "restore the volumes of machines that are off"
  let longestPass = Duration.seconds(900)
  let agent: any NodeAccess
  /// By claims.
  private var retries: [[String]: Retry] = [:]

  init(_ agent: any NodeAccess) { self.agent = agent }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    pass.again(after: Self.lookInterval)
    let node = try agent.controlPlane("restore volumes")
    let cluster = await node.cluster()
    let hasFence = cluster.setup.failover.outages.values.contains { $0.fence != nil }
    guard hasFence, await node.isLeading() else { return retries = [:] }
    let restores = node.observation?.currentObjects.automaticRestores(in: cluster, at: .now) ?? []
    for restore in restores {
      let claims = restore.claims
      if restore.outage == nil { retries[claims] = nil }
      guard restore.step == .restore else { continue }
      if pass.clock.now >= retries[claims]?.time ?? .zero {
        retries[claims] = await attempt(restore, after: retries[claims]?.pause, on: pass.clock)
        // The transfer that has begun has an alert of its own.
        guard retries[claims]?.problem != nil else { continue }
      }
      if let problem = retries[claims]?.problem ?? restore.failure {
        pass.report(alert(about: claims, problem))
      }
    }
  }

  private func attempt(
    _ restore: AutomaticRestore, after earlier: Duration?, on clock: any ServiceClock
  ) async -> Retry {
    var pause = earlier.map { min($0 * 2, Self.pauses.upperBound) } ?? Self.pauses.lowerBound
    var problem: String?
    do { try await begin(restore) } catch {
      problem = "\(error)"
      // A dead machine may have run the API server that answered until now.
      if error.exitStatus != .refused { pause = Self.pauses.lowerBound }
    }
    return Retry(time: clock.now + pause, pause: pause, problem: problem)
  }

  private func begin(_ restore: AutomaticRestore) async throws {
    let cluster = try await agent.confirmed(to: "restore volumes").cluster
    let plans = try await plans(for: restore, in: cluster)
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

  /// Plans the restore on the first node that can begin it.
  private func plans(for restore: AutomaticRestore, in cluster: Cluster) async throws
    -> [TransferPlanner.PlannedTransfer]
  {
    let planner = TransferPlanner(agent)
    let check = try await planner.check(restore.claims, in: cluster)
    var change = VolumeChange(.restore, claims: restore.claims)
    var errors: [any Error] = []
    for node in restore.nextTargets {
      change.node = node
      do { return try await planner.plans(for: change, check) } catch { errors.append(error) }
    }
    throw errors.first { $0.exitStatus != .refused } ?? errors.first
      ?? Failure("no other node can take it", .refused)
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
