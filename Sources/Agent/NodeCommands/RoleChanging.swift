package import AgentAPI
import Hooks
import Membership
import NodeFiles
import NodeKit
import NodeOptions
package import NodeRuntime
import Platform
import Replication
import Schema

/// Carries out `muster role`: changes a node's role and waits until the node serves in it.
///
/// It runs on a control-plane node, which may be the one that is demoted. Then its own switch to a
/// worker is the answer, since a node outside the configuration does not receive the outcome.
package struct RoleChanging: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Changes the role of a node and reports progress.
  /// - Throws: `APIError`: refused (3, 6), not reachable (5), or still in progress at the timeout
  ///   (7).
  package func changeRole(
    _ roleChange: LocalRoleChange, actor: String, report: @escaping ProgressHandler
  ) async throws {
    let isArbiter = roleChange.role == Self.arbiterRole
    guard let role = isArbiter ? .controlPlane : NodeRole(named: roleChange.role) else {
      throw Failure("unknown role \"\(roleChange.role)\": worker, control-plane or arbiter", .usage)
    }
    guard let id = CommandID(roleChange.command) else { throw Failure.missingCommandID }
    let deadline = Deadline(seconds: roleChange.timeoutSeconds)
    let node = try agent.controlPlane("change what nodes are")
    let (member, isMoving) = try await node.driver.withReplica { replica in
      Result { () throws(Refusal) in
        let member = try replica.cluster.activeMember(roleChange.target)
        return (member, replica.cluster.departure?.node == member.id)
      }
    }.get()
    let title = isArbiter ? "an arbiter" : "a \(role.name) node"
    if member.record.role == role, !isMoving {
      if member.record.isArbiter != isArbiter {
        try await changeArbiter(member, to: isArbiter, on: node, until: deadline, report: report)
        return report(ProgressLine(output: "\(member.name) is \(title) now."))
      }
      let pending = try? await pendingReason(member, as: role)  // Only adds a remark.
      return report(
        .init(
          output: "\(member.name) is \(title) already (since index "
            + "\(member.roleIndex)); nothing was changed."
            + (pending.map { "\nIt does not serve yet: \($0)" } ?? "")))
    }
    if !isArbiter {
      let action = "make \(member.name) \(title)"
      try await Admission(agent).requireAllowedRelease(
        member.record, as: role, to: action, on: node)
      try await requireOtherAPIServer(than: member.id, to: action, on: node)
    }
    var change = Command.ChangeRole(target: member.id.description, role: role)
    if role == .controlPlane {
      if member.record.isKeyless { throw Refusal.notPromotable(member) }
      change.endpoints = try await ask(member, on: node, report: report)
      try await requireReachable(member, on: node)
      change.bundle = try Admission(agent).bundle(for: role, action: "promote \(member.name)")
        .digest
      if !member.isControlPlane { try await setArbiter(isArbiter, on: member) }
    }
    if role == .worker {
      try await Handover(agent).require(of: member, on: node, until: deadline, report)
    }
    report(ProgressLine(progress: "ask the cluster: \(member.name) \(role.name)"))
    let request = Membership.Request(
      id: id, command: .changeRole(change), actor: actor, reason: roleChange.reason,
      origin: file.nodeID)
    let index = try await Drain(agent).draining(
      isArbiter ? member : nil, on: node, until: deadline, report
    ) {
      let withdrawn =
        role == .worker ? await Drain(agent).withdrawAPIServer(of: change.target, on: node) : nil
      do {
        return try await submitUntilDecided(request, of: member, on: node, until: deadline)
      } catch {
        await Drain(agent).resumeAPIServer(of: withdrawn)
        throw error
      }
    }
    report(
      .init(
        progress: "recorded: \(member.name) is a \(role.name) node"
          + (index.map { " since index \($0)" } ?? "")))
    try await wait(for: member, as: role, until: deadline, report: report)
    report(ProgressLine(output: "\(member.name) is \(title) now."))
  }

  /// Asks the worker for its addresses as a control-plane node.
  private func ask(
    _ member: Member, on node: ControlPlane, report: ProgressHandler
  ) async throws -> Endpoints {
    let address = member.record.endpoints.cluster
    report(ProgressLine(progress: "contact: \(member.name), \(address)"))
    let answer: RoleAnswer
    do {
      answer = try await firstAnswer(of: member)
    } catch let failure as Failure where failure.exitCode == .identity {
      throw APIError("cannot promote \(member.name): \(failure)", code: .identity, .identity)
    } catch {
      throw APIError(
        "cannot promote \(member.name): \(APIError(describing: error).error). Nothing was changed;"
          + " make sure that its agent runs and can be reached at \(address), and try again",
        code: .nodeUnreachable, .unreachable)
    }
    guard answer.eventFormat == Version.eventFormat else {
      throw APIError(
        "cannot promote \(member.name): it understands events of format \(answer.eventFormat), "
          + "this cluster writes \(Version.eventFormat); use the same version of muster",
        code: .version, .refused)
    }
    try await Admission(agent).requireReadableLog(
      answer.newestEventFormat, by: member.name, to: "promote \(member.name)", on: node)
    return try answer.endpoints(with: member.record.endpoints)
  }

  /// Checks that a worker and the control plane reach one another before it is promoted.
  private func requireReachable(_ member: Member, on node: ControlPlane) async throws {
    let others = await Reachability(agent).peersInContact(node)
    let thisNode = agent.context.key.flatMap { node.appliedState.directory.member($0) }
    let targets = (others + [thisNode].compactMap(\.self)).map { ReachRequest.Target($0) }
    let outward = await client.ask([NodeAddress(member)], toReach: targets)
    let inward = await client.ask(
      others.map { NodeAddress($0) }, toReach: [ReachRequest.Target(member.record)])
    let problems = inward.problems + outward.problems + inward.unknown + outward.unknown
    guard problems.isEmpty else {
      throw APIError(
        "cannot promote \(member.name): \(problems.joined(separator: "; ")). Control-plane nodes"
          + " must reach one another: open the ports and try again; nothing was changed",
        code: .nodeUnreachable, .unreachable)
    }
  }

  /// Tries for three seconds, since the node may be restarting.
  private func firstAnswer(of member: Member) async throws -> RoleAnswer {
    let deadline = Deadline(after: .seconds(3))
    while true {
      do {
        return try await roleAnswer(of: member)
      } catch {
        guard error.exitStatus.mayPass, !deadline.hasPassed else { throw error }
        try await Task.sleep(for: .milliseconds(200))
      }
    }
  }

  /// Asks a node for its current role, over its cluster port.
  private func roleAnswer(of member: Member) async throws -> RoleAnswer {
    try await access.call(API.role, at: member, timeout: .seconds(3)) { roleAnswer() }
  }

  /// Returns why the node does not serve in that role yet; nil if it does.
  private func pendingReason(_ member: Member, as role: NodeRole) async throws -> String? {
    let answer = try await roleAnswer(of: member)
    guard answer.role == role.name else { return "it still runs as a \(answer.role) node" }
    return answer.pending
  }

  /// Submits the request to the leader, and repeats it with the same id while the outcome is
  /// unknown.
  /// - Returns: the index of the event that gave the role, if known.
  private func submitUntilDecided(
    _ request: Membership.Request, of member: Member, on node: ControlPlane,
    until deadline: Deadline
  ) async throws -> UInt64? {
    while true {
      // Nil once this node itself has become a worker.
      let outcome = await withTaskGroup(of: RequestOutcome?.self) { race in
        race.addTask { await node.driver.submit(request, timeout: deadline.remaining) }
        race.addTask {
          // The wait throws only if the task is cancelled.
          let isWorker = try? await agent.changed.wait {
            member.id == file.nodeID && file.role == .worker
          }
          return isWorker == true ? nil : .unknown(reason: "the agent is stopping")
        }
        defer { race.cancelAll() }
        return await race.next() ?? nil
      }
      switch outcome {
      case .committed(_, let last):
        if case .controlPlane(let current) = mode, current === node {
          await node.appliedState.applied.wait(above: last - 1, timeout: .seconds(1))
        }
        return last
      case nil: return file.roleIndex
      case .refused(let code, let exitCode, let message):
        throw APIError(message, code: ErrorCode(rawValue: code), exitCode)
      case .unknown, .notLeader:
        guard !deadline.hasPassed, !Task.isCancelled else {
          _ = try outcome.map(Submitting.appended)
          return nil
        }
        try await Task.sleep(for: .milliseconds(100))
      }
    }
  }

  private func wait(
    for member: Member, as role: NodeRole, until deadline: Deadline, report: ProgressHandler
  ) async throws {
    var reported = ""
    while true {
      let pending: String?
      do {
        let running = try await pendingReason(member, as: role)
        pending = if let running { running } else { await missingDatastoreRole(of: member, role) }
      } catch {
        pending = APIError(describing: error).error
      }
      guard let pending = pending.map({ escapedForDisplay($0, upTo: 1000) }) else { return }
      if reported != pending { report(ProgressLine(progress: "take up role: \(pending)")) }
      reported = pending
      guard !deadline.hasPassed else {
        throw APIError.timedOut(
          "\(member.name) is recorded as a \(role.name) node and does not serve as one "
            + "yet (\(pending)); it goes on by itself as soon as it can, see muster status")
      }
      try await Task.sleep(for: .milliseconds(200))
    }
  }

  /// Returns why a control-plane node has no datastore role yet; nil if it has one.
  private func missingDatastoreRole(of member: Member, _ role: NodeRole) async -> String? {
    guard role == .controlPlane, case .controlPlane(let node) = mode else { return nil }
    let datastoreRole = await node.driver.withReplica { $0.cluster.node(member.id)?.datastoreRole }
    return datastoreRole == nil ? "it has no datastore role yet" : nil
  }

  /// Returns the role in which this node runs, and its addresses as a control-plane node.
  package func roleAnswer() -> RoleAnswer {
    let endpoints = settings.endpoints(for: .controlPlane)
    guard let datastore = endpoints.datastore, let apiserver = endpoints.apiserver else {
      preconditionFailure("a control-plane node has both")
    }
    return RoleAnswer(
      node: file.node, role: file.role.rawValue, pending: agent.unreadiness,
      version: Version.program,
      eventFormat: Version.eventFormat, newestEventFormat: Version.newestEventFormat,
      datastoreAddress: datastore.description, apiserverAddress: apiserver.description)
  }
}
