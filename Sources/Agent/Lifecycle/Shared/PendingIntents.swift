import Basics
import Logging
import Membership
package import NodeKit
import Platform

/// Reports, cancels and resumes the joins and leaves of this node that have no outcome yet.
package struct PendingIntents: Sendable {
  private let node: any JoinAccess & LeaveAccess

  package init(_ node: any JoinAccess & LeaveAccess) { self.node = node }

  // MARK: For the operator

  /// A sentence for each join or leave that waits for the cluster's decision.
  package var sentences: [String] {
    PendingIntent.allCases.compactMap { kind in
      guard let details = pendingDetails(kind) else { return nil }
      let subject = kind.noun + details
      let cancel = "muster \(kind.rawValue) --cancel on \(node.name)"
      return node.changes.current?.intent == kind
        ? "\(subject) is under way; \(cancel) ends it"
        : "\(subject) ended without an outcome: if the cluster accepted it, it is finished, else "
          + "dropped; \(cancel) drops it at once"
    }
  }

  /// Returns the target of a pending join or the requester of a pending leave, in brackets; nil if
  /// none is pending.
  private func pendingDetails(_ kind: PendingIntent) -> String? {
    // An unreadable intent is not pending: the next start sets it aside with a warning.
    switch kind {
    case .join:
      guard let intent = try? node.intents.load(JoinIntent.self), intent.answer == nil else {
        return nil
      }
      return (try? JoinString(parsing: intent.connection)).map { " (to \($0.address))" } ?? ""
    case .leave:
      guard let intent = try? node.intents.load(LeaveIntent.self), !intent.departed else {
        return nil
      }
      return intent.actor.map { " (asked for by \($0))" } ?? ""
    }
  }

  /// Carries out `--cancel`: ends a join or a leave that has no outcome.
  package func cancel(_ kind: PendingIntent, report: ProgressHandler) async throws {
    try requireUndecided(kind)
    try await node.changes.cancel(kind)
    // A command in progress removes its file itself, unless the cluster has answered.
    if node.intents.has(kind) {
      try requireUndecided(kind)
      try node.intents.drop(kind)
    } else if kind == .join, node.file.joinedBy != nil {
      throw APIError("\(node.name) has already joined. To take it out again: muster leave")
    }
    report(
      ProgressLine(
        output: "\(node.name) does not ask to \(kind.rawValue) any more. If the cluster had "
          + "already accepted it, it still happens: see muster status once the cluster is "
          + "reachable."))
  }

  private func requireUndecided(_ kind: PendingIntent) throws {
    let command = kind.rawValue
    guard node.intents.has(kind) else {
      if isChecking(kind) { return }
      throw APIError("no \(command) waits on \(node.name): there is nothing to take back")
    }
    guard pendingDetails(kind) == nil else { return }
    throw APIError(
      "the cluster has already accepted the \(command) of \(node.name); to finish it, run muster "
        + command)
  }

  /// Returns whether a command is still making its checks, and so has no file yet.
  private func isChecking(_ kind: PendingIntent) -> Bool {
    switch kind {
    case .join: node.changes.joinDigest.map { $0 != node.file.joinedBy } ?? false
    case .leave:
      node.changes.current == .leave && node.runningReplica?.memberDirectory.members.count ?? 0 > 1
    }
  }

  // MARK: After a timeout, a failure or a restart

  /// Returns whether it has a file, and no change is in progress.
  package func isWaiting(_ kind: PendingIntent) -> Bool {
    node.intents.has(kind) && node.changes.current == nil
  }

  /// Removes its file, unless the cluster has decided it.
  package func drop(_ kind: PendingIntent) throws {
    if pendingDetails(kind) != nil { try node.intents.drop(kind) }
  }

  /// Resumes a command that a restart interrupted, until its deadline.
  /// - Returns: whether there was any time left.
  package func resume(_ kind: PendingIntent) async throws -> Bool {
    switch kind {
    case .join:
      guard let intent = try node.intents.load(JoinIntent.self),
        let timeout = intent.limit?.remaining
      else { return false }
      node.logger.info("resuming a join that was interrupted")
      try await repeatJoin(intent, timeout: timeout)
    case .leave:
      guard let timeout = try node.intents.load(LeaveIntent.self)?.limit?.remaining else {
        return false
      }
      node.logger.info("resuming a leave that was interrupted")
      try await LeaveOperation(node, report: log).leave(
        LocalLeave(local: false, force: true, timeoutSeconds: timeout / .seconds(1)),
        actor: node.name)
    }
    return true
  }

  /// Carries out the change that the cluster has accepted.
  package func finish(_ kind: PendingIntent) async throws {
    switch kind {
    case .join:
      guard let intent = try node.intents.load(JoinIntent.self) else { return }
      node.logger.notice("the cluster has admitted this node: switching to it")
      try await repeatJoin(intent, timeout: .seconds(60))
    case .leave:
      node.logger.notice("this node has left its cluster and forms one of its own")
      try await LeaveOperation(node, report: log).finishAccepted()
    }
  }

  /// Returns whether the cluster's log has the change; nil if that is unknown at present.
  package func isAccepted(_ kind: PendingIntent) async throws -> Bool? {
    switch kind {
    case .join:
      guard let intent = try node.intents.load(JoinIntent.self) else { return nil }
      return intent.answer != nil ? true : try await isAdmitted(intent)
    case .leave:
      guard let intent = try node.intents.load(LeaveIntent.self) else { return nil }
      return intent.departed || node.reportedDeparture != nil ? true : try await hasDeparted()
    }
  }

  private func isAdmitted(_ intent: JoinIntent) async throws -> Bool? {
    let connection = try JoinString(parsing: intent.connection)
    guard let address = Address(host: connection.host, port: connection.port) else { return false }
    func get(_ route: Route<some Any, some Any>) async -> [UInt8]? {
      // Without an answer, the outcome stays unknown.
      try? await node.send(
        route, to: address, certificate: intent.certificate, timeout: .seconds(3))
    }
    // Without a leader, a server does not know whether this node was admitted.
    guard await get(API.ready) != nil, let answer = await get(API.membershipState) else {
      return nil
    }
    return try JSON.decode(SelfAnswer.self, answer).standing == .member
  }

  private func hasDeparted() async throws -> Bool? {
    switch node.phase {
    case .starting: return nil
    case .departed: return true
    case .worker(let worker): return try await worker.ownMembership().standing == .departed
    case .controlPlane(let replica):
      guard let id = node.file.nodeID, await replica.confirm(within: .seconds(1)) else {
        return nil
      }
      let cluster = await replica.cluster()
      guard cluster.isFormed, cluster.departure?.node != id else { return nil }
      return cluster.node(id)?.isActive != true
    }
  }

  private func repeatJoin(_ intent: JoinIntent, timeout: Duration) async throws {
    var join = LocalJoin(
      connection: intent.connection, worker: intent.worker, dryRun: false,
      replaces: intent.replaces, name: intent.name, force: true,
      timeoutSeconds: timeout / .seconds(1))
    join.arbiter = intent.arbiter
    try await JoinOperation(node, report: log).join(join)
  }

  /// Logs the progress of a command that no client waits for.
  private var log: ProgressHandler {
    { [logger = node.logger] line in
      if let text = line.progress ?? line.output { logger.info("\(text)") }
    }
  }
}
