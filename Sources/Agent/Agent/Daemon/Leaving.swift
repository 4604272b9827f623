// Makes this node leave its cluster, or react to its removal.
//
// The intent is durable before the request is sent. Once the departure is known, from the answer or
// a verified member, the node gives up the cluster: the log is archived, keys and shared files are
// deleted, and a new identity forms a new cluster. If no other node is known to have the Kubernetes
// CA, that is archived, too.

import AgentAPI
import Certificates
import EventLog
import FoundationEssentials
import History
import Hooks
import Logging
import Membership
import NodeFiles
import NodeOptions
import Platform
import Projections
import Replication
import Schema
import Synchronization

/// `leave.json`.
struct LeaveIntent: Codable, Sendable {
  var command: String
  /// The cluster to leave.
  var cluster: String
  /// Whether the departure is known, so that no request is needed.
  var departed: Bool
  /// The index of the departure, if known.
  var index: UInt64?
  /// Who asked for it; nil from an earlier version.
  var actor: String?
  /// When the node stops asking the cluster; nil from an earlier version.
  var limit: CommandDeadline?
  /// Whether this node may have the last copy of the Kubernetes CA's key.
  var keepsAuthority: Bool?
  /// The change that archives the log; nil for a leave.
  var change: LogChange?

  static func load(_ directory: DataDirectory) throws(Failure) -> LeaveIntent? {
    guard let bytes = try directory.read(directory.leaveIntent) else { return nil }
    return try JSON.decode(LeaveIntent.self, bytes)
  }

  func save(_ directory: DataDirectory) throws(Failure) {
    try directory.write(try JSON.encode(self), to: directory.leaveIntent)
  }
}

extension Daemon {
  /// The name passed to `beginChange` for a departure that others decided.
  private static let departure = "a departure"

  /// Carries out `muster leave`.
  func leave(_ localLeave: LocalLeave, actor: String, report: @escaping ProgressHandler)
    async throws
  {
    if localLeave.cancel == true { return try await cancel(.leave, report: report) }
    // If this node is just learning of its removal, the leave continues after that.
    while state.withLock({ $0.changeInProgress == Self.departure }) {
      try await Task.sleep(for: .milliseconds(20))
    }
    try beginChange(PendingIntent.leave.noun)
    defer { endChange() }
    if localLeave.force != true, await !isAlone {
      try await requireNoDatastoreClients(to: "leave")
      if case .controlPlane(let node) = mode, !localLeave.local {
        try await requireOtherAPIServer(than: file.nodeID, to: "leave", on: node)
      }
    }
    var intent =
      try LeaveIntent.load(directory)
      ?? LeaveIntent(
        command: CommandID.generate().description, cluster: file.cluster, departed: false,
        actor: actor)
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
        if await isAlone { throw Refusal.alone(name) }
        report(
          ProgressLine(
            progress: "leaving without the cluster's consent: the others must run "
              + "`muster remove-node \(name)`"))
        await setWithdrawn(true)
        intent.departed = true
        intent.keepsAuthority = file.role == .controlPlane
      }
    }
    let before = await viewForHooks()
    if !intent.departed {
      try await askToLeave(
        &intent, actor: intent.actor ?? actor,
        timeout: .milliseconds(Int64(localLeave.timeoutSeconds * 1000)), report: report)
    }
    try await finishLeave(intent, before: before, report: report)
  }

  /// Gives up the cluster after this node's departure.
  func finishLeave(
    _ intent: LeaveIntent, before: Document?, report: @escaping ProgressHandler
  ) async throws {
    let name = settings.name
    var intent = intent
    intent.departed = true
    try intent.save(directory)
    var remains = credentials(of: name, isControlPlane: file.role == .controlPlane)
    let workloads =
      settings.kubernetes == nil
      ? "Workloads on \(name) run until the machine is stopped."
      : "A new Kubernetes starts here. Reboot the machine to clear the network of the old pods."
    report(ProgressLine(progress: "give up the cluster: archive the log, make a new identity"))
    if intent.keepsAuthority == true {
      report(
        ProgressLine(progress: "archive the Kubernetes CA: this may be the last copy of its key"))
    }
    let kept = try await formNewCluster(intent, before: before)
    if let kept, intent.keepsAuthority == true {
      remains = [
        "The old log, the objects and the Kubernetes CA with its key are in \(kept). Delete "
          + "ca.key there if the old cluster goes on: it still signs certificates."
      ]
    }
    report(
      ProgressLine(
        output: "This node has left the cluster and is a cluster of its own again.\n"
          + ([workloads] + remains)
          .joined(separator: "\n")))
    try await hooks.waitForHooks(
      .left, index: nil, standing: "this node has left its cluster and is one of its own",
      report: report)
  }

  /// Whether this node is alone in its cluster, and cannot leave it. A worker, or a node without
  /// the log yet, is not alone.
  var isAlone: Bool {
    get async {
      guard case .controlPlane(let node) = mode else { return false }
      return await node.driver.withReplica { replica in
        replica.cluster.activeCount == 1
          && replica.cluster.node(replica.options.node)?.isActive == true
      }
    }
  }

  private func askToLeave(
    _ intent: inout LeaveIntent, actor: String, timeout: Duration, report: @escaping ProgressHandler
  ) async throws {
    guard let id = CommandID(intent.command), let node = file.nodeID else {
      throw Failure("cannot leave: \(directory.leaveIntent) is damaged; remove it", .damaged)
    }
    intent.limit = CommandDeadline(MonotonicClock.now() &+ timeout.nanoseconds)
    try intent.save(directory)
    report(ProgressLine(progress: "ask to leave"))
    let request = Membership.Request(id: id, command: .leave(node), actor: actor, origin: node)
    let outcome: RequestOutcome?
    switch mode {
    case .controlPlane(let running):
      outcome = try await firstOutcome {
        await self.submitAfterDrain(request, on: running, timeout: timeout) {
          report(ProgressLine(progress: $0))
        }
      }
      if isChangeCancelled { running.driver.post(.withdraw(id)) }
    case .worker(let worker):
      outcome = try await firstOutcome {
        try await self.outcomeOfLeaving(worker, request, timeout: timeout)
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
      throw APIError(message, code: code, exitCode)
    case .unknown where isStopping:
      throw APIError(
        "the agent stops. The leave goes on once it runs again; `muster leave --cancel` drops it",
        code: "timed-out", .timedOut)
    case .unknown(let reason):
      throw APIError(
        "timed out: \(reason). \(next)",
        code: "timed-out", .timedOut)
    case .notLeader:
      throw APIError(
        "timed out: no leader is known. \(next)", code: "no-leader", .timedOut)
    }
  }

  /// Returns the outcome; nil if the control plane says that this worker has departed.
  private func outcomeOfLeaving(
    _ worker: WorkerNode, _ request: Membership.Request, timeout: Duration
  ) async throws -> RequestOutcome? {
    let deadline = MonotonicClock.now() &+ timeout.nanoseconds
    while true {
      let now = MonotonicClock.now()
      let remaining = Duration.nanoseconds(Int64(clamping: max(deadline, now) - now))
      do {
        let bytes = try await worker.submit(request.encoded(), timeout: max(remaining, .seconds(1)))
        guard case .answer(_, let outcome) = try Frame(decoding: bytes) else {
          throw Failure("the control plane's answer cannot be read")
        }
        // A node without a leader answers before the timeout. Repeating is safe: an id is decided
        // once.
        let isDecided =
          switch outcome {
          case .committed, .refused: true
          case .unknown, .notLeader: false
          }
        if isDecided || MonotonicClock.now() >= deadline || Task.isCancelled { return outcome }
        try await Task.sleep(for: .milliseconds(500))
      } catch let error as APIError where error.code == "departed" {
        return nil
      } catch let error as Failure where error.exitCode.mayPass {
        guard MonotonicClock.now() < deadline, !Task.isCancelled else {
          return .unknown(reason: "\(error)")
        }
        try await Task.sleep(for: .milliseconds(500))
      }
    }
  }

  /// Returns the result of `ask`, unless a member first reports this node's departure or somebody
  /// cancels the leave.
  private func firstOutcome(
    _ ask: @escaping @Sendable () async throws -> RequestOutcome?
  ) async throws -> RequestOutcome? {
    // Not a child task, since the caller must not wait for an answer that may never come.
    let (answers, continuation) = AsyncStream<Result<RequestOutcome?, any Error>>.makeStream()
    let requestTask = Task {
      do { continuation.yield(.success(try await ask())) } catch {
        continuation.yield(.failure(error))
      }
    }
    let watchTask = Task {
      while !Task.isCancelled {
        if let departure = self.state.withLock({ $0.reportedDeparture }) {
          continuation.yield(.success(.committed(first: departure.index, last: departure.index)))
        }
        if self.isChangeCancelled {
          let error = Self.cancelledError
          continuation.yield(
            .success(.refused(code: error.code, exitCode: error.exitCode, message: error.error)))
        }
        try? await Task.sleep(for: .milliseconds(20))
      }
    }
    defer {
      requestTask.cancel()
      watchTask.cancel()
    }
    for await outcome in answers { return try outcome.get() }
    return .unknown(reason: "the agent is stopping")
  }

  /// Gives this node a new identity and a cluster of its own. Every step can be repeated.
  /// - Parameters:
  ///   - before: the old cluster's state for hooks; nil if unknown.
  ///   - notifiesHooks: whether hooks are told of a departure.
  /// - Returns: the folder in `archive/` with the old log; nil if there was nothing to keep.
  @discardableResult
  func formNewCluster(
    _ intent: LeaveIntent, before: Document? = nil, notifiesHooks: Bool = true
  ) async throws -> String? {
    var kept: String?
    let farewell = departureTrigger(
      .left, index: intent.index, actor: settings.name, before: before)
    if file.cluster == intent.cluster { await saveWaitingHookTriggers() }
    await stopNode()
    await stopClusterServers()
    if file.cluster == intent.cluster {
      if notifiesHooks { try storeHookTrigger(farewell) }
      let revision = StoredObjects.examinedRevision(in: directory) ?? 0
      kept = try directory.archiveLog(
        of: intent.cluster, before: intent.change ?? .leave,
        keepsAuthority: intent.keepsAuthority == true)
      for path in [
        directory.workerState, directory.joinIntent, directory.kubeconfig, directory.provider,
      ] {
        try directory.remove(path)
      }
      try KubernetesFiles(directory).remove()
      try directory.removeTree(directory.received)
      try Formation.removeIdentity(directory.newIdentity, directory)
      let identity = try NodeIdentity.loadOrCreate(in: directory.newIdentity)
      // The archive has the objects. Clients that know them must not find an empty datastore.
      // An API server that muster runs has been stopped, and begins anew.
      let hadDatastore = directory.exists(directory.datastoreMark) && settings.kubernetes == nil
      updateSettings { $0.isArbiter = false }
      _ = try Formation.form(
        settings, identity: identity, into: directory.newIdentity,
        datastore: hadDatastore ? .awaitsCopy(after: revision) : .later)
      try Formation.removeIdentity(directory.identity, directory)
    }
    try Formation.recover(directory)
    guard let newFile = try NodeFile.load(directory) else {
      throw Failure("cannot go on: \(directory.nodeFile) is missing", .damaged)
    }
    let identity = try NodeIdentity.load(from: directory.identity)
    state.withLock { state in
      state.file = newFile
      state.identity = identity
      state.reportedDeparture = nil
    }
    if let oldClient = servers.withLock({ servers in
      defer { servers.client = nil }
      return servers.client
    }) {
      await oldClient.shutdown()
    }
    try await startNode()
    try await startClusterServers()
    try directory.remove(directory.leaveIntent)
    await announceEndpoints()
    return kept
  }

  /// Handles a verified member's notice that this node departed: stops the node and records the
  /// departure.
  func learnOfDeparture(_ departure: NodeFile.DepartureRecord) async {
    guard (try? LeaveIntent.load(directory)) ?? nil == nil else {
      // The leave in progress finishes the departure.
      return state.withLock { $0.reportedDeparture = departure }
    }
    // A node that is still starting cannot be stopped. It dials its peers later and gets the notice
    // again.
    if case .starting = mode { return }
    do {
      try beginChange(Self.departure)
    } catch {
      // A join in progress must stop waiting for its log. In other cases, the notice comes again.
      return state.withLock { if $0.joinDigest != nil { $0.reportedDeparture = departure } }
    }
    defer { endChange() }
    guard file.departed == nil else { return }
    logger.error("\(Self.departed(departure).error)")
    let farewell = departureTrigger(
      departure.how == "left" ? .left : .removed, index: departure.index, actor: departure.actor,
      how: departure.how, before: await viewForHooks())
    await saveWaitingHookTriggers()
    await stopNode()
    do { try storeHookTrigger(farewell) } catch { logger.warning("hooks: \(error)") }
    state.withLock { state in
      state.file.departed = departure
      state.mode = .departed(departure)
    }
    try? file.save(directory)
    startHooks()
  }
}
