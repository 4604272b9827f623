import Basics
import Membership
import NodeKit

/// Decides whether a rollout may begin, and where a command takes one that is under way.
enum RolloutRules {
  /// What a node says about a plan: the release that it would run, or why it cannot take part.
  typealias Answer = (member: Member, result: Result<String, APIError>)

  /// What the answers of all nodes amount to.
  struct Verdict {
    /// The release that all nodes would run; nil unless the plan is an upgrade.
    var release: String?
    var notes: [String] = []
    /// The nodes that are away.
    var leftOut: Set<NodeID> = []
  }

  /// Why a plan cannot go on without a node.
  enum Obstacle {
    /// The node is not away: it has refused the plan.
    case objection
    case needsForce
    case isNeeded
  }

  /// Returns a plan with the defaults of what it unsets, and without what the cluster has already.
  /// - Returns: also the changes for which such a default was taken.
  static func effective(_ plan: RolloutPlan, in setup: KubernetesSetup) throws
    -> (plan: RolloutPlan, defaults: [Setting])
  {
    var result = plan
    var defaults: [Setting] = []
    result.changes = []
    for requested in plan.changes {
      if let why = SettingKey.problem(requested) { throw APIError(why, .usage) }
      let change = setup.resolved(requested)
      if change != requested { defaults.append(change) }
      // An open rollout may still change the value.
      let isOpen = setup.openRollout?.plan.changes.contains { $0.key == change.key } == true
      if isOpen || setup[change.key] != change.value { result.changes.append(change) }
    }
    result.components = RolloutPlan(changing: result.changes).components
    return (result, defaults)
  }

  /// Returns the nodes that have to agree: those with a turn, and all control-plane nodes, which
  /// store the plan's files. A reboot of workers needs no server's consent.
  static func asked(about plan: RolloutPlan, in cluster: Cluster) -> [Member] {
    let turns = Set(Rollout(plan, at: 0).steps(in: cluster).map(\.node))
    let asksServers =
      plan.task != .reboot || cluster.controlPlane.contains { turns.contains($0.id) }
    return cluster.nodes
      .filter { asksServers && $0.isActive && $0.isControlPlane || turns.contains($0.id) }
      .sorted { $0.joinIndex < $1.joinIndex }
  }

  /// Refuses a plan unless all nodes agree, or are away and may be left out.
  static func judge(_ answers: [Answer], about plan: RolloutPlan, in cluster: Cluster) throws
    -> Verdict
  {
    var verdict = Verdict()
    var releases: [String: String] = [:]
    let servers = answers.compactMap { member, result -> Member? in
      guard member.isControlPlane, case .success = result else { return nil }
      return member
    }
    for (member, result) in answers {
      switch result {
      case .success(let release): if !release.isEmpty { releases[release] = member.name }
      case .failure(let error):
        if let obstacle = obstacle(toLeavingOut: member, error, of: plan, in: cluster, servers) {
          throw RolloutMessages.refused(by: member, error, obstacle)
        }
        verdict.leftOut.insert(member.id)
        verdict.notes.append(RolloutMessages.leftOut(member, error, of: plan))
      }
    }
    if let machines = plan.machines,
      machines.allSatisfy({ verdict.leftOut.contains(NodeID($0.id)) })
    {
      throw RolloutMessages.conflict("none of the machines answers. See: muster status")
    }
    if plan.task == .upgrade { try requireOneFittingRelease(releases, in: cluster) }
    verdict.release = releases.keys.first
    return verdict
  }

  /// Returns why a plan cannot go on without a member whose check has failed; nil if it can.
  /// - Parameter servers: the control-plane nodes that have agreed, and have the plan's files.
  private static func obstacle(
    toLeavingOut member: Member, _ error: APIError, of plan: RolloutPlan, in cluster: Cluster,
    _ servers: [Member]
  ) -> Obstacle? {
    guard error.exitCode.mayPass else { return .objection }
    guard plan.machines != [RolloutPlan.Machine(member)] else { return .isNeeded }
    var forced = plan
    forced.isForced = true
    let hasMajority = 2 * servers.count { cluster.voters.contains($0.id) } > cluster.voters.count
    if member.isControlPlane, !hasMajority || !forced.mayLeaveOut(member) {
      return .isNeeded
    }
    return plan.mayLeaveOut(member) ? nil : .needsForce
  }

  /// - Parameter releases: for each release, a node that has it.
  private static func requireOneFittingRelease(_ releases: [String: String], in cluster: Cluster)
    throws
  {
    guard releases.count == 1, let release = releases.keys.first.flatMap({ KubernetesRelease($0) })
    else { throw RolloutMessages.releasesDiffer(releases) }
    for server in cluster.controlPlane where server.runs(.apiserver) {
      if let why = cluster.skewViolation(of: release, on: server.id, as: .controlPlane) {
        throw RolloutMessages.conflict("the directory has \(release), but \(why)")
      }
    }
  }

  /// Returns the members whose turns begin with a drain.
  static func drained(by plan: RolloutPlan, upgradingTo release: String?, in cluster: Cluster)
    -> [Member]
  {
    let turns = Set(Rollout(plan, at: 0).steps(in: cluster).map(\.node))
    return cluster.nodes.filter { turns.contains($0.id) && plan.drains($0, upgradingTo: release) }
  }

  /// Returns what an operator should know about a plan, as far as the log shows it.
  static func notes(about plan: RolloutPlan, in cluster: Cluster) -> [String] {
    let steps = Rollout(plan, at: 0).steps(in: cluster)
    let kubelets = steps.filter { $0.component == .kubelet }.compactMap { cluster.node($0.node) }
    let restarted = plan.concernsOnlyNetwork ? [] : kubelets.map(\.record.kubernetes)
    var notes = [KubeletRestart.note(for: restarted)].compactMap(\.self)
    let foreign = cluster.nodes.filter { $0.isActive && $0.record.hasNoNodeKey }
    let takesAll = plan.task != .reboot || steps.count == cluster.agents.count
    if !foreign.isEmpty, takesAll { notes.append(RolloutMessages.runByMicroK8s(foreign)) }
    let changed = Set(plan.changes.map(\.key))
    for member in cluster.nodes {
      let own = (cluster.setup.ownFlags[member.id]?.value ?? []).map(\.key)
      notes += own.filter(changed.contains).map { RolloutMessages.keepsOwn($0, member) }
    }
    return notes + VoidFlags.notes(about: plan.changes, in: cluster.setup)
  }

  /// Returns where a command takes the newest rollout; nil if it is there already.
  static func position(of rollout: Rollout, after action: RolloutRequest.Action, by actor: String)
    throws -> RolloutPosition?
  {
    switch (action, rollout.position.stage) {
    case (.resume, .finished), (.abort, .aborted): nil
    case (_, .finished), (_, .aborted): throw RolloutMessages.noneUnderWay
    case (.pause, .running): rollout.paused("\(actor) paused it")
    case (.pause, .reverting): throw RolloutMessages.noPauseWhileReverting
    case (.resume, .paused): rollout.resumed
    case (.abort, .reverting):
      rollout.aborted("\(actor) had the rest go back at once. " + rollout.position.problem)
    case (.abort, _): rollout.aborted("\(actor) aborted it")
    default: nil
    }
  }
}
