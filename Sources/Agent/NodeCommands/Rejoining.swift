package import AgentAPI
import EventHistory
import EventLog
package import Membership
import NodeChanges
import NodeFiles
import NodeOptions
package import NodeRuntime
import Platform
import Projections
import Replication

/// Brings back nodes that a recovery went on without. Their keys are never admitted again, but as
/// long as the cluster lists such a node, its old key gets it one invitation.
package struct Rejoining: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  // MARK: On the lost node

  /// Carries out `muster rejoin`: gets an invitation, gives up the old incarnation, and joins.
  package func rejoin(_ request: LocalRejoin, report: @escaping ProgressHandler) async throws {
    let isArbiter = file.isArbiter == true
    let (connection, note) = try await giveUpIncarnation(force: request.force, report: report)
    defer { if let note { report(ProgressLine(output: note)) } }
    var join = LocalJoin(
      connection: connection, worker: false, dryRun: false, replaces: nil, force: true,
      timeoutSeconds: request.timeoutSeconds)
    join.arbiter = isArbiter ? true : nil
    do {
      try await Joining(agent).join(join, report: report)
    } catch {
      var failure = APIError(describing: error)
      failure.error += ". If muster status here shows a cluster of its own, run muster add-node on "
      failure.error += "a member, and muster join here"
      throw failure
    }
  }

  /// Returns the connection string with which this node, now alone, can join, and a note that says
  /// where its old objects are.
  private func giveUpIncarnation(
    force: Bool, report: ProgressHandler
  ) async throws -> (connection: String, note: String?) {
    try changes.begin(.rejoin)
    defer { changes.end() }
    let known = try await lastKnownState()
    let peers = known.nodes.filter { $0.isControlPlane && $0.id != file.nodeID }
    try directory.requireRoomToArchive()
    var problems: [String] = []
    for peer in peers {
      // A node that runs as a member gives up a working control plane.
      let isCheck = file.departed == nil && !force
      let answer: String
      do {
        let route = API.inviteLostNode.with(.onlyCheck, if: isCheck)
        answer = try await call(route, at: peer, timeout: .seconds(15))
      } catch {
        problems.append("\(peer.name): \(APIError(describing: error).error)")
        continue
      }
      guard !isCheck else {
        throw Failure(
          "\(peer.name) has gone on without \(settings.name), which still runs a control plane of "
            + "its own. To give up what changed here since: muster rejoin --force", .dangerous)
      }
      let loss = RecoveryGuide.rejoinLoss(
        revision: await lastRevision(), kept: file.departed?.keptRevision)
      report(ProgressLine(progress: "the cluster goes on without \(loss)"))
      // A side that recovered separately may have replaced the CA.
      let intent = LeaveIntent(
        cluster: file.cluster, departed: true,
        keepsAuthority: file.departed == nil && known.rotation != nil, change: .rejoin)
      try intent.save(directory)
      report(ProgressLine(progress: "keep the old log and objects in \(directory.retiredData)"))
      let kept = try await agent.apply(
        .leave(intent, file, settings, notifiesHooks: file.departed == nil))
      return (answer, kept.map { "What only this node had is in \($0)" })
    }
    throw Failure(
      "cannot rejoin, and nothing was changed: no node that \(settings.name) knows has recovered "
        + "the cluster without it" + (peers.isEmpty ? "" : " (\(problems.joined(separator: "; ")))")
        + (file.departed == nil
          ? "" : ". With a string from muster add-node: muster leave, then muster join"),
      .dangerous)
  }

  /// Returns the last revision of this node's objects; nil if it has none that can be read.
  private func lastRevision() async -> UInt64? {
    guard case .controlPlane(let node) = mode else {
      return StoredObjects.examinedRevision(in: directory)
    }
    return await node.datastore.storedEnd()?.revision
  }

  private func lastKnownState() async throws -> Cluster {
    guard file.role == .controlPlane else {
      throw Failure(
        "cannot rejoin: a worker follows a recovery by itself. If the cluster does not know it, "
          + "run muster leave --local, then muster join", .refused)
    }
    guard case .departed = mode else {
      return try await agent.controlPlane("rejoin").cluster()
    }
    let log = try LogReading.open(directory.log, allowsNewProcess: false)
    defer { log.close() }
    let history = EventHistory(LogSource(log, applied: .max))
    return try history.state(at: history.head)
  }

  // MARK: In the recovered cluster

  /// Returns a connection string for the lost node with this key; an empty one for a check.
  package func inviteLostNode(_ key: Digest, isCheck: Bool) async throws -> String {
    guard case .controlPlane(let node) = mode else {
      throw APIError("it runs no control plane", code: .notAllowed, .refused)
    }
    guard node.appliedState.directory.departed(key) != nil else {
      throw APIError("it has no record of that loss", code: .notAllowed, .refused)
    }
    // The node may have been removed a moment ago.
    guard await node.driver.confirm(timeout: .seconds(5)) else {
      throw APIError("it has no leader", code: .noLeader, .timedOut)
    }
    let lost = await node.driver.withReplica { $0.cluster.lostNodes }
    guard let member = lost.first(where: { $0.record.key == key }) else {
      throw APIError("this node was removed or replaced", code: .notAllowed, .refused)
    }
    guard !isCheck else { return "" }
    return try await Inviting(agent).connectionString(
      for: .controlPlane, seconds: 300, actor: member.name)
  }
}
