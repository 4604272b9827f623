import AgentAPI
import Logging
import Membership
import NodeChanges
package import NodeFiles
import NodeOptions
package import NodeRuntime
import Platform
package import Projections
import Replication

/// Reports, cancels and resumes joins and leaves of this node that have no outcome yet.
package struct PendingIntents: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  // MARK: Reporting pending intents

  /// Reports joins and leaves of this node that wait for the cluster's decision.
  package var intentProblems: [NodeProblem] {
    PendingIntent.allCases.compactMap { kind in
      guard let details = pendingDetails(kind) else { return nil }
      let cancel = "muster \(kind.rawValue) --cancel"
      return NodeProblem(
        name: settings.name, recorded: nil,
        observed: changes.current?.intent == kind
          ? "\(kind.noun)\(details) is under way; \(cancel) on \(settings.name) ends it"
          : "\(kind.noun)\(details) ended without an outcome: if the cluster accepted it, it "
            + "is finished, else dropped; \(cancel) on \(settings.name) drops it at once")
    }
  }

  /// Returns the target of a pending join or the requester of a pending leave, in brackets; nil if
  /// none is pending.
  private func pendingDetails(_ kind: PendingIntent) -> String? {
    // An unreadable intent is not pending: the next start sets it aside with a warning.
    switch kind {
    case .join:
      guard let intent = try? JoinIntent.load(directory), intent.answer == nil else { return nil }
      return (try? JoinString(parsing: intent.connection)).map { " (to \($0.address))" } ?? ""
    case .leave:
      guard let intent = try? LeaveIntent.load(directory), !intent.departed else { return nil }
      return intent.actor.map { " (asked for by \($0))" } ?? ""
    }
  }

  /// Reports pending joins and leaves of the other nodes. They are only asked while there is no
  /// leader, since otherwise nothing stays pending.
  package var remoteIntentProblems: [NodeProblem] {
    get async {
      guard case .controlPlane(let node) = mode, node.appliedState.leader == nil,
        let ownID = file.nodeID
      else { return [] }
      let directory = node.appliedState.directory
      // At most 50 workers are asked, since each costs a handshake.
      let workers = directory.members.filter { $0.role == .worker }.prefix(50)
      return await withTaskGroup(of: NodeProblem?.self) { group in
        for peer in directory.peers(without: ownID) + workers {
          group.addTask {
            // Machines that are off must not delay the answer.
            let answer = await TimeLimit.run(.milliseconds(500)) {
              try? await client.call(API.standing, at: NodeAddress(peer), timeout: .seconds(1))
            }
            guard let pending = answer??.pending else { return nil }
            return NodeProblem(
              name: peer.name, recorded: nil, observed: escapedForDisplay(pending, upTo: 1000))
          }
        }
        let problems = await group.reduce(into: [NodeProblem?]()) { $0.append($1) }
        return problems.compactMap(\.self).sorted { $0.name < $1.name }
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
        && changes.joinDigest != nil && changes.joinDigest != file.joinedBy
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
    try await changes.cancel(kind)
    // A command in progress removes its file itself, unless the cluster has answered.
    if directory.exists(kind.path(directory)) {
      try requireWaiting()
      try directory.remove(kind.path(directory))
    } else if kind == .join, file.joinedBy != nil {
      throw Failure("\(name) has already joined. To take it out again: muster leave")
    }
    report(
      .init(
        output: "\(name) does not ask to \(kind.rawValue) any more. If the cluster had already "
          + "accepted it, it still happens: see muster status once the cluster is reachable."))
  }

  /// Returns whether it has a file, and no change is in progress.
  package func isWaiting(_ kind: PendingIntent) -> Bool {
    directory.exists(kind.path(directory)) && changes.current == nil
  }

  /// Removes its file, unless the cluster has decided it.
  package func drop(_ kind: PendingIntent) throws {
    if pendingDetails(kind) != nil { try directory.remove(kind.path(directory)) }
  }

  /// Logs the progress of a command that no client waits for.
  private var logReport: ProgressHandler {
    { [logger] line in
      if let text = line.progress ?? line.output { logger.info("\(text)") }
    }
  }

  /// Resumes a command that a restart interrupted, until its deadline.
  /// - Returns: whether there was any time left.
  package func resume(_ kind: PendingIntent) async throws -> Bool {
    switch kind {
    case .join:
      guard let intent = try JoinIntent.load(directory), let secondsLeft = intent.limit?.left else {
        return false
      }
      logger.info("resuming a join that was interrupted")
      try await Joining(agent).join(repeatedJoin(intent, seconds: secondsLeft), report: logReport)
    case .leave:
      guard let secondsLeft = try LeaveIntent.load(directory)?.limit?.left else { return false }
      logger.info("resuming a leave that was interrupted")
      try await Leaving(agent).leave(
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

  /// Carries out the change that the cluster has accepted.
  package func finish(_ kind: PendingIntent) async throws {
    switch kind {
    case .join:
      guard let intent = try JoinIntent.load(directory) else { return }
      logger.notice("the cluster has admitted this node: switching to it")
      try await Joining(agent).join(repeatedJoin(intent, seconds: 60), report: logReport)
    case .leave:
      try changes.begin(.leave)
      defer { changes.end() }
      guard let intent = try LeaveIntent.load(directory) else { return }
      logger.notice("this node has left its cluster and forms one of its own")
      try await Leaving(agent).finishLeave(
        intent, before: await agent.viewForHooks(), report: logReport)
    }
  }

  /// Returns whether the cluster's log contains the requested change; nil if that is unknown at
  /// present.
  package func isAccepted(_ kind: PendingIntent) async throws -> Bool? {
    switch kind {
    case .join:
      guard let intent = try JoinIntent.load(directory) else { return nil }
      if intent.answer != nil { return true }
      let string = try JoinString(parsing: intent.connection)
      guard let address = Address(host: string.host, port: string.port) else { return false }
      func get(_ route: Route<some Any, some Any>) async -> [UInt8]? {
        // Without an answer, the outcome stays unknown.
        try? await client.send(
          route, to: address, certificate: intent.certificate, timeout: .seconds(3))
      }
      // Without a leader, a node does not know whether this one was admitted.
      guard await get(API.ready) != nil, let answer = await get(API.standing) else { return nil }
      return try JSON.decode(SelfAnswer.self, answer).standing == "member"
    case .leave:
      guard let intent = try LeaveIntent.load(directory) else { return nil }
      if intent.departed || agent.reportedDeparture.value != nil { return true }
      switch mode {
      case .starting: return nil
      case .departed: return true
      case .worker(let worker):
        return try await worker.ask(API.standing).standing == "departed"
      case .controlPlane(let node):
        guard let ownID = file.nodeID, await node.confirm(within: .seconds(1)) else { return nil }
        return await node.driver.withReplica { replica in
          guard replica.cluster.isFormed else { return nil }
          if replica.cluster.departure?.node == ownID { return nil }
          return replica.cluster.node(ownID)?.isActive != true
        }
      }
    }
  }
}
