package import AgentAPI
import Components
import Controllers
import Lifecycle
import Membership
import NodeFiles
import NodeKit
package import NodeRuntime
import Platform
import Projections
import Replication
import Schema
import StorageFeature

/// Carries out `muster set`, `upgrade`, `restart`, `reboot` and `rollout`. It checks, appends one
/// event and then only watches: the leader's `RolloutDriver` takes the steps.
package struct RollingOut: NodeOperation {
  private static let checkTimeout = Duration.seconds(60)
  private static let fetchTimeout = Duration.seconds(7200)
  /// How long a step takes before the command says what it waits for.
  private static let silentWait = Duration.seconds(30)
  /// How long the leader may take to begin the next stage of a new key for Secrets.
  private static let nextStageTimeout = Duration.seconds(180)

  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  private var configuring: Configuring { Configuring(agent) }

  package func run(_ request: RolloutRequest, actor: String, report: ProgressHandler) async throws {
    let (node, cluster) = try await configuring.confirmed(to: "change all nodes")
    switch request.action {
    case .begin(var plan, let isDryRun):
      if plan.task == .set {
        plan = try effective(plan.withIngress(in: cluster.setup), in: cluster.setup, report)
        if plan.changes.isEmpty {
          return report(ProgressLine(output: "The cluster has these settings already."))
        }
      }
      if plan.task == .upgrade, plan.programs == nil {
        plan.folder = await folder(for: plan.folder)
      }
      guard !isDryRun else { return try await describe(plan, report) }
      try await begin(plan, actor: actor, reason: request.reason, report)
    case .check(var plan):
      if plan.programs == nil { plan.folder = await folder(for: plan.folder) }
      _ = try await check(plan, withFiles: false)
      return
    case .rotateSecretsKey:
      try await beginWithSecrets(actor: actor, reason: request.reason, report)
    case .follow: break
    case .pause, .resume, .abort: try await steer(request, actor: actor)
    }
    // Otherwise the previous rollout might be taken for this one.
    _ = try await configuring.confirmed(to: "follow the rollout, which goes on")
    let isStopWanted =
      switch request.action {
      case .pause, .abort: true
      default: false
      }
    try await follow(node, isStopWanted: isStopWanted, report)
    if case .begin(let plan, _) = request.action {
      try await awaitPods(
        of: plan.withIngress(in: cluster.setup), after: cluster.setup, actor: actor, on: node,
        report)
    }
    if let address = await node.cluster().sharedAPIAddress, address != cluster.sharedAPIAddress {
      await FloatingAddresses(agent).awaitAPI(at: address)
    }
  }

  /// Waits for the pods of add-ons, and takes back the settings with which new ones fail.
  private func awaitPods(
    of plan: RolloutPlan, after earlier: KubernetesSetup, actor: String, on node: ControlPlane,
    _ report: ProgressHandler
  ) async throws {
    guard let why = try await Enabling(agent).awaitPods(of: plan, on: node, report) else { return }
    let keys = [.ingress, .metricsServer].flatMap(plan.changes(toPodsOf:)).map(\.key)
    guard !keys.isEmpty else { throw Failure("\(why). See: muster status") }
    try await configuring.append(
      .rolloutBegun(RolloutPlan(changing: keys.map { Setting($0, earlier[$0]) })), actor: actor,
      reason: "the new pods failed")
    _ = try await configuring.confirmed(to: "take the change back")
    try await follow(node, isStopWanted: false) { _ in }
    throw Failure("\(joinedList(keys, "and")) was taken back, since \(why)")
  }

  /// Returns a plan with the defaults of what it unsets, and without what the cluster has already.
  private func effective(_ plan: RolloutPlan, in setup: KubernetesSetup, _ report: ProgressHandler)
    throws -> RolloutPlan
  {
    var result = plan
    result.changes = []
    for requested in plan.changes {
      if let why = SettingKey.problem(requested) { throw Failure(why, .usage) }
      let change = setup.resolved(requested)
      if change != requested {
        report(ProgressLine(progress: "the cluster began with \(change.key)=\(change.summary)"))
      }
      // An open rollout may still change the value.
      let isInEffect = setup[change.key] == change.value && setup.openRollout == nil
      if !isInEffect { result.changes.append(change) }
    }
    result.components = RolloutPlan(changing: result.changes).components
    return result
  }

  /// A release like `1.35` stands for the folder of that name beside the one in use.
  private func folder(for text: String) async -> String {
    guard !text.hasPrefix("/") else { return text }
    let current = await agent.supervisor.value?.answer.folder
    return "\(current.map(FileSystem.parent) ?? "/opt/kubernetes")/\(text)"
  }

  /// Begins the next stage of a new key for Secrets, or the first.
  package func beginWithSecrets(actor: String, reason: String = "", _ report: ProgressHandler)
    async throws
  {
    let setup = try await configuring.confirmed(to: "change the key").cluster.setup
    if let open = setup.openRollout, open.isMoving,
      open.plan.changes.first?.key.hasPrefix("secrets.") == true
    {
      return
    }
    if let stage = setup.nextSecretsStage {
      return try await begin(stage, actor: actor, reason: reason, report)
    }
    func plan(_ key: String) -> RolloutPlan {
      RolloutPlan(changing: [Setting(SettingKey.nextSecretsKey, key)])
    }
    // No key is made for a change that is refused.
    _ = try await check(plan("none"), withFiles: false)
    let first = plan(try configuring.files.storeNewSecretsKey())
    try await begin(first, actor: actor, reason: reason, report)
  }

  private func begin(_ plan: RolloutPlan, actor: String, reason: String, _ report: ProgressHandler)
    async throws
  {
    for note in try await check(plan, withFiles: true) { report(ProgressLine(progress: note)) }
    try await configuring.append(.rolloutBegun(plan), actor: actor, reason: reason)
  }

  private func describe(_ plan: RolloutPlan, _ report: ProgressHandler) async throws {
    let notes = try await check(plan, withFiles: false)
    let cluster = try await configuring.confirmed(to: "change all nodes").cluster
    let changes = plan.changes.map {
      let old = Setting($0.key, cluster.setup[$0.key] ?? "not set")
      return "\($0.key): \(old.summary) → \($0.value == nil ? "not set" : $0.summary)"
    }
    let steps = Rollout(plan, at: 0).steps(in: cluster).enumerated().map {
      "  \($0 + 1). \($1.title(in: cluster))"
    }
    let first = plan.rewritesSecrets ? ["  0. write every Secret again"] : []
    let ending = (first + steps).isEmpty ? "without a restart." : "in these steps:"
    let head = "Nothing is changed. All nodes can take \(plan.title), \(ending)"
    report(ProgressLine(output: (changes + notes + [head] + first + steps).joined(separator: "\n")))
  }

  // MARK: Checks

  /// Asks the rules and every node that has a turn. All control-plane nodes store the files now,
  /// so that none is used before it is everywhere.
  /// - Returns: notes for the operator.
  private func check(_ plan: RolloutPlan, withFiles: Bool) async throws -> [String] {
    let (node, cluster) = try await configuring.confirmed(to: "change all nodes")
    let request = Request(id: .generate(), command: .setUp(.rolloutBegun(plan)), actor: "")
    do { try request.validate() } catch { throw Failure("cannot record that: \(error)", .usage) }
    if let refusal = await node.driver.outdated(request) { throw refusal }
    if let refusal = await Submitting(agent).expectedRefusal(of: request, on: node) {
      throw refusal
    }
    if let why = cluster.setup.conflict(after: plan.changes) {
      throw Failure("nothing was changed: \(why)", .refused)
    }
    try await FloatingAddresses(agent).requireFree(plan.changes, in: cluster)
    let steps = Rollout(plan, at: 0).steps(in: cluster)
    let turns = Set(steps.map(\.node))
    let members = cluster.nodes.filter { $0.isActive && $0.isControlPlane || turns.contains($0.id) }
    var notes = try await Enabling(agent).check(plan, in: cluster)
    var releases: [String: String] = [:]
    for (member, result) in await ask(members, about: plan, withFiles: withFiles) {
      switch result {
      case .success(let release): if !release.isEmpty { releases[release] = member.name }
      case .failure(let error):
        let isAway = [.unreachable, .timedOut].contains(error.exitCode) || error.code == .version
        guard isAway, plan.isForced, !member.isControlPlane else {
          let advice = member.isControlPlane ? "Start or remove it" : "To leave it out, add --force"
          throw Failure(
            "nothing was changed, because of \(member.name): \(error.error)"
              + (isAway ? ". \(advice)" : ""), error.exitCode)
        }
        notes.append("note: \(member.name) is left out: \(error.error)")
      }
    }
    if plan.task == .upgrade { try requireFitting(releases, in: cluster) }
    if withFiles {
      notes += try await TargetCheck(access).check(plan, in: cluster)
      notes += try await Enabling(agent).prepare(plan, in: cluster)
    }
    let drained = members.filter {
      turns.contains($0.id) && plan.drains($0, upgradingTo: releases.keys.first)
    }
    notes += await DrainPreview(agent).warnings(about: drained, for: .turn).map { "note: \($0)" }
    let kubelets = steps.filter { $0.component == .kubelet }.compactMap { cluster.node($0.node) }
    let restarted = plan.concernsOnlyNetwork ? [] : kubelets.map(\.record.kubernetes)
    if let note = KubeletRestart.note(for: restarted) { notes.append(note) }
    let foreign = cluster.nodes.filter { $0.isActive && $0.record.isKeyless }.map(\.name)
    return notes
      + (foreign.isEmpty ? [] : ["note: MicroK8s runs \(joinedList(foreign, "and")); left out"])
      + overridden(by: plan, in: cluster)
  }

  private func overridden(by plan: RolloutPlan, in cluster: Cluster) -> [String] {
    cluster.nodes.flatMap { member in
      (cluster.setup.ownFlags[member.id]?.value ?? []).map(\.key)
        .filter { key in plan.changes.contains { $0.key == key } }
        .map { "note: \(member.name) keeps its own \($0), from args/" }
    }
  }

  private func requireFitting(_ releases: [String: String], in cluster: Cluster) throws {
    let found = releases.sorted { $0.key < $1.key }.map { "\($1) has \($0)" }
    guard found.count == 1, let release = releases.keys.first.flatMap({ KubernetesRelease($0) })
    else {
      throw Failure(
        "nothing was changed: in that folder, \(joinedList(found, "and")). Put one release on all "
          + "nodes", .refused)
    }
    for server in cluster.controlPlane where server.runs(.apiserver) {
      if let why = cluster.skewViolation(of: release, on: server.id, as: .controlPlane) {
        throw Failure("nothing was changed: the folder has \(release), but \(why)", .refused)
      }
    }
  }

  /// Asks sixteen nodes at a time, and returns the answers in the order of joining.
  private func ask(_ members: [Member], about plan: RolloutPlan, withFiles: Bool) async
    -> [(Member, Result<String, APIError>)]
  {
    await withTaskGroup(of: (Member, Result<String, APIError>).self) { calls in
      var open = members[...]
      var answers: [(Member, Result<String, APIError>)] = []
      func startNext() {
        guard let member = open.popFirst() else { return }
        calls.addTask {
          guard member.record.reported.hasSettings else {
            let text = "it runs muster \(member.record.reported.release), and needs 0.3.0 or later"
            return (member, .failure(APIError(text, code: .version, .refused)))
          }
          do {
            return (member, .success(try await ask(member, about: plan, withFiles: withFiles)))
          } catch { return (member, .failure(APIError(describing: error))) }
        }
      }
      for _ in 0..<16 { startNext() }
      while let answer = await calls.next() {
        answers.append(answer)
        startNext()
      }
      return answers.sorted { $0.0.joinIndex < $1.0.joinIndex }
    }
  }

  private func ask(_ member: Member, about plan: RolloutPlan, withFiles: Bool) async throws
    -> String
  {
    let route = API.checkRollout(plan).with(.withFiles, withFiles)
    // The check includes fetching programs and archives.
    let timeout =
      plan.programs == nil && plan.tarballs.isEmpty ? Self.checkTimeout : Self.fetchTimeout
    func check() async throws -> String {
      try await access.call(route, at: member, timeout: timeout) {
        try await StepTaking(agent).check(plan, withFiles: withFiles)
      }
    }
    // Each connection from before the node lost its power fails once, and at once.
    let retries = Deadline(after: .seconds(2))
    while !retries.hasPassed {
      do { return try await check() } catch {
        guard error.exitStatus == .unreachable else { throw error }
        try await Task.sleep(for: .milliseconds(100))
      }
    }
    return try await check()
  }

  // MARK: A rollout that is under way

  private func steer(_ request: RolloutRequest, actor: String) async throws {
    // The leader may take a step in the same moment.
    for attempt in 1... {
      guard let open = try await configuring.confirmed(to: "steer it").cluster.setup.openRollout
      else { throw Failure("no rollout is under way; see: muster rollout", .refused) }
      let position: RolloutPosition
      switch (request.action, open.position.stage) {
      case (.pause, .running): position = open.paused("\(actor) paused it")
      case (.resume, .paused): position = open.resumed
      case (.abort, .reverting):
        position = open.aborted("\(actor) had the rest go back at once. " + open.position.problem)
      case (.abort, _): position = open.aborted("\(actor) aborted it")
      case (.pause, .reverting):
        throw Failure("it is being taken back; that has no pause", .refused)
      default: return
      }
      do {
        return try await configuring.append(
          .rolloutAdvanced(position), actor: actor, reason: request.reason)
      } catch let error as APIError where error.code == .setupRefused && attempt < 10 {}
    }
  }

  /// Returns what a rollout waits for: another node, or the budgets that hold up a drain.
  private func waits(
    of rollout: Rollout, _ view: RolloutView, in cluster: Cluster, _ node: ControlPlane
  ) async -> [String] {
    if let wait = view.wait { return [wait] }
    guard let member = rollout.position.step.flatMap({ cluster.node($0.node) }),
      node.kubernetes.value?.isCordoned(member.name) == true
    else { return [] }
    return await DrainPreview(agent).obstacles(toTurnOf: member)
  }

  /// Reports each step until the rollout, and those that the leader adds to it, stand still.
  private func follow(_ node: ControlPlane, isStopWanted: Bool, _ report: ProgressHandler)
    async throws
  {
    var said: Set<String> = []
    var since = MonotonicClock.now()
    func say(_ text: String?, in rollout: Rollout) {
      guard let text, said.insert("\(rollout.positionIndex) \(text)").inserted else { return }
      since = MonotonicClock.now()
      report(ProgressLine(progress: text))
    }
    while !Task.isCancelled, case .controlPlane(let current) = mode, current === node {
      let version = node.applied.version
      let (cluster, health) = await node.observed()
      guard let rollout = cluster.setup.rollout else { throw Failure("there was no rollout yet") }
      let view = RolloutView(rollout, in: cluster, health: health)
      let waited = Duration.nanoseconds(MonotonicClock.now() - since)
      if rollout.isMoving {
        if said.insert("\(rollout.index)").inserted { say(rollout.plan.purpose, in: rollout) }
        say(view.progress, in: rollout)
        if waited > Self.silentWait {
          for wait in await waits(of: rollout, view, in: cluster, node) {
            say("waiting: \(wait)", in: rollout)
          }
        }
      } else if !cluster.setup.continuesWithSecrets {
        return try conclude(rollout, view.sentence, isWanted: isStopWanted, report)
      } else if waited > Self.nextStageTimeout {
        throw Failure(
          "\(view.sentence), but the key for Secrets is not in use yet. To see why, and to go on: "
            + "muster kubernetes rotate-secrets-key", .timedOut)
      }
      await node.applied.wait(above: version, timeout: .seconds(2))
    }
    throw Failure(
      "this node stops or changes its role. The others go on: muster rollout", .timedOut)
  }

  private func conclude(
    _ rollout: Rollout, _ sentence: String, isWanted: Bool, _ report: ProgressHandler
  ) throws {
    let isPaused = rollout.position.stage == .paused
    let text = sentence + (isPaused ? "\nnext: muster rollout resume, or muster rollout abort" : "")
    guard rollout.position.stage == .finished || isWanted else { throw Failure(text) }
    report(ProgressLine(output: "T" + text.dropFirst() + (isPaused ? "" : ".")))
  }
}
