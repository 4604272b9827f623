import Basics
import Membership
package import NodeKit
import Platform
import Projections

/// The steps of `muster join`, on the machine that joins.
///
/// The intent, with its command id, is durable before the real request: after any interruption, the
/// same id finds out what happened. The event that makes the node a member spends the token. A
/// failure before that event leaves the node as it was. After it, only the switch to the new
/// cluster is left: `NodeChange.join`, which a restart finishes.
package struct JoinOperation: Sendable {
  private let node: any JoinAccess
  private let report: ProgressHandler

  package init(_ node: any JoinAccess, report: @escaping ProgressHandler = { _ in }) {
    self.node = node
    self.report = report
  }

  /// Joins, or waits for the same join if it is in progress or over.
  package func join(_ typed: LocalJoin) async throws {
    try await addingAdvice { try await carryOut(typed) }
  }

  /// Does the same for another command, which gives its own advice.
  func carryOut(_ typed: LocalJoin) async throws {
    let connection = try JoinString(parsing: typed.connection)
    let join = try JoinRules.normalised(typed, ownName: node.name)
    let time = node.countdown(Duration(requested: join.timeoutSeconds))
    if node.file.joinedBy != connection.digest {
      report(JoinMessages.contacting(connection))
      try await waitForSameJoin(connection, within: time)
    }
    if hasJoined(by: connection) ? true : await isMember(as: join, by: connection) {
      try await waitForRole(within: time)
      try await waitForHooks()
      try await waitForVotes()
      return await reportSuccess(of: join)
    }
    try node.changes.begin(.join(digest: join.dryRun ? nil : connection.digest))
    defer { node.changes.end() }
    try await askAndSwitch(join, connection, within: time)
  }

  private func askAndSwitch(_ join: LocalJoin, _ connection: JoinString, within time: Countdown)
    async throws
  {
    if let intent = try node.intents.load(JoinIntent.self), intent.connection == join.connection,
      let answer = intent.answer
    {
      try await switchCluster(intent, answer, within: time)
      return await reportSuccess(of: join)
    }
    try await requireFree(toJoin: connection, isForced: join.force == true)
    let grant = try await obtainGrant(join, connection, timeout: time.remaining)
    if let warning = grant.answer.warning { report(.warning(warning)) }
    guard !join.dryRun else { return report(JoinMessages.wouldAdmit(grant.answer)) }
    var intent = grant.intent
    intent.answer = grant.answer
    try node.intents.save(intent)
    try await switchCluster(intent, grant.answer, within: grant.timeLeft)
    await reportSuccess(of: join)
  }

  // MARK: Before the request

  /// Throws if this machine would lose something by the join, or could not finish it.
  private func requireFree(toJoin connection: JoinString, isForced: Bool) async throws {
    switch node.phase {
    case .starting: throw APIError.agentIsStarting
    case .departed(let departure): throw APIError.departed(departure)
    case .worker:
      try await requireOtherCluster(connection)
      throw JoinMessages.isWorker
    case .controlPlane(let replica):
      try await requireOtherCluster(connection)
      try JoinRules.requireAlone(node.file.nodeID, in: await replica.cluster())
    }
    try node.requireRoomToArchive()
    try node.requireReadableHookLedger()
    if !isForced { try await node.requireUnusedDatastore() }
  }

  /// The nodes that may have issued a string of this node's cluster; none if it is alone there.
  private var knownNodes: [JoinRules.KnownNode] {
    switch node.phase {
    case .starting, .departed: return []
    case .worker(let worker):
      return worker.endpoints.servers.map { .init(key: Digest($0.key), address: $0.cluster) }
    case .controlPlane(let replica):
      let members = replica.memberDirectory.members
      guard members.count > 1 else { return [] }
      return members.map { .init(key: $0.key, address: $0.cluster.description) }
    }
  }

  private func requireOtherCluster(_ connection: JoinString) async throws {
    let own = knownNodes
    guard !own.isEmpty else { return }
    // The join is refused in any case. The key only chooses the advice.
    let key = (try? await node.fetchCertificate(of: connection))?.key
    guard JoinRules.isIssued(connection, withKey: key, by: own) else { return }
    throw JoinMessages.alreadyMember(
      node.file, named: node.name, in: node.settings.dataDirectory.path)
  }

  /// Asks the cluster. A copy of another node gets a new identity, and asks again.
  private func obtainGrant(_ join: LocalJoin, _ connection: JoinString, timeout: Duration)
    async throws -> JoinRequester.Grant
  {
    let requesting = JoinRequester(node: node, join: join, connection: connection, report: report)
    do {
      return try await requesting.request(timeout: timeout)
    } catch  where JoinRules.revealsCopy(error) && !join.dryRun {
      report(JoinMessages.renewingIdentity)
      let intent = LeaveIntent(cluster: node.file.cluster, departed: true, change: .newCluster)
      try node.intents.save(intent)
      try await node.apply(.leave(intent, node.file, node.settings, notifiesHooks: false)) { _ in }
      return try await requesting.request(timeout: timeout)
    }
  }

  // MARK: After the admission

  private func switchCluster(_ intent: JoinIntent, _ answer: JoinAnswer, within time: Countdown)
    async throws
  {
    let offset = Timestamp(milliseconds: answer.clock) - node.clock.wall
    if offset.magnitude > .seconds(1) { report(JoinMessages.clocksDiffer(by: offset)) }
    try await node.apply(.join(intent, answer), report: report)
    try await waitForLog(answer, timeout: time.remaining)
    try await waitForHooks()
    try await waitForVotes()
    report(JoinMessages.volumesStay)
    if node.runsComponents { report(JoinMessages.kubernetesStarts) }
  }

  /// Waits until this node has applied the event that made it a member, and announces it.
  package func waitForLog(_ answer: JoinAnswer, timeout: Duration) async throws {
    guard let replica = node.runningReplica else { return node.announceEndpoints() }
    let time = node.countdown(timeout)
    var silence = node.countdown(.seconds(3))
    report(JoinMessages.copying())
    while case let applied = replica.appliedIndex, applied < answer.index {
      try Task.checkCancellation()
      if let departure = node.reportedDeparture { throw APIError.departed(departure) }
      if time.hasEnded { throw JoinMessages.logNotArrived(applied, of: answer.index) }
      if silence.hasEnded {
        report(JoinMessages.copying(percent: 100 * applied / answer.index))
        silence = node.countdown(.seconds(3))
      }
      await replica.waitForEvent(after: applied, timeout: .seconds(1))
    }
    node.announceEndpoints()
  }

  /// Waits for the votes that follow from the join, so that the command's last words are about the
  /// cluster that stays. The node is a member already, so the join succeeds without them.
  private func waitForVotes() async throws {
    guard let replica = node.runningReplica, let id = node.file.nodeID else { return }
    let time = node.countdown(.seconds(10))
    while !time.hasEnded, replica.isRunning, !node.isStopping {
      let (cluster, health) = await replica.observed()
      guard JoinRules.awaitsVotes(of: id, in: cluster, health.observation) else { return }
      try await node.pause(.milliseconds(20))
    }
  }

  private func waitForHooks() async throws {
    let cluster = await node.runningReplica?.cluster()
    let index = node.file.nodeID.flatMap { cluster?.node($0)?.joinIndex }
    try await node.waitForJoinHooks(index: index, report: report)
  }

  /// A repeated join may ask for another role than the node has.
  private func reportSuccess(of join: LocalJoin) async {
    let asked = RequestedRole(isWorker: join.worker, isArbiter: join.arbiter)
    let held = RequestedRole(of: node.file)
    if held != asked {
      report(JoinMessages.keepsRole(node.name, held, insteadOf: asked))
    } else if held == .worker {
      report(JoinMessages.workerUsage(node.settings.dataDirectory))
    }
    report(JoinMessages.success)
    guard let (cluster, health) = await node.runningReplica?.observed(),
      let voter = JoinRules.onlyVoterOfTwo(in: cluster, health.observation)
    else { return }
    report(JoinMessages.twoServers(dependingOn: cluster.name(of: voter)))
  }

  // MARK: The same command again

  /// Waits if the same join is already in progress: the client that started it may be gone.
  private func waitForSameJoin(_ connection: JoinString, within time: Countdown) async throws {
    guard node.changes.joinDigest == connection.digest else { return }
    report(JoinMessages.attaching)
    while node.changes.joinDigest == connection.digest {
      if time.hasEnded { throw JoinMessages.stillUnderWay }
      try await node.pause(.milliseconds(50))
    }
  }

  /// Returns whether a join with this string is over, or another task is ending it.
  private func hasJoined(by connection: JoinString) -> Bool {
    guard node.file.joinedBy == connection.digest else { return false }
    if node.changes.current != nil { return true }
    // After a failure, the node may have its new node.json and not run.
    guard !node.intents.has(.join) else { return false }
    report(JoinMessages.alreadyJoined(node.name))
    return true
  }

  /// Returns whether another node of this cluster issued the string, and this node has the role and
  /// the name that the command asks for.
  private func isMember(as join: LocalJoin, by connection: JoinString) async -> Bool {
    let others = knownNodes.filter { $0.key != node.key }
    let asked = RequestedRole(isWorker: join.worker, isArbiter: join.arbiter)
    guard !others.isEmpty, asked == RequestedRole(of: node.file), join.name == nil,
      [nil, node.name].contains(join.replaces), node.changes.current == nil,
      !node.intents.has(.join),
      // Without an answer, the join is refused, since this node has a cluster.
      let key = (try? await node.fetchCertificate(of: connection))?.key,
      JoinRules.isIssued(connection, withKey: key, by: others)
    else { return false }
    report(JoinMessages.isMember(node.name, in: node.settings.dataDirectory.path))
    return true
  }

  /// Waits until this node serves as a member, so that its hooks run.
  private func waitForRole(within time: Countdown) async throws {
    while try !servesAsMember() {
      if time.hasEnded { throw JoinMessages.roleNotStarted }
      try await node.pause(.milliseconds(20))
    }
  }

  private func servesAsMember() throws -> Bool {
    let isSettled = node.changes.current == nil
    switch node.phase {
    case .starting: return false
    case .worker: return isSettled
    case .controlPlane(let replica):
      return isSettled && node.key.flatMap(replica.memberDirectory.member) != nil
    case .departed(let departure): throw APIError.departed(departure)
    }
  }
}
