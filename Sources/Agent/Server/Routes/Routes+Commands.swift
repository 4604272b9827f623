// Commands for the cluster and for this node.

import Basics
import Hummingbird
import Lifecycle
import Membership
import NIOCore
import NodeKit
import Platform
import Projections
import Replication

extension Routes {
  var clusterCommands: [ServedRoute] {
    [
      answer(API.invite) {
        try await InvitationOperation(agent.acting).invite(
          $0.body, actor: $0.actor, timeout: $0.query.timeout)
      },
      answer(API.revoke) { call in
        guard let id = call.context.parameters.get("id").flatMap({ TokenID($0) }) else {
          throw Failure("cannot revoke: a token's id has 10 hex digits", .usage)
        }
        return try await CommandSubmitter(agent).append(
          .revokeToken(id), id: call.query.command(), actor: call.actor, timeout: call.query.timeout
        )
      },
      answer(API.remove) {
        try await RemoveOperation(agent.acting).remove(
          $0.body, actor: $0.actor, timeout: $0.query.timeout)
      },
      answer(API.changePolicy) { call in
        let body = try await call.body
        let actor = try call.actor
        guard let id = body.command.flatMap({ CommandID($0) }) else {
          throw Failure.missingCommandID
        }
        let asked = Membership.Request(
          id: id, command: .changePolicy(body.change), actor: actor, origin: agent.file.nodeID)
        if let refusal = try await agent.controlPlane("change the cluster").driver.outdated(asked) {
          throw refusal
        }
        return try await CommandSubmitter(agent).append(
          asked.command, id: id, actor: actor, reason: body.reason ?? "",
          timeout: call.query.timeout)
      },
      answer(API.maintenance) { call in
        let body = try await call.body
        guard let id = CommandID(body.command) else { throw Failure.missingCommandID }
        let command: Command =
          body.enter
          ? .enterMaintenance(
            .init(target: body.target, duration: body.seconds.map { .seconds($0) }))
          : .exitMaintenance(body.target)
        let deadline = Deadline(after: call.query.timeout)
        var appended = try await CommandSubmitter(agent).append(
          command, id: id, actor: call.actor, reason: body.reason, timeout: call.query.timeout)
        let handover = try await waitForHandover(
          after: appended.last, of: body.target, until: deadline)
        appended.notes = handover.map { [$0.sentence] } ?? []
        if handover?.outcome != .done { appended.exitCode = handover?.exitCode }
        return appended
      },
      serve(API.commands) { call in
        let request = try await allowedRequest(call)
        let draining = DrainOperation(agent.acting, try agent.acting.replica(to: "decide"))
        let outcome = await draining.submit(request, timeout: call.query.timeout)
        let bytes = Frame.answer(id: 0, outcome: outcome).encoded()
        return AgentResponse.bytes(bytes, type: "application/x-protobuf")
      },
      answer(API.depart) { call in
        let request = try await allowedRequest(call)
        let draining = DrainOperation(
          agent.acting, try agent.acting.replica(to: "decide"),
          ignoresBudgets: call.query.flag(.force))
        var drain: String?
        let outcome = await draining.submit(request, timeout: call.query.timeout) { drain = $0 }
        let bytes = Frame.answer(id: 0, outcome: outcome).encoded()
        return DepartureAnswer(outcome: bytes, drain: drain)
      },
      // So `muster join --dry-run` gets the same answer from every control-plane node: only the
      // leader decides which nodes count as alive.
      answer(API.forecast) { call in
        let question = try Membership.Request(decoding: try await call.bytes)
        let node = try agent.controlPlane("decide")
        guard let result = await node.driver.withReplica({ $0.forecast(question) }) else {
          throw APIError("this node does not lead", code: .noLeader, .timedOut)
        }
        return Forecast(result)
      },
    ]
  }

  var nodeCommands: [ServedRoute] {
    [
      progress(API.join) { join, _, report in
        if join.cancel == true {
          return try await PendingIntents(agent.acting).cancel(.join, report: report)
        }
        try await JoinOperation(agent.acting, report: report).join(join)
      },
      progress(API.leave) { leave, actor, report in
        if leave.cancel == true {
          return try await PendingIntents(agent.acting).cancel(.leave, report: report)
        }
        try await LeaveOperation(agent.acting, report: report).leave(leave, actor: actor)
      },
      progress(API.changeRole) {
        try await RoleOperation(agent.acting, report: $2).changeRole($0, actor: $1)
      },
      answer(API.replaceDatastore) { _ in
        let node = try agent.controlPlane("replace the datastore's files")
        try await node.datastore.replaceDamagedFiles()
        return try await DatastoreQueries(agent).datastoreAnswer(node, asksLeader: false)
      },
    ]
  }

  var backups: [ServedRoute] {
    [
      answer(API.backup) { _ in
        guard let status = await agent.backupStatus(try agent.controlPlane("tell of backups"))
        else { throw APIError("the log has not arrived yet", code: .noLog, .timedOut) }
        return status
      },
      answer(API.recordBackup) {
        try await CommandSubmitter(agent).recordBackup($0.body, actor: $0.actor)
      },
      perform(API.recordIncompleteBackup) { call in
        let doubt = escapedForDisplay(try await call.body.reason)
        await agent.backups.update(of: agent.file.cluster) {
          $0.incomplete = Timestamp.now.milliseconds
          $0.doubt = doubt
        }
      },
    ]
  }

  /// Decodes a request, checks that the client may send it, and makes the client its actor.
  private func allowedRequest(_ call: Call<[UInt8]>) async throws -> Membership.Request {
    let bytes = try await call.bytes
    var request: Membership.Request
    do { request = try Membership.Request(decoding: bytes) } catch {
      throw Failure("the body is not a request: \(error)", .usage)
    }
    request.actor = try call.actor
    if case .key = call.client {
      let member = try call.member
      guard member.role == .controlPlane || request.command.affectsOnly(member.id) else {
        throw APIError.forbidden
      }
      request.origin = member.id
    }
    guard request.command.isClientCommand else { throw APIError.forbidden }
    return request
  }

  /// Waits until leadership and vote have moved as maintenance requires, or until the deadline.
  /// While nothing moves, it gives the other nodes 5 s to become fit.
  /// - Returns: How far it got; nil if the node is gone.
  private func waitForHandover(after index: UInt64, of target: String, until deadline: Deadline)
    async throws -> VoteHandover?
  {
    let node = try agent.controlPlane("keep roles")
    var gracePeriod = Deadline(after: .seconds(5))
    while true {
      let (cluster, health) = await node.observed()
      guard let member = cluster.node(matching: target) else { return nil }
      let handover = VoteHandover(member, cluster, health.observation)
      if cluster.lastIndex < index {
        guard !deadline.hasPassed else {
          throw APIError.timedOut(
            "the change is recorded, but has not reached this node. Repeat the command on another "
              + "server")
        }
      } else if handover.outcome == .underWay, !deadline.hasPassed {
        gracePeriod = Deadline(after: .seconds(5))
      } else if !handover.mayImprove || gracePeriod.hasPassed || deadline.hasPassed {
        return handover
      }
      await node.appliedState.applied.wait(above: cluster.lastIndex, timeout: .milliseconds(100))
      try Task.checkCancellation()
    }
  }
}

extension Command {
  /// Returns whether the command affects only this node.
  func affectsOnly(_ node: NodeID) -> Bool {
    switch self {
    case .leave(let id): id == node
    case .refreshEndpoints(let refreshed): refreshed.node == node
    case .setUp(.flagsReported(let id, _)): id == node
    case .setUp(.rangeAssigned(let range)): range.node == node
    default: false
    }
  }
}

extension PolicySettings {
  /// Creates the settings that are in force.
  /// - Parameter damping: the default for both delays.
  init(_ policy: Policy, damping: Duration) {
    self.init()
    let defaultDelay = UInt32(clamping: damping.wholeMilliseconds)
    voters = UInt32(policy.voters)
    standbys = UInt32(policy.standbys)
    suspectAfterMilliseconds = policy.suspectAfter ?? defaultDelay
    recoverAfterMilliseconds = policy.recoverAfter ?? defaultDelay
    spread = policy.spread
    datastoreLimitMebibytes = policy.datastoreLimit
  }

  fileprivate var change: PolicyChanged {
    PolicyChanged(
      voters: voters, standbys: standbys, suspectAfter: suspectAfterMilliseconds,
      recoverAfter: recoverAfterMilliseconds, spread: spread,
      datastoreLimit: datastoreLimitMebibytes)
  }
}
