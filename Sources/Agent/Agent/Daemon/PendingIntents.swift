// Handles joins and leaves of this node that have no outcome yet.
//
// Until the command's timeout, the node repeats the request to the cluster, also after a restart of
// the agent. After the timeout it finishes what the cluster's log contains and drops the rest, so
// that no node joins or leaves long after its operator gave up.

import AgentAPI
import Logging
import Membership
import NIOHTTP1
import NodeFiles
import NodeOptions
import Platform
import Projections
import Replication
import Synchronization

extension Daemon {
  /// Whether `--cancel` ended the command in progress.
  var isChangeCancelled: Bool { state.withLock { $0.isCancelled } }

  static var cancelledError: APIError {
    APIError("cancelled with --cancel", code: "cancelled", .timedOut)
  }

  // MARK: Reporting pending intents

  /// Reports joins and leaves of this node that wait for the cluster's decision.
  var intentProblems: [NodeProblem] {
    let changing = state.withLock { $0.changeInProgress }
    return PendingIntent.allCases.compactMap { kind in
      guard let details = pendingDetails(kind) else { return nil }
      let cancel = "muster \(kind.rawValue) --cancel"
      return NodeProblem(
        name: settings.name, recorded: nil,
        observed: changing == kind.noun
          ? "\(kind.noun)\(details) is under way; \(cancel) on \(settings.name) ends it"
          : "\(kind.noun)\(details) ended without an outcome: if the cluster accepted it, it "
            + "is finished, else dropped; \(cancel) on \(settings.name) drops it at once")
    }
  }

  /// Returns the target of a pending join or the requester of a pending leave, in brackets; nil if
  /// none is pending.
  private func pendingDetails(_ kind: PendingIntent) -> String? {
    switch kind {
    case .join:
      guard let intent = (try? JoinIntent.load(directory)) ?? nil, intent.answer == nil else {
        return nil
      }
      return (try? JoinString(parsing: intent.connection)).map { " (to \($0.address))" } ?? ""
    case .leave:
      guard let intent = (try? LeaveIntent.load(directory)) ?? nil, !intent.departed else {
        return nil
      }
      return intent.actor.map { " (asked for by \($0))" } ?? ""
    }
  }

  /// Reports pending joins and leaves of the other nodes. They are only asked while there is no
  /// leader, since otherwise nothing stays pending.
  var remoteIntentProblems: [NodeProblem] {
    get async {
      guard case .controlPlane(let node) = mode, node.appliedState.leader == nil,
        let ownID = file.nodeID
      else { return [] }
      let (client, directory) = (client, node.appliedState.directory)
      // At most 50 workers are asked, since each costs a handshake.
      let workers = directory.members.filter { $0.role == .worker }.prefix(50)
      return await withTaskGroup(of: NodeProblem?.self) { group in
        for peer in directory.peers(without: ownID) + workers {
          group.addTask {
            // Machines that are off must not delay the answer.
            let answer = await TimeLimit.run(.milliseconds(500)) {
              let bytes = try? await client.call(
                .GET, "/v1/self", at: peer.cluster, key: peer.key, timeout: .seconds(1))
              return bytes ?? []
            }
            guard let answer, let pending = (try? JSON.decode(SelfAnswer.self, answer))?.pending
            else { return nil }
            return NodeProblem(name: peer.name, recorded: nil, observed: pending)
          }
        }
        return await group.reduce(into: [NodeProblem]()) {
          if let trouble = $1 { $0.append(trouble) }
        }
        .sorted { $0.name < $1.name }
      }
    }
  }

  // MARK: Ending pending intents

  /// Carries out `--cancel`: ends a join or leave that has no outcome.
  func cancel(_ kind: PendingIntent, report: ProgressHandler) async throws {
    let name = settings.name
    /// Returns whether a join still checks the connection to the cluster and has no file yet.
    func isCheckingConnection() -> Bool {
      kind == .join && !directory.exists(directory.joinIntent)
        && state.withLock { $0.joinDigest != nil && $0.joinDigest != $0.file.joinedBy }
    }
    func requireWaiting() throws {
      if pendingDetails(kind) != nil || isCheckingConnection() { return }
      throw Failure(
        directory.exists(kind.path(directory))
          ? "the cluster has already accepted the \(kind.rawValue) of \(name); to finish it, run "
            + "muster \(kind.rawValue)"
          : "no \(kind.rawValue) waits on \(name): there is nothing to take back")
    }
    try requireWaiting()
    func isStillRunning() -> Bool { state.withLock { $0.changeInProgress == kind.noun } }
    // One atomic step, so that it never cancels the next command.
    let isInProgress = state.withLock { state in
      if state.changeInProgress == kind.noun { state.isCancelled = true }
      return state.changeInProgress == kind.noun
    }
    if isInProgress {
      while isStillRunning() { try await Task.sleep(for: .milliseconds(20)) }
    }
    // A command in progress removes its file itself, unless the cluster has answered.
    if directory.exists(kind.path(directory)) {
      try requireWaiting()
      try directory.remove(kind.path(directory))
    } else if kind == .join, file.joinedBy != nil {
      throw Failure("\(name) has already joined. To take it out again: muster leave")
    }
    report(
      ProgressLine(
        output: "\(name) does not ask to \(kind.rawValue) any more. If the cluster had already "
          + "accepted it, it still happens: see muster status once the cluster is reachable."))
  }

  /// How long an intent must be missing from the cluster's log before it is dropped. A leader may
  /// hold a request back for ten seconds.
  private static let grace: UInt64 = 15_000_000_000

  /// Finishes or drops intents that a timeout or a restart left without an outcome. Runs until the
  /// agent stops.
  func settleIntents() async {
    var missingSince: [PendingIntent: UInt64] = [:]
    var warnings: [PendingIntent: String] = [:]
    while !Task.isCancelled, !isStopping {
      for kind in PendingIntent.allCases {
        guard directory.exists(kind.path(directory)), state.withLock({ $0.changeInProgress }) == nil
        else {
          missingSince[kind] = nil
          continue
        }
        do {
          if try await resume(kind) { continue }
          switch try await isAccepted(kind) {
          case true?: try await finish(kind)
          case nil: missingSince[kind] = nil
          case false?:
            let since = missingSince[kind] ?? MonotonicClock.now()
            missingSince[kind] = since
            guard MonotonicClock.now() - since >= Self.grace,
              state.withLock({ $0.changeInProgress }) == nil
            else { continue }
            try directory.remove(kind.path(directory))
            logger.notice("dropped \(kind.noun) that the cluster never accepted")
          }
        } catch {
          let error = APIError(describing: error)
          if error.exitCode.mayPass { continue }
          if warnings.updateValue(error.error, forKey: kind) != error.error {
            logger.warning("\(kind.noun) cannot be finished: \(error)")
          }
          // A problem of this machine, such as a full disk, may end; a refusal is final.
          if error.exitCode != .failed, pendingDetails(kind) != nil {
            try? directory.remove(kind.path(directory))
          }
        }
      }
      try? await Task.sleep(for: .seconds(1))
    }
  }

  /// Logs the progress of a command that no client waits for.
  private var logReport: ProgressHandler {
    { [logger] line in
      if let text = line.progress ?? line.output { logger.info("\(text)") }
    }
  }

  /// Resumes a command that a restart interrupted, until its deadline.
  /// - Returns: whether there was any time left.
  private func resume(_ kind: PendingIntent) async throws -> Bool {
    switch kind {
    case .join:
      guard let intent = try JoinIntent.load(directory), let secondsLeft = intent.limit?.left else {
        return false
      }
      logger.info("resuming a join that was interrupted")
      try await join(repeatedJoin(intent, seconds: secondsLeft), report: logReport)
    case .leave:
      guard let intent = try LeaveIntent.load(directory), let secondsLeft = intent.limit?.left
      else {
        return false
      }
      logger.info("resuming a leave that was interrupted")
      try await leave(
        LocalLeave(local: false, force: true, timeoutSeconds: secondsLeft), actor: settings.name,
        report: logReport)
    }
    return true
  }

  private func repeatedJoin(_ intent: JoinIntent, seconds: Double) -> LocalJoin {
    var join = LocalJoin(
      connection: intent.connection, worker: intent.worker, dryRun: false,
      replaces: intent.replaces, name: intent.name, force: true, timeoutSeconds: seconds)
    join.arbiter = intent.arbiter
    return join
  }

  private func finish(_ kind: PendingIntent) async throws {
    switch kind {
    case .join:
      guard let intent = try JoinIntent.load(directory) else { return }
      logger.notice("the cluster has admitted this node: switching to it")
      try await join(repeatedJoin(intent, seconds: 60), report: logReport)
    case .leave:
      try beginChange(kind.noun)
      defer { endChange() }
      guard let intent = try LeaveIntent.load(directory) else { return }
      logger.notice("this node has left its cluster and forms one of its own")
      try await finishLeave(intent, before: await viewForHooks(), report: logReport)
    }
  }

  /// Returns whether the cluster's log contains the requested change; nil if that is unknown at
  /// present.
  private func isAccepted(_ kind: PendingIntent) async throws -> Bool? {
    switch kind {
    case .join:
      guard let intent = try JoinIntent.load(directory) else { return nil }
      if intent.answer != nil { return true }
      let string = try JoinString(parsing: intent.connection)
      guard let address = Address(host: string.host, port: string.port) else { return false }
      func get(_ path: String) async -> [UInt8]? {
        try? await client.call(
          .GET, path, at: address, certificate: intent.certificate, timeout: .seconds(3))
      }
      // Without a leader, a node does not know whether this one was admitted.
      guard await get("/readyz") != nil, let answer = await get("/v1/self") else { return nil }
      return try JSON.decode(SelfAnswer.self, answer).standing == "member"
    case .leave:
      guard let intent = try LeaveIntent.load(directory) else { return nil }
      if intent.departed || state.withLock({ $0.reportedDeparture }) != nil { return true }
      switch mode {
      case .starting: return nil
      case .departed: return true
      case .worker(let worker):
        let answer = Array(try await worker.ask("/v1/self").utf8)
        return try JSON.decode(SelfAnswer.self, answer).standing == "departed"
      case .controlPlane(let node):
        guard let ownID = file.nodeID, await node.driver.confirm(timeout: .seconds(1)) else {
          return nil
        }
        return await node.driver.withReplica { replica in
          guard replica.cluster.isFormed else { return nil }
          if replica.cluster.departure?.node == ownID { return nil }
          return replica.cluster.node(ownID)?.isActive != true
        }
      }
    }
  }
}
