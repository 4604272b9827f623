import Basics
import Membership
import NodeKit
import Platform
import Replication
import Rules

/// Asks the rules, and then every node that a plan concerns, before its rollout begins.
struct RolloutChecker {
  private static let checkTimeout = Duration.seconds(60)
  /// For a check that includes fetching programs and archives.
  private static let fetchTimeout = Duration.seconds(7200)

  let node: any RolloutAccess

  /// - Parameter withFiles: has the control-plane nodes store the plan's files now, so that none is
  ///   used before a majority has it.
  /// - Returns: the plan without the machines that are left out, and notes for the operator.
  func check(_ plan: RolloutPlan, withFiles: Bool) async throws -> (
    plan: RolloutPlan, notes: [String]
  ) {
    var plan = plan
    let cluster = try await node.confirmedCluster(to: "change all nodes")
    try await requireAcceptable(plan, in: cluster)
    var notes = try await node.checkFeatures(for: plan, in: cluster)

    let verdict = try await askNodes(about: plan, in: cluster, withFiles: withFiles)
    notes += verdict.notes
    plan.machines?.removeAll { verdict.leftOut.contains(NodeID($0.id)) }

    let drained = RolloutRules.drained(by: plan, upgradingTo: verdict.release, in: cluster)
    let warnings = await node.drainWarnings(on: drained)
    if withFiles { notes += try await node.prepareFeatures(for: plan, in: cluster) }
    notes += warnings.map { "note: \($0)" }
    return (plan, notes + RolloutRules.notes(about: plan, in: cluster))
  }

  /// Throws unless every node agrees, or is away and may be left out.
  func askNodes(about plan: RolloutPlan, in cluster: Cluster, withFiles: Bool) async throws
    -> RolloutRules.Verdict
  {
    let members = RolloutRules.asked(about: plan, in: cluster)
    let results = await members.mapConcurrently(atMost: 16) {
      await ask($0, about: plan, withFiles: withFiles)
    }
    let answers = zip(members, results).map { RolloutRules.Answer(member: $0, result: $1) }
    return try RolloutRules.judge(answers, about: plan, in: cluster)
  }

  /// Throws if the log would not take the plan.
  private func requireAcceptable(_ plan: RolloutPlan, in cluster: Cluster) async throws {
    let request = Request(id: .generate(), command: .setUp(.rolloutBegun(plan)), actor: "")
    do { try request.validate() } catch { throw RolloutMessages.malformed(error) }
    if let refusal = try await node.outdated(request) { throw refusal }
    if let refusal = try await node.replica(to: "change all nodes").expectedRefusal(of: request) {
      throw refusal
    }
    if let why = cluster.setup.conflict(after: plan.changes) { throw RolloutMessages.conflict(why) }
  }

  private func ask(_ member: Member, about plan: RolloutPlan, withFiles: Bool) async
    -> Result<String, APIError>
  {
    let route = API.checkRollout(plan).with(.withFiles, withFiles)
    let fetches = plan.programs != nil || plan.release != nil || !plan.tarballs.isEmpty
    return await ask(member, route, timeout: fetches ? Self.fetchTimeout : Self.checkTimeout) {
      try await node.checkOwnTurn(in: plan, withFiles: withFiles)
    }
  }

  /// Returns the members whose operating systems ask for a reboot, and notes about those that
  /// `--force` leaves out.
  func requiringReboot(among members: [Member], isForced: Bool) async throws
    -> (members: [Member], notes: [String])
  {
    let results = await members.mapConcurrently(atMost: 16) {
      await ask($0, API.rebootRequired, timeout: Self.checkTimeout, local: node.isRebootRequired)
    }
    return try MachineRules.requiringReboot(Array(zip(members, results)), isForced: isForced)
  }

  /// Throws if a member says that it is in the middle of its turn in the upgrade of muster. One
  /// that is off has no trial any more.
  func requireNotInstalling(_ member: Member) async throws {
    let answer = await ask(member, API.installing, timeout: .seconds(5), local: node.isInstalling)
    if case .success(true) = answer { throw RolloutMessages.stillInstalling(member) }
  }

  private func ask<Answer>(
    _ member: Member, _ route: Route<some Any, Answer>, timeout: Duration,
    local: () async throws -> Answer
  ) async -> Result<Answer, APIError> {
    guard !member.record.isOutdated else { return .failure(RolloutMessages.outdated) }
    // Each connection from before the node lost its power fails once, and at once.
    let retryTime = node.countdown(.seconds(2))
    while true {
      do {
        return .success(try await node.call(route, at: member, timeout: timeout, local: local))
      } catch {
        guard error.exitStatus == .unreachable, !retryTime.hasEnded,
          await node.clock.sleep(.milliseconds(100))
        else { return .failure(APIError(describing: error)) }
      }
    }
  }
}

extension RolloutAccess {
  /// Returns a state that a leader has confirmed. It waits through an election.
  @discardableResult
  func confirmedCluster(to action: String) async throws -> Cluster {
    let replica = try replica(to: action)
    let retryTime = countdown(.seconds(4))
    while await !replica.confirm(within: .seconds(1)) {
      if retryTime.hasEnded { throw RolloutMessages.noLeader(to: action) }
      try await pause(.milliseconds(50))
    }
    return await replica.cluster()
  }
}
