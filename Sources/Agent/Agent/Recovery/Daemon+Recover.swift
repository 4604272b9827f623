// Carries out `muster recover` on the node that is to decide alone.
//
// First, every control-plane node that answers agrees durably to the new incarnation, and to no
// other of that number. So two recoveries that share a node differ in their numbers, and the nodes
// of the lower one follow the higher one. Then this node writes a new log beside its own: the same
// events, `cluster.recovered`, and a copy of its datastore. A crash leaves either the old or the
// new log in effect.

import AgentAPI
import Datastore
import DatastoreNode
import EventLog
import History
import Logging
import Membership
import NIOHTTP1
import NIOPosix
import NodeFiles
import NodeOptions
import Platform
import Projections
import Raft
import Replication
import Schema
import Synchronization

extension Daemon {
  func recover(_ request: LocalRecovery, actor: String, report: ProgressHandler) async throws {
    guard request.reason.utf8.count <= 1024, !hasControlCharacters(request.reason) else {
      throw Failure("--reason must be printable text of at most 1024 bytes", .usage)
    }
    let event = try await switchToRecoveredLog(request, actor: actor, report: report)
    let node = try controlPlane("recover the cluster")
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
    let cluster = await node.driver.withReplica { $0.cluster }
    if cluster.apiServers.isEmpty { lines.append(RecoveryPlan.noAPIServer(on: settings.name)) }
    lines += event.lost.map(cluster.name).sorted().map {
      "If \($0) comes back, run muster rejoin there. If not: muster remove-node \($0)"
    }
    report(ProgressLine(output: lines.joined(separator: "\n")))
  }

  private func switchToRecoveredLog(
    _ request: LocalRecovery, actor: String, report: ProgressHandler
  ) async throws -> ClusterRecovered {
    try beginChange("a recovery")
    defer { endChange() }
    let (plan, tail) = try await planRecovery()
    try RecoveryAnswer(plan).requireAllowed(acceptsLoss: request.acceptsLoss)
    guard plan.rows == request.nodes else { throw Self.changedMeanwhile }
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
    await stopNode(keepsComponents: true)
    let directory = directory
    await Self.waitUntilLogIsClosed(in: directory)
    let written = try? await NIOThreadPool.singleton.runIfActive {
      Result { try Self.writeLog(in: directory, endingWith: envelope, after: tail, hasObjects) }
    }
    do {
      if case .success(let revision)? = written {
        // The new datastore has no log yet, which would count as damage.
        try directory.remove(directory.datastoreMark)
        try replaceLog()
        // This node's datastore is the only one now, whatever it may have forgotten.
        try directory.remove(directory.datastoreDoubt)
        try loggingFailure { try recordRecovery(at: event.index + 1, keeping: revision) }
        logger.notice("\(actor) recovered the cluster", metadata: ["index": "\(event.index + 1)"])
      } else {
        try directory.removeNewLog()
      }
      try await startNode()
    } catch {
      end.finish(.failure(Failure.cannot("go on after a recovery", error)))
      throw error
    }
    guard let written else { throw Failure("the agent is stopping", .timedOut) }
    if case .failure(let error) = written { throw explained(error, needing: needed) }
    await announceEndpoints()
    return event
  }

  /// A reader, such as another node's survey, keeps the log of a stopped node open for a moment.
  /// Until then, this process cannot open it again.
  private static func waitUntilLogIsClosed(in directory: DataDirectory) async {
    for _ in 0..<40 {
      if let log = try? EventLog.open(directory: directory.log, mode: .readOnly) {
        return log.close()
      }
      try? await Task.sleep(for: .milliseconds(50))
    }
  }

  /// Stores the last revision that was kept. Lost nodes learn it when they are turned away.
  private func recordRecovery(at index: UInt64, keeping revision: UInt64?) throws {
    let directory = directory
    try state.withLock { state in
      state.file.ownRecovery = revision.map { .init(index: index, revision: $0) }
      try state.file.save(directory)
    }
  }

  /// Adds the room that a recovery needs to an error, if the disk has less.
  private func explained(_ error: any Error, needing bytes: Int) -> any Error {
    guard let lack = lackOfRoom(for: bytes) else { return error }
    var failure = APIError(describing: error)
    failure.error += ". Nothing was recovered: \(lack)"
    return failure
  }

  private static var changedMeanwhile: Failure {
    Failure(
      "the nodes have changed meanwhile, so nothing was recovered. Look again: muster recover",
      .dangerous)
  }

  private func requestPromise(of member: Member, _ incarnation: UInt64) async throws {
    do {
      guard member.id != file.nodeID else { return try promise(incarnation) }
      let path = "/v1/recovery/promise?incarnation=\(incarnation)"
      _ = try await call(member, .POST, path, timeout: .seconds(10))
    } catch {
      throw Failure(
        "cannot recover, and nothing was changed: \(member.name) does not agree: "
          + APIError(describing: error).error, .dangerous)
    }
  }

  /// Agrees to a recovery into that incarnation, and to no other one up to it.
  func promise(_ incarnation: UInt64) throws {
    guard case .controlPlane(let node) = mode else { throw Self.busyRecovering }
    let current = node.appliedState.directory.incarnation
    let directory = directory
    try state.withLock { state in
      guard incarnation > max(current, state.file.promisedIncarnation ?? 0), incarnation < 1 << 62
      else {
        throw Failure(
          "another node recovers the cluster at this moment. See: muster status", .dangerous)
      }
      var file = state.file
      file.promisedIncarnation = incarnation
      try file.save(directory)
      state.file = file
    }
  }

  /// Creates `log.new` from the log of the stopped node, which must still end with `tail`.
  /// - Returns: the last revision of the objects that it keeps; nil if there are none.
  private static func writeLog(
    in directory: DataDirectory, endingWith envelope: Envelope, after tail: Cluster,
    _ hasObjects: Bool
  ) throws -> UInt64? {
    try directory.removeNewLog()
    let log = try EventLog.open(directory: directory.log, mode: .readOnly)
    defer { log.close() }
    guard (log.lastIndex, log.lastTerm) == (tail.lastIndex, tail.term) else {
      throw changedMeanwhile
    }
    let index = tail.lastIndex + 1
    try History(LogSource(log, applied: .max)).restore(to: directory.newLog) { state, term in
      Entry(
        index: index, term: max(term, log.hardState.term) + 1, kind: .change,
        change: ConfigurationChange(of: envelope.event, in: state), payload: envelope.encoded())
    } progress: { _ in
    }
    try directory.requireRoomToArchive()
    guard tail.datastore != nil else { return nil }
    let objects =
      hasObjects
      ? try StoredDatastore.open(directory.datastore, in: directory, orElse: "Nothing was changed")
      : nil
    try Formation.create(
      objects.map { .copy(of: $0) } ?? .awaitsCopy(after: 0), directory,
      for: NodeID(log.identity.node), founding: index)
    try directory.requireRoomToArchive()
    return objects?.store.revision
  }

  /// Archives the log with its datastore, and puts `log.new` in its place. After a crash between
  /// the two steps, the next start does the second.
  func replaceLog() throws {
    try directory.archiveLog(of: file.cluster, before: .recovery)
    try directory.move(directory.newLog, to: directory.log)
  }

  /// Waits until this node leads, and for a while until its followers count again.
  /// - Returns: the names of the followers that do not yet.
  private func waitUntilServing(_ node: ControlPlane, followers: [NodeID]) async throws -> [String]
  {
    let deadline = MonotonicClock.now() + Duration.seconds(45).nanoseconds
    while true {
      let isLed = await node.driver.confirm(timeout: .seconds(1))
      let late = await node.driver.withReplica { replica in
        followers.compactMap(replica.cluster.node).filter {
          $0.datastoreRole == nil || !$0.isHealthy
        }.map(\.name)
      }
      let isOver = MonotonicClock.now() >= deadline || node.appliedState.isClosed
      if isLed, late.isEmpty || isOver { return late }
      guard !isOver else {
        throw Failure(
          "the recovery is recorded, but \(settings.name) does not lead. See: muster status",
          .timedOut)
      }
      try await Task.sleep(for: .milliseconds(100))
    }
  }
}
