import Basics
import Membership
package import NodeKit
import Platform
import Replication

/// The steps of `muster leave`.
///
/// `leave.json` is durable before the request is sent. If the agent ends before the answer,
/// `PendingIntents` finds out after the next start what became of it. Once the departure is known,
/// from the answer or a verified member, `leave.json` says so, and `NodeChange.leave` gives up the
/// cluster.
package struct LeaveOperation: Sendable {
  private let node: any LeaveAccess
  private let report: ProgressHandler
  private var ignoresBudgets = false

  package init(_ node: any LeaveAccess, report: @escaping ProgressHandler) {
    self.node = node
    self.report = report
  }

  /// Makes this node a cluster of its own again.
  package func leave(_ leave: LocalLeave, actor: String) async throws {
    try await addingAdvice {
      // If this node is just learning of its removal, the leave continues after that.
      try await node.changes.begin(.leave, after: .departure)
      defer { node.changes.end() }
      var operation = self
      operation.ignoresBudgets = leave.ignoresBudgets == true
      try await operation.carryOut(leave, actor: actor)
    }
  }

  private func carryOut(_ leave: LocalLeave, actor: String) async throws {
    var intent =
      try node.intents.load(LeaveIntent.self)
      ?? LeaveIntent(cluster: node.file.cluster, departed: false, actor: actor)
    let situation = await situation()
    let way = try LeaveRules.way(
      for: leave, of: node.name, in: situation, isAccepted: intent.departed)
    if case .member = situation, !intent.departed, leave.force != true {
      try await requireDispensable(leave)
    }
    try node.requireRoomToArchive()
    let before = await node.viewForHooks()
    let isControlPlane = node.file.role == .controlPlane

    switch way {
    case .reset: return try await reset(actor: actor)
    case .ask:
      if !isControlPlane {
        try await fetchOwnControlPlane(timeout: Duration(requested: leave.timeoutSeconds / 2))
      }
      intent.dropsBackupKeys = await handOverBackupKeys()
      try await askLeader(&intent, actor: actor, timeout: Duration(requested: leave.timeoutSeconds))
    case .finish(let wasLostInRecovery):
      if wasLostInRecovery {
        intent.keepsCA = isControlPlane
      } else if intent.dropsBackupKeys != true {
        intent.dropsBackupKeys = await handOverBackupKeys()
      }
    case .walkAway:
      report(LeaveMessages.withoutConsent(node.name))
      intent.keepsCA = isControlPlane
    }
    intent.departed = true
    try node.intents.save(intent)
    // The API server withdraws only now, since a failure before leaves this node a member.
    if way == .walkAway {
      await node.withdrawPods(report: report)
      await node.setAPIServer(isWithdrawn: true)
    }
    try await giveUpCluster(intent, before: before)
  }

  /// Finishes a leave that the cluster has accepted.
  func finishAccepted() async throws {
    try node.changes.begin(.leave)
    defer { node.changes.end() }
    guard var intent = try node.intents.load(LeaveIntent.self) else { return }
    let before = await node.viewForHooks()
    intent.departed = true
    try node.intents.save(intent)
    try await giveUpCluster(intent, before: before)
  }

  // MARK: Before the request

  private func situation() async -> LeaveRules.NodeState {
    switch node.phase {
    case .starting: return .starting
    case .departed(let departure): return .departed(departure)
    case .worker: return .member
    case .controlPlane(let replica):
      let cluster = await replica.cluster()
      let isMember = node.file.nodeID.flatMap(cluster.node)?.isActive == true
      return isMember && cluster.activeCount == 1 ? .alone : .member
    }
  }

  /// Throws if clients or the other nodes need something that only this node has.
  private func requireDispensable(_ leave: LocalLeave) async throws {
    try await node.requireNoDatastoreClients(to: "leave")
    guard !leave.local, let replica = node.runningReplica, let id = node.file.nodeID else { return }
    let cluster = await replica.cluster()
    try LeaveRules.requireOtherAPIServer(than: id, in: cluster, to: "leave")
    guard let member = cluster.node(id) else { return }
    let time = node.countdown(Duration(requested: leave.timeoutSeconds / 2))
    do {
      try await Handover(node, replica).require(of: member, within: time, report: report)
    } catch let error as APIError where error.code == .noLeader {
      throw LeaveMessages.noLeader(for: node.name)
    }
  }

  /// A worker runs a Kubernetes of its own afterwards, and only a member gets the programs for that
  /// from the servers. It leaves without them, too, and then turns to their source.
  private func fetchOwnControlPlane(timeout: Duration) async throws {
    let time = node.countdown(timeout)
    var reported: [String] = []
    while !time.hasEnded, !node.isStopping {
      if node.changes.isCancelled { throw APIError.cancelled }
      let missing: [String]
      do { missing = try await node.completePrograms() } catch {
        // The node tries again after the leave, and then reports the reason.
        return report(LeaveMessages.withoutPrograms)
      }
      guard !missing.isEmpty else { return }
      if missing != reported { report(RoleMessages.fetching(missing, on: node.name)) }
      reported = missing
    }
  }

  // MARK: The request

  /// Returns only if this node has departed.
  private func askLeader(_ intent: inout LeaveIntent, actor: String, timeout: Duration) async throws
  {
    guard let id = CommandID(intent.command), let ownID = node.file.nodeID else {
      throw LeaveMessages.damagedIntent(at: node.settings.dataDirectory.leaveIntent)
    }
    let time = node.countdown(timeout)
    intent.limit = time.stored
    try node.intents.save(intent)
    report(LeaveMessages.asking(drainingFor: node.hasRemovedPods ? timeout / 2 : nil))
    let request = Request(
      id: id, command: .leave(ownID), actor: intent.actor ?? actor, origin: ownID)
    switch try await verdict(on: request, within: time) {
    case .departed(let index): intent.index = index
    case .open(let error): throw error
    case .refused(let error):
      try node.intents.drop(.leave)
      throw error
    }
  }

  private func verdict(on request: Request, within time: Countdown) async throws
    -> LeaveRules.Verdict
  {
    let answer: RequestOutcome?
    do {
      answer = try await node.outcome { try await submit(request, within: time) }
    } catch let error as APIError where error.code == .departed {
      return .departed(index: nil)
    }
    if node.changes.isCancelled { node.runningReplica?.withdraw(request.id) }
    if let answer, answer.isDecided || node.reportedDeparture == nil {
      return LeaveRules.verdict(on: answer, of: node.name, isStopping: node.isStopping)
    }
    if let departure = node.reportedDeparture { return .departed(index: departure.index) }
    return node.changes.isCancelled ? .refused(.cancelled) : .open(LeaveMessages.agentStops)
  }

  private func submit(_ request: Request, within time: Countdown) async throws -> RequestOutcome {
    switch node.phase {
    case .starting: throw APIError.agentIsStarting
    case .departed(let departure): throw APIError.departed(departure)
    case .worker(let worker): return try await submit(request, through: worker, within: time)
    case .controlPlane(let replica):
      let drain = DrainOperation(node, replica, ignoresBudgets: ignoresBudgets)
      return await drain.submit(request, timeout: time.remaining) {
        report(ProgressLine(progress: $0))
      }
    }
  }

  /// A server without a leader answers before the timeout. Asking again is safe, since an id is
  /// decided once.
  private func submit(_ request: Request, through worker: any WorkerLink, within time: Countdown)
    async throws -> RequestOutcome
  {
    while true {
      let outcome: RequestOutcome
      do {
        let answer = try await worker.depart(
          request, timeout: max(time.remaining, .seconds(1)), ignoresBudgets: ignoresBudgets)
        if let drain = answer.drain { report(ProgressLine(progress: drain)) }
        outcome = answer.0
      } catch let failure as Failure where failure.exitCode.mayPass {
        outcome = .unknown(reason: "\(failure)")
      }
      if outcome.isDecided || time.hasEnded || Task.isCancelled { return outcome }
      try await node.pause(.milliseconds(500))
    }
  }

  /// Returns whether the cluster has all keys of backups that this node has.
  private func handOverBackupKeys() async -> Bool {
    do {
      try await node.handOverBackupKeys()
      return true
    } catch {
      report(LeaveMessages.keepsBackupKeys(because: error))
      return false
    }
  }

  // MARK: After the departure

  private func giveUpCluster(_ intent: LeaveIntent, before: JSONValue?) async throws {
    let heldKey = node.file.role == .controlPlane && node.hasCAKey
    var credentials = heldKey ? [LeaveMessages.heldCAKey(node.name)] : []
    let workloads =
      node.settings.kubernetes == nil
      ? LeaveMessages.foreignWorkloads(on: node.name)
      : LeaveMessages.ownPods(haveEnded: node.hasRemovedPods)
    report(LeaveMessages.givingUp)
    if intent.keepsCA == true { report(LeaveMessages.archivingCA) }
    let change = NodeChange.leave(intent, node.file, node.settings, before: before)
    if let archive = try await node.apply(change, report: { _ in }), intent.keepsCA == true {
      credentials = [LeaveMessages.caArchived(in: archive)]
    }
    report(LeaveMessages.hasLeft([workloads] + credentials))
    try await node.waitForLeaveHooks(report: report)
  }

  private func reset(actor: String) async throws {
    try await node.requireNoDatastoreClients(to: "reset")
    let setup = await node.runningReplica?.cluster().setup ?? KubernetesSetup()
    let dropped = LeaveRules.settingsLostInReset(
      setup, options: node.settings.options.firstSettings)
    let intent = LeaveIntent(
      cluster: node.file.cluster, departed: true, actor: actor, keepsCA: true,
      change: .newCluster)
    try node.intents.save(intent)
    let change = NodeChange.leave(intent, node.file, node.settings, notifiesHooks: false)
    let archive = try await node.apply(change) { _ in }
    let volumes = node.hasVolumes ? node.settings.dataDirectory.volumes : nil
    report(LeaveMessages.wasReset(archive: archive, volumes: volumes, dropped: dropped))
  }
}
