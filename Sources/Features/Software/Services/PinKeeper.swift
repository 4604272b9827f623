import Basics
import FeatureKit
import Kubernetes
import Logging
import Membership
import Platform
import Projections

/// Upgrades containerd and runc to the pins of this release, once all nodes have that release.
/// One server does that, as with `muster upgrade`.
struct PinKeeper: Keeper {
  let condition: ConditionID = "pins"
  let duty = "bring the pinned containerd and runc"
  let longestPass = ProgramOptions.longest
  /// This program's release.
  let release: String
  let log: any ClusterLog
  /// Returns whether this server is the one.
  let isInCharge: @Sendable (Cluster) async -> Bool
  let outdated: @Sendable (KubernetesSetup) async throws -> [OutdatedProgram]
  /// Returns a set with the pins in place of those programs.
  let fetch: @Sendable ([OutdatedProgram]) async throws -> ProgramSet
  let begin: @Sendable (RolloutPlan) async throws -> Void
  /// Why the last download has failed, and when the next one is due.
  var failure: (reason: String, nextFetch: Instant)?

  private static let fetchInterval = Duration.seconds(3600)

  var signals: [VersionSignal] { [log.applied] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let cluster = await log.cluster()
    let setup = cluster.setup
    guard let current = setup.programs, setup.lacksPins(of: release),
      cluster.isUpgraded(to: release)
    else { return }
    pass.again(after: .seconds(60))
    // The settings come first, and so does an upgrade of Kubernetes that has stopped halfway.
    let releases = cluster.nodes.filter(\.isActive).compactMap(\.record.kubernetes)
    guard setup.missingDefaults.isEmpty, setup.openRollout == nil, !setup.continuesWithSecrets,
      releases.allSatisfy({ $0 == current.release }), await isInCharge(cluster)
    else { return }
    let old = try await outdated(setup)
    guard !old.isEmpty else { return try await begin(plan(from: current, to: current)) }
    var obstacle = setup.abortReason(ofChangeTo: [SettingKey.pins])
    if obstacle == nil, let set = try await download(replacing: old, pass) {
      return try await begin(plan(from: current, to: set))
    }
    obstacle = obstacle ?? failure?.reason
    let holes = old.filter(\.hasHole).map(\.description)
    guard let obstacle, !holes.isEmpty else { return }
    pass.report(
      Alert(
        condition,
        text: "the nodes run \(joinedList(holes, "and")), with known security holes: \(obstacle)",
        fix: "name a mirror or a directory that has the files of muster version --pins: "
          + "muster upgrade \(current.release) --no-backup --from SOURCE"))
  }

  /// Returns nil if the download fails, or has failed within the last hour.
  private mutating func download(replacing old: [OutdatedProgram], _ pass: KeeperPass)
    async throws -> ProgramSet?
  {
    if let failure, pass.clock.now < failure.nextFetch { return nil }
    do { return try await fetch(old) } catch {
      try Task.checkCancellation()
      pass.logger.notice("the pinned binaries cannot be fetched: \(error)")
      failure = ("\(error)", pass.clock.now + Self.fetchInterval)
      return nil
    }
  }

  /// With the same programs, it only notes that this release has looked at them.
  private func plan(from current: ProgramSet, to set: ProgramSet) -> RolloutPlan {
    let isSame = set.digests == current.digests
    var plan = RolloutPlan(.upgrade, of: isSame ? [] : Component.allCases)
    plan.directory = "\(set.release)"
    plan.changes = [Setting(SettingKey.pins, release)]
    if !isSame { plan.changes.append(Setting(SettingKey.programs, "\(set)")) }
    return plan
  }
}
