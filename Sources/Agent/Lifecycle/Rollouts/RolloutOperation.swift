package import Membership
package import NodeKit
import Platform
import Projections

/// The steps of `muster set`, `upgrade`, `restart`, `reboot` and `rollout`. They check, append one
/// event and then only watch: the leader's `RolloutKeeper` gives the nodes their turns.
package struct RolloutOperation: Sendable {
  private let node: any RolloutAccess
  private let report: ProgressHandler
  private let checker: RolloutChecker

  package init(_ node: any RolloutAccess, report: @escaping ProgressHandler = { _ in }) {
    self.node = node
    self.report = report
    checker = RolloutChecker(node: node)
  }

  /// Carries out one of these commands.
  package func run(_ request: RolloutRequest, actor: String) async throws {
    let replica = try node.replica(to: "change all nodes")
    let before = try await node.confirmedCluster(to: "change all nodes")
    var reporter = RolloutReporter(node, replica, report: report)
    try await addingAdvice {
      switch request.action {
      case .check(let plan):
        _ = try await checker.check(try await completed(plan, in: before), withFiles: false)
        return
      case .begin(let typed, let isDryRun):
        guard let plan = try await effective(typed, in: before) else {
          return report(RolloutMessages.nothingToChange)
        }
        guard !isDryRun else { return try await describe(plan) }
        try await begin(plan, actor: actor, reason: request.reason)
        try await reporter.follow(isStopWanted: false)
        try await awaitPods(of: typed, after: before.setup, actor: actor, on: replica)
      case .reboot(let names, let ifRequired, let isForced, let isDryRun):
        let plan = try await reboot(of: names, in: before, ifRequired, isForced: isForced)
        guard let plan else { return report(RolloutMessages.noRebootRequired) }
        guard !isDryRun else { return try await describe(plan) }
        try await begin(plan, actor: actor, reason: request.reason)
        try await reporter.follow(isStopWanted: false)
      case .completeUpgrade(let version): try await reporter.followSequels(of: version)
      case .rotateSecretsKey:
        try await beginWithSecrets(actor: actor, reason: request.reason)
        try await reporter.follow(isStopWanted: false)
      case .follow: try await reporter.follow(isStopWanted: false)
      case .resume:
        let (cluster, health) = await replica.observed()
        if let obstacle = cluster.setup.openRollout.flatMap({
          RolloutView($0, in: cluster, health: health).obstacleToResuming
        }) {
          throw RolloutMessages.notResumed(since: obstacle)
        }
        try await steer(request, actor: actor)
        try await reporter.follow(isStopWanted: false)
      case .pause, .abort:
        if case .abort = request.action { try await endTurn(in: before, actor: actor) }
        try await steer(request, actor: actor)
        try await reporter.follow(isStopWanted: true)
      }
      if let address = await replica.cluster().sharedAPIAddress, address != before.sharedAPIAddress
      {
        await node.awaitAPI(at: address)
      }
    }
  }

  /// Begins the next stage of a new key for Secrets, or the first.
  package func beginWithSecrets(actor: String, reason: String = "") async throws {
    let setup = try await node.confirmedCluster(to: "change the key").setup
    if let open = setup.openRollout, open.isMoving, open.plan.concernsSecretsKey { return }
    if let stage = setup.nextSecretsStage {
      return try await begin(stage, actor: actor, reason: reason)
    }
    func firstStage(with key: String) -> RolloutPlan {
      RolloutPlan(changing: [Setting(SettingKey.nextSecretsKey, key)])
    }
    // No key is made for a change that is refused.
    _ = try await checker.check(firstStage(with: "none"), withFiles: false)
    try await begin(firstStage(with: node.storeNewSecretsKey()), actor: actor, reason: reason)
  }

  /// Begins a rollout that follows from an upgrade of muster. The nodes have to agree, but nobody
  /// is there to answer a feature's question.
  package func beginAfterUpgrade(_ plan: RolloutPlan, actor: String, reason: String) async throws {
    if !plan.components.isEmpty {
      let cluster = try await node.confirmedCluster(to: "change all nodes")
      _ = try await checker.askNodes(about: plan, in: cluster, withFiles: true)
    }
    try await node.append(.rolloutBegun(plan), actor: actor, reason: reason)
  }

  // MARK: A new rollout

  /// Returns the plan that a command stands for; nil if it would change nothing.
  private func effective(_ typed: RolloutPlan, in cluster: Cluster) async throws -> RolloutPlan? {
    guard typed.task == .set else { return try await completed(typed, in: cluster) }
    let setup = cluster.setup
    let (plan, defaults) = try RolloutRules.effective(typed.withIngress(in: setup), in: setup)
    for change in defaults { report(RolloutMessages.defaultValue(change)) }
    return plan.changes.isEmpty ? nil : plan
  }

  /// Adds what the command does not know to the plan of an upgrade.
  private func completed(_ typed: RolloutPlan, in cluster: Cluster) async throws -> RolloutPlan {
    var plan = typed
    if let release = plan.release {
      plan.machines = try MachineRules.installing(release.version, in: cluster)
    } else if plan.task == .upgrade, plan.programs == nil, !plan.directory.hasPrefix("/") {
      // A release like `1.35` stands for the directory of that name beside the one in use.
      let parent = await node.programDirectory().map(FileSystem.parent) ?? "/opt/kubernetes"
      plan.directory = "\(parent)/\(typed.directory)"
    }
    return plan
  }

  /// Returns nil if no machine has to reboot.
  private func reboot(of names: [String]?, in cluster: Cluster, _ ifRequired: Bool, isForced: Bool)
    async throws -> RolloutPlan?
  {
    var members = try MachineRules.rebooting(names, in: cluster, typedOn: node.file.nodeID)
    if ifRequired {
      let answer = try await checker.requiringReboot(among: members, isForced: isForced)
      for note in answer.notes { report(ProgressLine(progress: note)) }
      members = answer.members
    }
    var plan = RolloutPlan(.reboot)
    plan.isForced = isForced
    plan.machines = members.map(RolloutPlan.Machine.init)
    return members.isEmpty ? nil : plan
  }

  private func describe(_ plan: RolloutPlan) async throws {
    let (plan, notes) = try await checker.check(plan, withFiles: false)
    let cluster = try await node.confirmedCluster(to: "change all nodes")
    report(RolloutMessages.dryRun(of: plan, in: cluster, notes: notes))
  }

  private func begin(_ plan: RolloutPlan, actor: String, reason: String) async throws {
    let (plan, notes) = try await checker.check(plan, withFiles: true)
    for note in notes { report(ProgressLine(progress: note)) }
    try await node.append(.rolloutBegun(plan), actor: actor, reason: reason)
  }

  /// Waits for the pods of add-ons, and takes back the settings with which new ones fail.
  private func awaitPods(
    of typed: RolloutPlan, after earlier: KubernetesSetup, actor: String,
    on replica: any ReplicaAccess
  ) async throws {
    let plan = typed.withIngress(in: earlier)
    guard let why = try await node.awaitPods(of: plan, report: report) else { return }
    let keys = node.changesToPods(in: plan).map(\.key)
    guard !keys.isEmpty else { throw RolloutMessages.podsFail(why) }
    let way = RolloutPlan(changing: keys.map { Setting($0, earlier[$0]) })
    try await node.append(.rolloutBegun(way), actor: actor, reason: "the new pods failed")
    var reporter = RolloutReporter(node, replica) { _ in }
    try await reporter.follow(isStopWanted: false)
    throw RolloutMessages.takenBack(keys, since: why)
  }

  // MARK: A rollout that is under way

  /// Pauses an upgrade of muster, and throws while a node may still get its earlier program back.
  /// After an abort, the cluster could write events which that program cannot read.
  private func endTurn(in cluster: Cluster, actor: String) async throws {
    guard let open = cluster.setup.openRollout, open.plan.task == .install else { return }
    if open.isMoving { try await steer(RolloutRequest(.pause), actor: actor) }
    let paused = try await node.confirmedCluster(to: "steer it")
    if let member = paused.setup.rollout?.position.step.flatMap({ paused.node($0.node) }) {
      try await checker.requireNotInstalling(member)
    }
  }

  private func steer(_ request: RolloutRequest, actor: String) async throws {
    // The leader may take a step in the same moment.
    for attempt in 1... {
      guard let newest = try await node.confirmedCluster(to: "steer it").setup.rollout else {
        throw RolloutMessages.noneUnderWay
      }
      guard let position = try RolloutRules.position(of: newest, after: request.action, by: actor)
      else { return report(RolloutMessages.stays(newest)) }
      do {
        return try await node.append(
          .rolloutAdvanced(position), actor: actor, reason: request.reason)
      } catch let error as APIError where error.code == .setupRefused && attempt < 10 {}
    }
  }
}
