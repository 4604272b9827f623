// Joins this node to a cluster.
//
// The intent, with its command id, is durable before the first request: after any interruption, the
// same id finds out what happened. The event that makes the node a member spends the token. A
// failure before that event leaves the node as it was. After it, only the switch to the new cluster
// is left, which a restart finishes.

import AgentAPI
import Components
import FoundationEssentials
import Logging
import Membership
import NIOCore
import NIOHTTP1
import NodeFiles
import NodeOptions
import Platform
import Replication
import Synchronization
import WorkerProxy

/// `join.json`, mode 0600: it holds the invitation's secret until the join is complete.
struct JoinIntent: Codable, Sendable {
  var command: String
  var connection: String
  var worker: Bool
  /// True if it joins as an arbiter.
  var arbiter: Bool?
  /// The member to replace, as it was typed.
  var replaces: String?
  /// The name to join under, if not the node's current one.
  var name: String?
  /// When the node stops asking the cluster; nil from an earlier version.
  var limit: CommandDeadline?
  /// The id of the identity in `identity.new` that joins; nil if the node keeps its identity.
  var node: String?
  /// DER of the verified certificate, against which later calls are verified.
  var certificate: [UInt8]
  /// Set once the node is a member; only the switch is left then.
  var answer: JoinAnswer?

  static func load(_ directory: DataDirectory) throws(Failure) -> JoinIntent? {
    guard let bytes = try directory.read(directory.joinIntent) else { return nil }
    return try JSON.decode(JoinIntent.self, bytes)
  }

  func save(_ directory: DataDirectory) throws(Failure) {
    try directory.write(try JSON.encode(self), to: directory.joinIntent)
  }
}

extension Daemon {
  /// Runs `muster join`, or waits for the same join if it is in progress.
  func join(_ localJoin: LocalJoin, report: @escaping ProgressHandler) async throws {
    if localJoin.cancel == true { return try await cancel(.join, report: report) }
    let connection = try JoinString(parsing: localJoin.connection)
    var localJoin = localJoin
    if let name = localJoin.name?.lowercased() {
      do throws(NodeName.Invalid) { try NodeName.validate(name) } catch {
        throw Failure("the node name \(quoted(name)) cannot be used: \(error)", .usage)
      }
      localJoin.name = name == settings.name ? nil : name
    }
    let digest = Self.digest(connection.address + "/" + connection.token).description
    let deadline =
      MonotonicClock.now()
      &+ Duration.milliseconds(Int64(localJoin.timeoutSeconds * 1000)).nanoseconds
    if file.joinedBy != digest {
      report(ProgressLine(output: "Contacting cluster at \(connection.host)"))
      try await waitForSameJoin(digest, until: deadline, report: report)
    }
    if file.joinedBy == digest {
      if state.withLock({ $0.changeInProgress }) == nil {
        report(
          ProgressLine(
            progress: "\(settings.name) has already joined with this string; if another machine "
              + "should join, run the command there"))
      }
      try await waitForRole(until: deadline)
      try await waitForJoinHooks(report)
      if localJoin.worker { report(ProgressLine(output: Self.workerUsage(directory))) }
      return report(ProgressLine(output: "Successfully joined the cluster."))
    }
    try beginChange(PendingIntent.join.noun, joining: localJoin.dryRun ? nil : digest)
    defer { endChange() }
    let accepted = try JoinIntent.load(directory)
    if let accepted, let answer = accepted.answer, accepted.connection == localJoin.connection {
      // Already a member: only the switch is left.
      return try await finish(accepted, answer, digest, until: deadline, report: report)
    }
    try await requireNotMember(connection)
    try await requireAlone()
    try directory.requireRoomToArchive()
    if localJoin.force != true {
      try await requireEmptyDatastore()
      try await requireNoDatastoreClients(to: "join")
    }
    var (intent, answer): (JoinIntent, JoinAnswer)
    do {
      (intent, answer) = try await requestMembership(
        localJoin, connection, until: deadline, report: report)
    } catch let error as APIError where Self.copied.contains(error.code) && !localJoin.dryRun {
      report(
        ProgressLine(
          progress: "this node is a copy of another one, so it gets a new identity"))
      try await renewIdentity()
      (intent, answer) = try await requestMembership(
        localJoin, connection, until: deadline, report: report)
    }
    if let warning = answer.warning { report(ProgressLine(progress: "warning: \(warning)")) }
    if localJoin.dryRun {
      return report(
        ProgressLine(
          output:
            "\(answer.name) would admit this node to cluster \(answer.cluster); "
            + "nothing was changed."
        ))
    }
    intent.answer = answer
    try intent.save(directory)
    try await finish(intent, answer, digest, until: deadline, report: report)
  }

  /// Checks the connection to the cluster, then asks for membership.
  private func requestMembership(
    _ localJoin: LocalJoin, _ connection: JoinString, until deadline: UInt64,
    report: ProgressHandler
  ) async throws -> (JoinIntent, JoinAnswer) {
    await supervisor?.waitForPrograms()
    var (intent, isRepeated) = try await prepare(localJoin, connection, report: report)
    if !isRepeated { try await requireReachableControlPlane(intent, connection, report: report) }
    if isChangeCancelled { throw Self.cancelledError }
    if !localJoin.dryRun {
      intent.limit = CommandDeadline(deadline)
      try intent.save(directory)
    }
    return (
      intent,
      try await requestUntilAnswered(
        intent, connection, dryRun: localJoin.dryRun, until: deadline, report: report)
    )
  }

  /// Waits if the same join is already in progress: the client that started it may be gone.
  private func waitForSameJoin(_ digest: String, until deadline: UInt64, report: ProgressHandler)
    async throws
  {
    guard state.withLock({ $0.joinDigest }) == digest else { return }
    report(ProgressLine(progress: "this join is under way already: wait for it"))
    while state.withLock({ $0.joinDigest }) == digest {
      guard MonotonicClock.now() < deadline else {
        throw APIError(
          "timed out: the join is still under way; the same command again attaches to it",
          code: "timed-out", .timedOut)
      }
      try await Task.sleep(for: .milliseconds(20))
    }
  }

  private func finish(
    _ intent: JoinIntent, _ answer: JoinAnswer, _ digest: String, until deadline: UInt64,
    report: @escaping ProgressHandler
  ) async throws {
    try await switchOver(intent, answer, joinedBy: digest, until: deadline, report: report)
    try await waitForJoinHooks(report)
    report(ProgressLine(progress: "note: local (hostpath) volumes stay on their node"))
    if intent.worker { report(ProgressLine(output: Self.workerUsage(directory))) }
    report(ProgressLine(output: "Successfully joined the cluster."))
  }

  /// Asks for membership until there is an answer. A refusal removes the intent.
  private func requestUntilAnswered(
    _ intent: JoinIntent, _ connection: JoinString, dryRun: Bool, until deadline: UInt64,
    report: ProgressHandler
  ) async throws -> JoinAnswer {
    if let answer = intent.answer { return answer }
    let role: NodeRole = intent.worker ? .worker : .controlPlane
    let name = intent.name ?? settings.name
    report(ProgressLine(progress: "check: \(name), \(settings.clusterAddress), \(role.name)"))
    var isReported = false
    report(ProgressLine(progress: "request membership"))
    while true {
      do {
        return try await call(intent, connection, dryRun: dryRun, timeout: .seconds(15))
      } catch let error as APIError
        where error.exitCode != .timedOut && error.code != "starting" && !isStopping
      {
        if !dryRun { try directory.remove(directory.joinIntent) }
        throw error
      } catch {
        let isUndecided = ["timed-out", "no-leader"].contains((error as? APIError)?.code)
        let reason = isUndecided ? "\(connection.host) found no leader to decide it" : "\(error)"
        if isChangeCancelled {
          try directory.remove(directory.joinIntent)
          throw Self.cancelledError
        }
        guard MonotonicClock.now() < deadline, !Task.isCancelled, !isStopping else {
          throw APIError(
            "timed out: \(reason); whether this node is a member is unknown. If it is, the agent "
              + "finishes the join by itself; if not, the same command again asks once more",
            code: "timed-out", .timedOut)
        }
        if !isReported { report(ProgressLine(progress: "no answer yet (\(reason)), asking again")) }
        isReported = true
        try await Task.sleep(for: .milliseconds(200))
      }
    }
  }

  func call(
    _ intent: JoinIntent, _ connection: JoinString, dryRun: Bool, timeout: Duration
  ) async throws -> JoinAnswer {
    guard let address = Address(host: connection.host, port: connection.port) else {
      throw Failure("cannot join: the port is 0", .usage)
    }
    let role: NodeRole = intent.worker ? .worker : .controlPlane
    let body = try JSON.encode(
      joinRequest(intent, token: connection.token, role: role, dryRun: dryRun))
    let bytes = try await client.call(
      .POST, "/v1/join", at: address, certificate: intent.certificate, body: body,
      timeout: timeout)
    return try JSON.decode(JoinAnswer.self, bytes)
  }

  func joinRequest(_ intent: JoinIntent, token: String, role: NodeRole, dryRun: Bool)
    -> JoinRequest
  {
    var settings = settings
    settings.isArbiter = intent.arbiter == true
    let endpoints = settings.endpoints(for: role)
    return JoinRequest(
      command: intent.command, token: token, node: file.node, name: intent.name ?? settings.name,
      role: role.name, clusterAddress: endpoints.cluster.description,
      datastoreAddress: endpoints.datastore?.description,
      apiserverAddress: endpoints.apiserver?.description,
      extraAddresses: endpoints.extra.map(\.description), failureDomain: settings.domainField,
      version: settings.version(for: role), eventFormat: Version.eventFormat,
      newestEventFormat: Version.newestEventFormat, clock: Timestamp.now.milliseconds,
      dryRun: dryRun, replaces: intent.replaces)
  }

  /// Switches this node, now a member, to the new cluster and role. Every step can be repeated.
  /// - Parameter deadline: when to stop waiting for the log; nil for a minute from now.
  func switchOver(
    _ intent: JoinIntent, _ answer: JoinAnswer, joinedBy: String, until deadline: UInt64? = nil,
    report: ProgressHandler
  ) async throws {
    let offset = answer.clock - Timestamp.now.milliseconds
    if abs(offset) > 1000 {
      report(ProgressLine(progress: "warning: the clocks differ by \(offset) ms"))
    }
    let oldFile = file
    if oldFile.cluster != answer.cluster { await saveWaitingHookTriggers() }
    await stopNode()
    let role: NodeFile.LocalRole = intent.worker ? .worker : .controlPlane
    if oldFile.cluster != answer.cluster {
      try archiveOwnCluster(oldFile.cluster, joining: answer, report: report)
      try KubernetesFiles(directory).remove()
      // This node has promised nothing in the datastore of its new cluster.
      for mark in [directory.datastoreMark, directory.datastoreDoubt] { try directory.remove(mark) }
    }
    if let certificate = answer.kubernetesCA {
      try KubernetesFiles(directory).store(certificate: certificate, key: answer.kubernetesKey)
    }
    try IntroductionLetter(members: answer.members, chain: answer.introductions).save(directory)
    var newFile = oldFile
    newFile.cluster = answer.cluster
    newFile.role = role
    newFile.joinedBy = joinedBy
    newFile.departed = nil
    newFile.roleIndex = nil
    (newFile.promisedIncarnation, newFile.ownRecovery) = (nil, nil)
    newFile.adopt(answer)
    newFile.isArbiter = intent.arbiter
    if let name = intent.name, name != oldFile.name {
      newFile.earlierName = oldFile.name
      newFile.name = name
      updateSettings { $0.name = name }
    }
    if let node = intent.node { newFile.node = node }
    if role == .worker {
      try directory.write(try JSON.encode(answer.endpoints), to: directory.workerState)
      try ProxyArguments.writeDefaults(directory)
    } else if !directory.hasContent(directory.log) {
      try prepareEmptyLog(newFile)
    }
    if intent.node == nil {
      try storeBundle(from: answer, report: report)
      try recordJoinForHooks(newFile, answer)
      try newFile.save(directory)
      try Formation.recover(directory)
    } else {
      try await takeUpIdentity(newFile, answer)
    }
    state.withLock { state in
      state.file = newFile
      state.reportedDeparture = nil
    }
    try await startNode()
    try directory.remove(directory.joinIntent)
    try await takeUpRole(
      answer, until: deadline ?? MonotonicClock.now() &+ 60_000_000_000, report: report)
    await announceEndpoints()
  }

  private func archiveOwnCluster(
    _ cluster: String, joining answer: JoinAnswer, report: ProgressHandler
  ) throws {
    // An operator may have put the new cluster's CA here. A worker must not keep its key.
    let authority = (try? KubernetesFiles(directory).authorityPEM())?.certificate
    let isOwn = authority.map { !Self.haveCommonCertificate($0, answer.kubernetesCA) } ?? false
    if let path = try directory.archiveLog(
      of: cluster, before: .join, keepsAuthority: isOwn)
    {
      report(
        ProgressLine(
          progress: "archive the log of this node's own cluster, its invitations "
            + "\(isOwn ? "and its CA " : "")with it: \(path)"))
    }
  }

  private static func haveCommonCertificate(_ one: String, _ other: String?) -> Bool {
    func certificates(_ text: String) -> Set<Substring> {
      Set(text.filter { !$0.isWhitespace }.split(separator: "-").filter { $0.count > 64 })
    }
    return !certificates(one).isDisjoint(with: certificates(other ?? ""))
  }

  func prepareEmptyLog(_ newFile: NodeFile) throws {
    guard let clusterID = newFile.clusterID, let nodeID = newFile.nodeID else {
      throw Failure("cannot begin a log: node.json names no cluster")
    }
    try directory.removeTree(directory.newLog)
    try Formation.createLog(directory, cluster: clusterID, node: nodeID, events: [])
  }

  /// Waits until this node has applied the event that made it a member.
  private func takeUpRole(
    _ answer: JoinAnswer, until deadline: UInt64, report: ProgressHandler
  ) async throws {
    guard case .controlPlane(let node) = mode else {
      return report(ProgressLine(progress: "take up role: worker"))
    }
    var reported: UInt64?
    while node.appliedState.appliedIndex < answer.index {
      let applied = node.appliedState.appliedIndex
      if let departure = state.withLock({ $0.reportedDeparture }) { throw Self.departed(departure) }
      guard MonotonicClock.now() < deadline else {
        throw APIError(
          "timed out: this node is a member since index \(answer.index), but the log has not "
            + "arrived (\(applied) of \(answer.index) events). It goes on by itself, and the same "
            + "command again waits for it. To see what is wrong: `muster doctor`",
          code: "timed-out", .timedOut)
      }
      if reported != applied {
        report(
          ProgressLine(progress: "receive the log: \(applied) of \(answer.index) events"))
      }
      reported = applied
      _ = await node.appliedState.applied.wait(
        above: node.appliedState.appliedIndex, timeout: .seconds(1))
    }
    report(ProgressLine(progress: "receive the log: \(node.appliedState.appliedIndex) events"))
    report(ProgressLine(progress: "take up role: control plane"))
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
}
