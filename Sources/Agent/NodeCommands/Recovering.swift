package import AgentAPI
import Membership
import NodeChanges
import NodeFiles
import NodeKit
import NodeOptions
package import NodeRuntime
import Platform
import Projections
import Replication

/// Carries out `muster recover` on the node that is to decide alone.
///
/// First, every control-plane node that answers agrees durably to the new incarnation, and to no
/// other of that number. So two recoveries that share a node differ in their numbers, and the nodes
/// of the lower one follow the higher one. Then this node writes a new log beside its own: the same
/// events, `cluster.recovered`, and a copy of its datastore. A crash leaves either the old or the
/// new log in effect.
package struct Recovering: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  package func recover(_ request: LocalRecovery, actor: String, report: ProgressHandler)
    async throws
  {
    guard request.reason.utf8.count <= 1024, !hasControlCharacters(request.reason) else {
      throw Failure("--reason must be printable text of at most 1024 bytes", .usage)
    }
    let event = try await switchToRecoveredLog(request, actor: actor, report: report)
    let node = try agent.controlPlane("recover the cluster")
    let followers = event.followers.map(node.appliedState.directory.name).sorted()
    if !followers.isEmpty {
      report(ProgressLine(progress: "wait for \(joinedList(followers, "and"))"))
    }
    let late = try await waitUntilServing(node, followers: event.followers)
    var lines = [
      "The cluster is recovered: \(settings.name) leads incarnation \(event.incarnation), since "
        + "event \(event.index + 1)."
    ]
    if !late.isEmpty {
      lines.append("Still catching up: \(joinedList(late, "and")). See: muster status")
    }
    let cluster = await node.cluster()
    if cluster.apiServers.isEmpty { lines.append(RecoveryPlan.noAPIServer(on: settings.name)) }
    lines += event.lost.map(cluster.name).sorted().map {
      "If \($0) comes back, run muster rejoin there. If not: muster remove-node \($0)"
    }
    report(ProgressLine(output: lines.joined(separator: "\n")))
  }

  private func switchToRecoveredLog(
    _ request: LocalRecovery, actor: String, report: ProgressHandler
  ) async throws -> ClusterRecovered {
    try changes.begin(.recovery)
    defer { changes.end() }
    let (plan, tail) = try await planRecovery()
    try RecoveryAnswer(plan).requireAllowed(acceptsLoss: request.acceptsLoss)
    guard plan.rows == request.nodes else { throw RecoveredLog.changedMeanwhile }
    let event = plan.event
    // In the same order on every node, so that one of two simultaneous recoveries gets them all.
    for id in ([event.voter] + event.followers).sorted() {
      guard let member = tail.node(id) else { continue }
      try await requestPromise(of: member, event.incarnation)
    }
    report(ProgressLine(progress: "write the log of incarnation \(event.incarnation)"))
    let hasObjects = plan.rows.contains { $0.name == settings.name && $0.revision != nil }
    let needed = directory.size(of: directory.log)
    let envelope = Envelope(
      time: max(.now, tail.lastTime), command: .generate(), fingerprint: 0, actor: actor,
      reason: request.reason, event: .clusterRecovered(event))
    do {
      try await agent.apply(
        .recovery(RecoveredLog(endingWith: envelope, after: tail, hasObjects: hasObjects)))
    } catch  where agent.outcome == nil {
      throw explained(error, needing: needed)
    }
    return event
  }

  /// Adds the room that a recovery needs to an error, if the disk has less.
  private func explained(_ error: any Error, needing bytes: Int) -> any Error {
    guard let lack = lackOfRoom(for: bytes) else { return error }
    var failure = APIError(describing: error)
    failure.error += ". Nothing was recovered: \(lack)"
    return failure
  }

  private func requestPromise(of member: Member, _ incarnation: UInt64) async throws {
    do {
      guard member.id != file.nodeID else { return try await promise(incarnation) }
      try await call(
        API.promise.with(.incarnation, incarnation), at: member, timeout: .seconds(10))
    } catch {
      throw Failure(
        "cannot recover, and nothing was changed: \(member.name) does not agree: "
          + APIError(describing: error).error, .dangerous)
    }
  }

  /// Agrees to a recovery into that incarnation, and to no other one up to it.
  package func promise(_ incarnation: UInt64) async throws {
    guard case .controlPlane(let node) = mode else { throw APIError.busyRecovering }
    try await agent.apply(.promise(incarnation, current: node.memberDirectory.incarnation))
  }

  /// Waits until this node leads, and for a while until its followers count again.
  /// - Returns: the names of the followers that do not yet.
  private func waitUntilServing(_ node: ControlPlane, followers: [NodeID]) async throws -> [String]
  {
    let deadline = Deadline(after: .seconds(45))
    while true {
      let isLed = await node.driver.confirm(timeout: .seconds(1))
      let late = await node.driver.withReplica { replica in
        followers.compactMap(replica.cluster.node).filter {
          $0.datastoreRole == nil || !$0.isHealthy
        }.map(\.name)
      }
      let isOver = deadline.hasPassed || node.appliedState.isClosed
      if isLed, late.isEmpty || isOver { return late }
      guard !isOver else {
        throw Failure(
          "the recovery is recorded, but \(settings.name) does not lead. See: muster status",
          .timedOut)
      }
      try await Task.sleep(for: .milliseconds(100))
    }
  }

  /// Accepts the loss of events where no leader can be elected otherwise.
  package func acceptLoss() async throws -> String {
    let node = try agent.controlPlane("go on without what is missing")
    let (stalledElection, state) = await node.driver.withReplica {
      ($0.stalledElection, $0.cluster)
    }
    guard let stalledElection, !stalledElection.hasDuplicateAgent else {
      throw Failure(
        "nothing was given up: the nodes can elect a leader without that. See: muster status")
    }
    node.driver.post(.acceptLoss)
    let hasLeader = await node.appliedState.waitForLeadership(timeout: .seconds(20)) { $0 != nil }
    guard hasLeader, let leader = node.appliedState.leader else {
      throw Failure(
        "there is no leader yet: \(state.voters.count / 2 + 1) of"
          + " \(counted(state.voters.count, "voter")) must be running. If fewer are left:"
          + " muster recover", .timedOut)
    }
    let outcome = "\(state.name(of: leader)) leads; events that its log lacks are lost\n"
    let datastore = await DatastoreQueries(agent).settledDatastoreCondition(node)
    guard state.datastore != nil, datastore.leader == nil else { return outcome }
    return outcome
      + "The datastore has no leader yet. If that lasts half a minute: muster recover\n"
  }

  /// Asks the members, and returns what a recovery here would do and what the operator should do.
  package func recoveryAnswer() async throws -> RecoveryAnswer {
    let plan = try await planRecovery().plan
    var facts = RecoveryFacts(named: settings.name, in: directory)
    (facts.agent, facts.survey) = (.running, plan.survey)
    facts.rival = agent.board.ownAlerts.first { $0.kind == Alert.rival }?.text
    if plan.finding == .works {
      let node = try agent.controlPlane("recover the cluster")
      facts.problem = await DatastoreQueries(agent).settledDatastoreCondition(node).problems.first {
        $0.level == .outage || $0.level == .fault || $0.isOne(of: .outvoted)
      }
      let own = try await DatastoreQueries(agent).datastoreAnswer(node, asksLeader: false)
      facts.objects = own.objectState(hasFiles: directory.hasContent(directory.datastore))
      facts.outvotedObjects = own.outvotedObjects.map { shellQuoted($0) }
    }
    var answer = RecoveryAnswer(plan)
    if facts.objects != .intact || facts.problem != nil {
      answer.obstacle = "the members have a quorum, and a recovery does not repair the datastore"
    }
    answer.guide = RecoveryGuide(facts)
    if let lack = lackOfRoom(for: directory.size(of: directory.log)) {
      answer.text += "Warning: \(lack).\n"
    }
    return answer
  }

  /// Returns a sentence if the data directory's disk has less room than a copy of the log needs.
  func lackOfRoom(for bytes: Int) -> String? {
    guard let free = DiskSpace(at: directory.path)?.free, free < bytes else { return nil }
    return "a recovery needs up to \(bytes >> 20 + 1) MiB in \(directory.path), and only "
      + "\(free >> 20) MiB are free"
  }
}

extension DatastoreAnswer {
  fileprivate func objectState(hasFiles: Bool) -> RecoveryFacts.ObjectState {
    if let misplacedFile { return .misplaced(misplacedFile) }
    if let differsFrom { return .diverged(from: differsFrom) }
    if disk == .damaged { return hasFiles ? .damaged : .missing }
    if disk == .full { return .diskFull }
    if disk == .lostObjects { return leader == nil ? .lostWithoutLeader : .fetching }
    if state == .empty || state == .loading { return .awaited }
    if state == .failed { return .ended(failure ?? "see the agent's log") }
    return state == .absent || leader != nil ? .intact : .failed("it has no leader")
  }
}
