import Basics
import Membership
package import NodeKit
import Platform
import Replication

/// The steps of `muster role`: they change a node's role, and wait until the node serves in it.
///
/// They run on a control-plane node, which may be the one that is demoted. Then its own switch to a
/// worker is the answer, since a node outside the configuration does not receive the outcome.
package struct RoleOperation: Sendable {
  /// One command, with its node looked up.
  private struct Change {
    let member: Member
    let role: RequestedRole
    let id: CommandID
    let actor: String
    let reason: String
    let replica: any ReplicaAccess
    var time: Countdown
    let ignoresBudgets: Bool
  }

  private let node: any RoleAccess
  private let report: ProgressHandler

  package init(_ node: any RoleAccess, report: @escaping ProgressHandler = { _ in }) {
    self.node = node
    self.report = report
  }

  /// Changes the role of a node.
  package func changeRole(_ typed: LocalRoleChange, actor: String) async throws {
    guard let role = RequestedRole(rawValue: typed.role) else {
      throw RoleMessages.unknownRole(typed.role)
    }
    guard let id = CommandID(typed.command) else { throw Failure.missingCommandID }
    let replica = try node.replica(to: "change what nodes are")
    let cluster = await replica.cluster()
    let member = try cluster.activeMember(typed.target)
    let change = Change(
      member: member, role: role, id: id, actor: actor, reason: typed.reason, replica: replica,
      time: node.countdown(Duration(requested: typed.timeoutSeconds)),
      ignoresBudgets: typed.ignoresBudgets == true)
    let plan = try RoleRules.plan(
      making: member, role, in: cluster, runsKubernetesHere: node.settings.kubernetes != nil)

    try await addingAdvice {
      switch plan {
      case .nothing:
        // Without an answer, only the remark is missing.
        let pending = try? await pendingReason(of: change)
        return report(RoleMessages.unchanged(member, as: role, pending: pending))
      case .switchArbiter: try await switchArbiter(change)
      case .promote: try await promote(change)
      case .demote: try await demote(change)
      }
      report(RoleMessages.changed(member, to: role))
    }
  }

  // MARK: Promotions

  private func promote(_ change: Change) async throws {
    let member = change.member
    report(RoleMessages.contacting(member))
    let answer = try await firstAnswer(of: member)
    try RoleRules.requireFittingVersion(answer, of: member, in: await change.replica.cluster())
    var command = Command.ChangeRole(target: member.id.description, role: .controlPlane)
    command.endpoints = try answer.endpoints(with: member.record.endpoints)
    try await requireReachable(member, on: change.replica)
    command.bundle = try node.bundle(for: .controlPlane, to: "promote \(member.name)").digest
    var change = change
    if change.role != .arbiter {
      // As in a join, the download does not use up the time.
      let timeLeft = change.time.remaining
      try await completePrograms(on: member)
      change.time = node.countdown(timeLeft)
    }
    if !member.isControlPlane { try await setArbiter(change.role == .arbiter, on: member) }

    report(RoleMessages.asking(for: member, as: .controlPlane))
    if change.role == .arbiter {
      try await DrainOperation(node, change.replica, ignoresBudgets: change.ignoresBudgets).drain(
        member, within: change.time, report: report
      ) { try await submit(command, for: change) }
    } else {
      try await submit(command, for: change)
    }
    try await waitUntilServing(change)
    if change.role == .arbiter { try await waitUntilRecorded(change, asArbiter: true) }
  }

  private func completePrograms(on member: Member) async throws {
    guard !member.isControlPlane else { return }
    var reported: [String] = []
    while true {
      let missing: [String]
      do {
        missing = try await node.call(
          API.completePrograms, at: NodeAddress(member), timeout: .seconds(10))
      } catch {
        throw RoleMessages.lacksPrograms(member, error)
      }
      guard !missing.isEmpty else { return }
      if missing != reported { report(RoleMessages.fetching(missing, on: member.name)) }
      reported = missing
    }
  }

  /// Tries for three seconds, since the node may be restarting.
  private func firstAnswer(of member: Member) async throws -> RoleAnswer {
    let retryTime = node.countdown(.seconds(3))
    while true {
      do { return try await roleAnswer(of: member) } catch {
        guard error.exitStatus.mayPass, !retryTime.hasEnded else {
          throw RoleMessages.noAnswer(from: member, error)
        }
        try await node.pause(.milliseconds(200))
      }
    }
  }

  private func requireReachable(_ member: Member, on replica: any ReplicaAccess) async throws {
    let reachability = Reachability(node)
    let others = await reachability.peersInContact(replica)
    let servers = others + [node.key.flatMap(replica.memberDirectory.member)].compactMap(\.self)
    let outward = await reachability.ask(
      [NodeAddress(member)], toReach: servers.map { ReachRequest.Target($0) })
    let inward = await reachability.ask(
      others.map { NodeAddress($0) }, toReach: [ReachRequest.Target(member.record)])
    try RoleRules.requireReachable(member, inward: inward, outward: outward)
  }

  // MARK: Demotions

  private func demote(_ change: Change) async throws {
    let member = change.member
    try await Handover(node, change.replica).require(
      of: member, within: change.time, report: report)
    report(RoleMessages.asking(for: member, as: .worker))
    try await DrainOperation(node, change.replica).withdraw(member) {
      try await submit(.init(target: member.id.description, role: .worker), for: change)
    }
    try await waitUntilServing(change)
  }

  // MARK: Arbiters

  /// The node itself remembers in node.json that it is an arbiter, and reports it to the log.
  private func switchArbiter(_ change: Change) async throws {
    let member = change.member
    let replica = change.replica
    let isArbiter = change.role == .arbiter
    guard await replica.confirm(within: .seconds(5)) else { throw RoleMessages.noLeader }
    if isArbiter {
      try RoleRules.requireOtherServingAPIServer(than: member, in: await replica.cluster())
      try await Handover(node, replica).require(of: member, within: change.time, report: report)
    }
    let operation = DrainOperation(node, replica, ignoresBudgets: change.ignoresBudgets)
    try await operation.drain(member, within: change.time, report: report) {
      try await setArbiter(isArbiter, on: member)
    }
    try await waitUntilRecorded(change, asArbiter: isArbiter)
  }

  private func waitUntilRecorded(_ change: Change, asArbiter isArbiter: Bool) async throws {
    while await change.replica.cluster().node(change.member.id)?.record.isArbiter != isArbiter {
      if change.time.hasEnded { throw RoleMessages.notRecordedYet(change.member) }
      try await node.pause(.milliseconds(50))
    }
  }

  private func setArbiter(_ isArbiter: Bool, on member: Member) async throws {
    try await node.call(API.arbiter.with(.on, isArbiter), at: member, timeout: .seconds(45)) {
      try await setArbiter(isArbiter)
      return Nothing()
    }
  }

  /// Makes this node an arbiter, or an ordinary control-plane node. On a worker, that takes effect
  /// with its promotion.
  package func setArbiter(_ isArbiter: Bool) async throws {
    guard isArbiter != (node.file.isArbiter == true) else { return }
    try node.changes.begin(.arbiter)
    defer { node.changes.end() }
    try await addingAdvice { _ = try await node.apply(.arbiter(isArbiter)) { _ in } }
  }

  // MARK: The request, and what follows

  /// Asks the leader, and repeats the request with the same id while its outcome is unknown.
  private func submit(_ command: Command.ChangeRole, for change: Change) async throws {
    let request = Request(
      id: change.id, command: .changeRole(command), actor: change.actor, reason: change.reason,
      origin: node.file.nodeID)
    while true {
      guard let outcome = await outcome(of: request, for: change) else { return }
      guard outcome.isDecided || change.time.hasEnded || Task.isCancelled else {
        try await node.pause(.milliseconds(100))
        continue
      }
      let index = try outcome.appended().last
      if change.replica.isRunning {
        await change.replica.waitForEvent(after: index - 1, timeout: .seconds(1))
      }
      return
    }
  }

  /// Returns nil once this node itself has become a worker.
  private func outcome(of request: Request, for change: Change) async -> RequestOutcome? {
    let replica = change.replica
    let timeout = change.time.remaining
    guard change.member.id == node.file.nodeID else {
      return await replica.submit(request, timeout: timeout)
    }
    return await withTaskGroup(of: RequestOutcome?.self) { race in
      race.addTask { await replica.submit(request, timeout: timeout) }
      race.addTask {
        await node.waitUntilWorker() ? nil : .unknown(reason: "the agent is stopping")
      }
      defer { race.cancelAll() }
      return await race.next() ?? nil
    }
  }

  private func waitUntilServing(_ change: Change) async throws {
    let role = change.role.recorded
    report(RoleMessages.recorded(change.member, as: role))
    var reported = ""
    while true {
      let pending: String?
      do { pending = try await pendingReason(of: change) } catch {
        pending = APIError(describing: error).error
      }
      guard let reason = pending.map({ escapedForDisplay($0, upTo: 1000) }) else { return }
      if reason != reported { report(RoleMessages.takingUp(reason)) }
      reported = reason
      if change.time.hasEnded { throw RoleMessages.notServingYet(change.member, as: role, reason) }
      try await node.pause(.milliseconds(200))
    }
  }

  private func pendingReason(of change: Change) async throws -> String? {
    let answer = try await roleAnswer(of: change.member)
    return RoleRules.pendingReason(
      of: change.member, as: change.role.recorded, by: answer,
      in: await node.runningReplica?.cluster())
  }

  private func roleAnswer(of member: Member) async throws -> RoleAnswer {
    try await node.call(API.role, at: member, timeout: .seconds(3)) { node.roleAnswer() }
  }
}
