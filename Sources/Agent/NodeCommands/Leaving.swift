package import AgentAPI
import Components
import EventHistory
import Hooks
import Membership
import NodeChanges
import NodeFiles
import NodeOptions
package import NodeRuntime
import Platform
import Replication
import Schema

/// Makes this node leave its cluster.
///
/// `leave.json` is durable before the request is sent. If the agent ends before the answer,
/// `IntentSettler` finds out after the next start what became of it. Once the departure is known,
/// from the answer or a verified member, `leave.json` says so, and `NodeChange.leave` gives up the
/// cluster. `ChangePlan.swift` has its steps, and says what a power failure among them leads to.
package struct Leaving: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Carries out `muster leave`.
  package func leave(_ localLeave: LocalLeave, actor: String, report: @escaping ProgressHandler)
    async throws
  {
    if localLeave.cancel == true {
      return try await PendingIntents(agent).cancel(.leave, report: report)
    }
    // If this node is just learning of its removal, the leave continues after that.
    try await changes.begin(.leave, after: .departure)
    defer { changes.end() }
    if localLeave.reset == true, file.departed == nil { return try await reset(actor, report) }
    let deadline = Deadline(seconds: localLeave.timeoutSeconds / 2)
    if localLeave.force != true, await !agent.isAlone {
      try await DatastoreQueries(agent).requireNoDatastoreClients(to: "leave")
      if case .controlPlane(let node) = mode, !localLeave.local {
        try await RoleChanging(agent).requireOtherAPIServer(
          than: file.nodeID, to: "leave", on: node)
        if let id = file.nodeID, let member = await node.cluster().node(id) {
          try await Handover(agent).require(of: member, on: node, until: deadline, report)
        }
      }
    }
    var intent =
      try LeaveIntent.load(directory)
      ?? LeaveIntent(cluster: file.cluster, departed: false, actor: actor)
    let name = settings.name
    try directory.requireRoomToArchive()
    switch mode {
    case .starting:
      guard intent.departed else {
        throw Failure("the agent is starting; try again", .timedOut)
      }
    case .departed(let departure):
      intent.departed = true
      intent.keepsAuthority = departure.isByRecovery && file.role == .controlPlane
    case .controlPlane, .worker:
      if localLeave.local {
        if await agent.isAlone { throw Refusal.alone(name) }
        report(
          .init(
            progress: "leaving without the cluster's consent: the others must run "
              + "`muster remove-node \(name)`"))
        await Drain(agent).setWithdrawn(true)
        intent.departed = true
        intent.keepsAuthority = file.role == .controlPlane
      }
    }
    let before = await agent.viewForHooks()
    if !intent.departed {
      try await askToLeave(
        &intent, actor: intent.actor ?? actor,
        timeout: .milliseconds(Int64(localLeave.timeoutSeconds * 1000)), report: report)
    }
    try await finishLeave(intent, before: before, report: report)
  }

  /// Gives up a cluster that has no other member.
  private func reset(_ actor: String, _ report: @escaping ProgressHandler) async throws {
    guard await agent.isAlone else {
      throw Failure(
        "\(settings.name) is not alone in its cluster, and nothing was changed. To take it out: "
          + "muster leave", .dangerous)
    }
    try await DatastoreQueries(agent).requireNoDatastoreClients(to: "reset")
    try directory.requireRoomToArchive()
    let intent = LeaveIntent(
      cluster: file.cluster, departed: true, actor: actor, keepsAuthority: true, change: .newCluster
    )
    try intent.save(directory)
    let kept = try await agent.apply(.leave(intent, file, settings, notifiesHooks: false))
    let old = kept.map { " The old one's log, objects and CA are in \($0)." } ?? ""
    let volumes =
      directory.exists(directory.volumes) ? " Its volumes stay in \(directory.volumes)." : ""
    report(ProgressLine(output: "This node is a new, empty cluster." + old + volumes))
  }

  /// Gives up the cluster after this node's departure.
  func finishLeave(
    _ intent: LeaveIntent, before: JSONValue?, report: @escaping ProgressHandler
  ) async throws {
    let name = settings.name
    var intent = intent
    intent.departed = true
    try intent.save(directory)
    var remains = Submitting(agent).credentials(
      of: name, isControlPlane: file.role == .controlPlane)
    let workloads =
      settings.kubernetes == nil
      ? "Workloads on \(name) run until the machine is stopped."
      : PodRemoval.isComplete(in: directory)
        ? "Its pods have ended, and a new Kubernetes starts here."
        : "A new Kubernetes starts here. Reboot the machine to clear the network of the old pods."
    report(ProgressLine(progress: "give up the cluster: archive the log, make a new identity"))
    if intent.keepsAuthority == true {
      report(
        ProgressLine(progress: "archive the Kubernetes CA: this may be the last copy of its key"))
    }
    let kept = try await agent.apply(.leave(intent, file, settings, before: before))
    if let kept, intent.keepsAuthority == true {
      remains = [
        "The old log, the objects and the Kubernetes CA with its key are in \(kept). Delete "
          + "ca.key there if the old cluster goes on: it still signs certificates."
      ]
    }
    report(
      .init(
        output: "This node has left the cluster and is a cluster of its own again.\n"
          + ([workloads] + remains)
          .joined(separator: "\n")))
    try await agent.hooks.waitForHooks(
      .left, index: nil, standing: "this node has left its cluster and is one of its own",
      report: report)
  }

  private func askToLeave(
    _ intent: inout LeaveIntent, actor: String, timeout: Duration, report: @escaping ProgressHandler
  ) async throws {
    guard let id = CommandID(intent.command), let node = file.nodeID else {
      throw Failure("cannot leave: \(directory.leaveIntent) is damaged; remove it", .damaged)
    }
    intent.limit = CommandDeadline(Deadline(after: timeout))
    try intent.save(directory)
    report(ProgressLine(progress: "ask to leave"))
    let request = Membership.Request(id: id, command: .leave(node), actor: actor, origin: node)
    let outcome: RequestOutcome?
    switch mode {
    case .controlPlane(let running):
      outcome = try await firstOutcome {
        await Drain(agent).submitAfterDrain(request, on: running, timeout: timeout) {
          report(ProgressLine(progress: $0))
        }
      }
      if changes.isCancelled { running.driver.post(.withdraw(id)) }
    case .worker(let worker):
      outcome = try await firstOutcome {
        try await outcomeOfLeaving(worker, request, timeout: timeout)
      }
    case .departed: return
    case .starting: throw Failure("the agent is starting; try again", .timedOut)
    }
    let next =
      "\(settings.name) stays a member, unless the cluster has already accepted the leave: then it "
      + "is finished. To leave without the others: `muster leave --local`; they must then run "
      + "`muster remove-node \(settings.name)`"
    switch outcome {
    case nil: return
    case .committed(_, let last): intent.index = last
    case .refused("node-unknown", _, _):
      // This node was removed and has not been told yet.
      return
    case .refused(let code, let exitCode, let message):
      try directory.remove(directory.leaveIntent)
      throw APIError(message, code: ErrorCode(rawValue: code), exitCode)
    case .unknown where isStopping:
      throw APIError(
        "the agent stops. The leave goes on once it runs again; `muster leave --cancel` drops it",
        code: .timedOut, .timedOut)
    case .unknown(let reason):
      throw APIError.timedOut("\(reason). \(next)")
    case .notLeader:
      throw APIError("timed out: no leader is known. \(next)", code: .noLeader, .timedOut)
    }
  }

  /// Returns the outcome; nil if the control plane says that this worker has departed.
  private func outcomeOfLeaving(
    _ worker: WorkerNode, _ request: Membership.Request, timeout: Duration
  ) async throws -> RequestOutcome? {
    let deadline = Deadline(after: timeout)
    while true {
      do {
        let outcome = try await worker.submit(
          request, timeout: max(deadline.remaining, .seconds(1)))
        // A node without a leader answers before the timeout. Repeating is safe: an id is decided
        // once.
        switch outcome {
        case .committed, .refused: return outcome
        case .unknown, .notLeader: if deadline.hasPassed || Task.isCancelled { return outcome }
        }
      } catch let error as APIError where error.code == .departed {
        return nil
      } catch let error as Failure where error.exitCode.mayPass {
        if deadline.hasPassed || Task.isCancelled { return .unknown(reason: "\(error)") }
      }
      try await Task.sleep(for: .milliseconds(500))
    }
  }

  /// Returns the result of `ask`, unless a member first reports this node's departure or somebody
  /// cancels the leave.
  private func firstOutcome(_ ask: @escaping @Sendable () async throws -> RequestOutcome?)
    async throws -> RequestOutcome?
  {
    let answer = Shared<Result<RequestOutcome?, any Error>?>(nil)
    // Not a child task, since the caller must not wait for an answer that may never come.
    let request = agent.tasks.start {
      do { answer.replace(by: .success(try await ask())) } catch {
        answer.replace(by: .failure(error))
      }
      agent.changed.raise()
    }
    defer { request.cancel() }
    // The wait throws only if the task is cancelled. The outcome is then unknown, see below.
    _ = try? await agent.changed.wait {
      answer.value != nil || agent.reportedDeparture.value != nil || changes.isCancelled
    }
    if let answer = answer.value { return try answer.get() }
    if let departure = agent.reportedDeparture.value {
      return .committed(first: departure.index, last: departure.index)
    }
    guard changes.isCancelled else { return .unknown(reason: "the agent is stopping") }
    let error = APIError.cancelled
    return .refused(code: error.code.rawValue, exitCode: error.exitCode, message: error.error)
  }
}
