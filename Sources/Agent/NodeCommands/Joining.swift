package import AgentAPI
import Components
import Distribution
import Hooks
import Membership
import NodeChanges
import NodeFiles
import NodeOptions
package import NodeRuntime
package import Platform
import Replication

/// Joins this node to a cluster.
///
/// The intent, with its command id, is durable before the first request: after any interruption,
/// the same id finds out what happened. The event that makes the node a member spends the token. A
/// failure before that event leaves the node as it was. After it, only the switch to the new
/// cluster is left: `NodeChange.join`, which a restart finishes.
package struct Joining: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Runs `muster join`, or waits for the same join if it is in progress.
  package func join(_ localJoin: LocalJoin, report: @escaping ProgressHandler) async throws {
    if localJoin.cancel == true {
      return try await PendingIntents(agent).cancel(.join, report: report)
    }
    let connection = try JoinString(parsing: localJoin.connection)
    var localJoin = localJoin
    if let name = localJoin.name?.lowercased() {
      do throws(NodeName.Invalid) { try NodeName.validate(name) } catch {
        throw Failure("the node name \(quoted(name)) cannot be used: \(error)", .usage)
      }
      localJoin.name = name == settings.name ? nil : name
    }
    let digest = connection.digest
    var deadline = Deadline(seconds: localJoin.timeoutSeconds)
    if file.joinedBy != digest {
      report(ProgressLine(output: "Contacting cluster at \(connection.host)"))
      try await waitForSameJoin(digest, until: deadline, report: report)
    }
    // After a failure, the node may have its new node.json and not run.
    if file.joinedBy == digest, changes.current != nil || !directory.exists(directory.joinIntent) {
      if changes.current == nil {
        report(
          .init(
            progress: "\(settings.name) has already joined with this string; if another machine "
              + "should join, run the command there"))
      }
      try await waitForRole(until: deadline)
      try await waitForJoinHooks(report)
      return reportSuccess(of: localJoin, report)
    }
    try changes.begin(.join(digest: localJoin.dryRun ? nil : digest))
    defer { changes.end() }
    let accepted = try JoinIntent.load(directory)
    if let accepted, let answer = accepted.answer, accepted.connection == localJoin.connection {
      // Already a member: only the switch is left.
      try await finish(accepted, answer, until: deadline, report: report)
      return reportSuccess(of: localJoin, report)
    }
    try await requireNotMember(connection)
    try await requireAlone()
    try directory.requireRoomToArchive()
    try HookLedger.requireReadable(in: directory)
    if localJoin.force != true {
      try await DatastoreQueries(agent).requireEmptyDatastore()
      try await DatastoreQueries(agent).requireNoDatastoreClients(to: "join")
    }
    var (intent, answer): (JoinIntent, JoinAnswer)
    do {
      (intent, answer) = try await requestMembership(
        localJoin, connection, until: &deadline, report: report)
    } catch let error as APIError where Self.copied.contains(error.code) && !localJoin.dryRun {
      report(
        ProgressLine(progress: "this node is a copy of another one, so it gets a new identity"))
      try await renewIdentity()
      (intent, answer) = try await requestMembership(
        localJoin, connection, until: &deadline, report: report)
    }
    if let warning = answer.warning { report(ProgressLine(progress: "warning: \(warning)")) }
    if localJoin.dryRun {
      let outcome = "\(answer.name) would admit this node to cluster \(answer.cluster)"
      return report(ProgressLine(output: "\(outcome); nothing was changed."))
    }
    intent.answer = answer
    try intent.save(directory)
    try await finish(intent, answer, until: deadline, report: report)
    reportSuccess(of: localJoin, report)
  }

  /// Checks the connection to the cluster, then asks for membership.
  private func requestMembership(
    _ localJoin: LocalJoin, _ connection: JoinString, until deadline: inout Deadline,
    report: @escaping ProgressHandler
  ) async throws -> (JoinIntent, JoinAnswer) {
    await agent.supervisor.value?.waitForPrograms()
    let timeout = deadline.remaining
    let wait = Deadline(seconds: localJoin.waitSeconds ?? 0)
    let end = Deadline(after: wait.remaining + timeout)
    var (intent, isRepeated) = try await awaitIdentity(
      localJoin, connection, until: wait, report: report)
    deadline = Deadline(after: min(timeout, end.remaining))
    // An intent is saved only once it has passed these checks.
    if !isRepeated {
      let answer = try await awaitDryRun(localJoin, intent, connection, until: end, report: report)
      try await requireReachableControlPlane(intent, answer, report: report)
      // Neither `--wait` nor a slow link uses up the time for the join.
      let left = min(timeout, end.remaining)
      if intent.arbiter != true {
        intent.programs = try await Provisioning(agent).prepare(
          for: answer, connection, isDryRun: localJoin.dryRun, report: report)
      }
      deadline = Deadline(after: left)
    }
    if changes.isCancelled { throw APIError.cancelled }
    if !localJoin.dryRun {
      intent.limit = CommandDeadline(deadline)
      try intent.save(directory)
    }
    let answer = try await requestUntilAnswered(
      intent, connection, dryRun: localJoin.dryRun, until: deadline, report: report)
    return (intent, answer)
  }

  /// Waits if the same join is already in progress: the client that started it may be gone.
  private func waitForSameJoin(_ digest: String, until deadline: Deadline, report: ProgressHandler)
    async throws
  {
    guard changes.joinDigest == digest else { return }
    report(ProgressLine(progress: "this join is under way already: wait for it"))
    if try await agent.changed.wait(until: deadline, for: { changes.joinDigest != digest }) {
      return
    }
    throw APIError.timedOut("the join is still under way; the same command again attaches to it")
  }

  private func finish(
    _ intent: JoinIntent, _ answer: JoinAnswer, until deadline: Deadline,
    report: @escaping ProgressHandler
  ) async throws {
    let offset = answer.clock - Timestamp.now.milliseconds
    if abs(offset) > 1000 {
      report(ProgressLine(progress: "warning: the clocks differ by \(offset) ms"))
    }
    try await agent.apply(.join(intent, answer), report: report)
    try await waitForLog(answer, until: deadline, report: report)
    try await waitForJoinHooks(report)
    report(ProgressLine(progress: "note: local (hostpath) volumes stay on their node"))
    if agent.componentNode != nil {
      report(ProgressLine(progress: "Kubernetes is starting; muster status shows when it is ready"))
    }
  }

  /// Reports the end of a join. A repeated one may ask for another role than the node has.
  private func reportSuccess(of localJoin: LocalJoin, _ report: ProgressHandler) {
    func role(isWorker: Bool, isArbiter: Bool?) -> (word: String, title: String) {
      if isWorker { return ("worker", "a worker") }
      return isArbiter == true
        ? ("arbiter", "an arbiter") : ("control-plane", "a control-plane node")
    }
    let asked = role(isWorker: localJoin.worker, isArbiter: localJoin.arbiter)
    let held = role(isWorker: file.role == .worker, isArbiter: file.isArbiter)
    if held != asked {
      report(
        ProgressLine(
          progress: "warning: \(settings.name) is \(held.title), and a repeated join does not make "
            + "it \(asked.title). To change that, run on a server: muster role \(settings.name) "
            + asked.word))
    } else if localJoin.worker {
      report(ProgressLine(output: Self.workerUsage(directory)))
    }
    report(ProgressLine(output: "Successfully joined the cluster."))
  }

  /// Asks for membership until there is an answer. A refusal removes the intent.
  private func requestUntilAnswered(
    _ intent: JoinIntent, _ connection: JoinString, dryRun: Bool, until deadline: Deadline,
    report: ProgressHandler
  ) async throws -> JoinAnswer {
    if let answer = intent.answer { return answer }
    let role = intent.worker ? "worker" : intent.arbiter == true ? "arbiter" : "control-plane node"
    let name = intent.name ?? settings.name
    report(ProgressLine(progress: "ask to join as the \(role) \(name), at \(settings.address)"))
    var isReported = false
    while true {
      do {
        let request = try joinRequest(intent, token: connection.token, dryRun: dryRun)
        return try await send(request, intent, connection)
      } catch  where !Self.isUnanswered(error) && !isStopping {
        if !dryRun { try directory.remove(directory.joinIntent) }
        throw error
      } catch {
        let isUndecided = [.timedOut, .noLeader].contains((error as? APIError)?.code)
        let reason = isUndecided ? "\(connection.host) found no leader to decide it" : "\(error)"
        if changes.isCancelled {
          try directory.remove(directory.joinIntent)
          throw APIError.cancelled
        }
        guard !deadline.hasPassed, !Task.isCancelled, !isStopping else {
          throw APIError.timedOut(
            "\(reason); whether this node is a member is unknown. If it is, the agent "
              + "finishes the join by itself; if not, the same command again asks once more")
        }
        if !isReported { report(ProgressLine(progress: "no answer yet (\(reason)), asking again")) }
        isReported = true
        try await Task.sleep(for: .milliseconds(200))
      }
    }
  }

  /// Sends one request to the server whose certificate the intent has.
  func send(_ request: JoinRequest, _ intent: JoinIntent, _ connection: JoinString) async throws
    -> JoinAnswer
  {
    guard let address = Address(host: connection.host, port: connection.port) else {
      throw Failure("cannot join: the port is 0", .usage)
    }
    let answer = try await client.send(
      API.admit(request), to: address, certificate: intent.certificate, timeout: .seconds(15))
    return try JSON.decode(JoinAnswer.self, answer)
  }

  func joinRequest(_ intent: JoinIntent, token: String, dryRun: Bool) throws -> JoinRequest {
    let role: NodeRole = intent.worker ? .worker : .controlPlane
    var settings = settings
    settings.isArbiter = intent.arbiter == true
    if let folder = intent.programs {
      settings.use(programs: folder)
      settings.kubernetesRelease = try ProgramStore(directory).set(in: folder)?.release
    }
    let endpoints = settings.endpoints(for: role)
    var request = JoinRequest(
      command: intent.command, token: token, node: intent.node ?? file.node,
      name: intent.name ?? settings.name,
      role: role.name, clusterAddress: endpoints.cluster.description,
      datastoreAddress: endpoints.datastore?.description,
      apiserverAddress: endpoints.apiserver?.description,
      extraAddresses: endpoints.extra.map(\.description), failureDomain: settings.domainField,
      version: settings.version(for: role), eventFormat: Version.eventFormat,
      newestEventFormat: Version.newestEventFormat, clock: Timestamp.now.milliseconds,
      dryRun: dryRun, replaces: intent.replaces)
    request.networks = ThisMachine.networks(of: [settings.address]).map(\.description)
    if settings.takesPrograms, !settings.isArbiter, intent.programs == nil, intent.node == nil {
      request.takesPrograms = true
    }
    return request
  }

  /// Waits until this node has applied the event that made it a member, and announces it.
  package func waitForLog(
    _ answer: JoinAnswer, until deadline: Deadline, report: ProgressHandler = { _ in }
  ) async throws {
    guard case .controlPlane(let node) = mode else { return agent.announceEndpoints() }
    report(ProgressLine(progress: "copy the cluster's state"))
    var nextReport = Deadline(after: .seconds(3))
    while node.appliedState.appliedIndex < answer.index {
      try Task.checkCancellation()
      let applied = node.appliedIndex
      if let departure = agent.reportedDeparture.value { throw APIError.departed(departure) }
      guard !deadline.hasPassed else {
        throw APIError.timedOut(
          "this node is a member since index \(answer.index), but the log has not "
            + "arrived (\(applied) of \(answer.index) events). It goes on by itself, and the same "
            + "command again waits for it. To see what is wrong: `muster doctor`")
      }
      if nextReport.hasPassed {
        report(ProgressLine(progress: "copy the cluster's state: \(100 * applied / answer.index)%"))
        nextReport = Deadline(after: .seconds(3))
      }
      await node.applied.wait(above: applied, timeout: .seconds(1))
    }
    agent.announceEndpoints()
  }

  static func workerUsage(_ directory: DataDirectory) -> String {
    """
    The node has joined the cluster and will appear in the nodes list in a few seconds.

    This worker reaches the API servers through its proxy, which follows changes by itself.
    If a load balancer stands in front of the API servers, put its address into
    \(directory.provider)
    and set --refresh-interval 0 in
    \(directory.proxyArguments)
    """
  }

  /// Waits until this node serves as a member after a join or a start, so that its hooks run.
  /// - Throws: `APIError` if the node has left the cluster, or at the deadline.
  private func waitForRole(until deadline: Deadline) async throws {
    while true {
      var isReady = changes.current == nil
      switch mode {
      case .starting: isReady = false
      case .controlPlane(let node):
        let isMember =
          agent.context.key.map { node.appliedState.directory.member($0) != nil } ?? false
        isReady = isReady && isMember
      case .worker: break
      case .departed(let gone): throw APIError.departed(gone)
      }
      if isReady { return }
      guard !deadline.hasPassed else {
        throw APIError.timedOut(
          "this node is a member, but has not started its role yet. Repeat the command "
            + "to wait for that and its hooks")
      }
      try await Task.sleep(for: .milliseconds(20))
    }
  }

  /// Waits for the hooks of this node's own join.
  private func waitForJoinHooks(_ report: @escaping ProgressHandler) async throws {
    var index: UInt64?
    if case .controlPlane(let node) = mode, let own = file.nodeID {
      index = await node.driver.withReplica { $0.cluster.node(own)?.joinIndex }
    }
    try await agent.hooks.waitForHooks(
      .joined, index: index, standing: "this node is a member of its cluster", report: report)
  }
}
