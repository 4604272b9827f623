// Nodes that a recovery went on without. Their keys are never admitted again, but as long as the
// cluster lists such a node, its old key gets it one invitation.

import AgentAPI
import EventLog
import History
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
  // MARK: On the lost node

  /// Carries out `muster rejoin`: gets an invitation, gives up the old incarnation, and joins.
  func rejoin(_ request: LocalRejoin, report: @escaping ProgressHandler) async throws {
    let isArbiter = file.isArbiter == true
    let (connection, note) = try await giveUpIncarnation(force: request.force, report: report)
    defer { if let note { report(ProgressLine(output: note)) } }
    var join = LocalJoin(
      connection: connection, worker: false, dryRun: false, replaces: nil, force: true,
      timeoutSeconds: request.timeoutSeconds)
    join.arbiter = isArbiter ? true : nil
    do {
      try await self.join(join, report: report)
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
    try beginChange("a rejoin")
    defer { endChange() }
    let known = try await lastKnownState()
    let peers = known.nodes.filter { $0.isControlPlane && $0.id != file.nodeID }
    try directory.requireRoomToArchive()
    var problems: [String] = []
    for peer in peers {
      // A node that runs as a member gives up a working control plane.
      let isCheck = file.departed == nil && !force
      let answer: [UInt8]
      do {
        let path = "/v1/recovery/invitation" + (isCheck ? "?check=1" : "")
        answer = try await call(peer, .POST, path, timeout: .seconds(15))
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
        command: CommandID.generate().description, cluster: file.cluster, departed: true,
        keepsAuthority: file.departed == nil && known.rotation != nil, change: .rejoin)
      try intent.save(directory)
      report(ProgressLine(progress: "keep the old log and objects in \(directory.archive)"))
      let kept = try await formNewCluster(intent, notifiesHooks: file.departed == nil)
      let note = kept.map { "What only this node had is in \($0)" }
      return (String(decoding: answer, as: UTF8.self), note)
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
      return await (try controlPlane("rejoin")).driver.withReplica { $0.cluster }
    }
    let log = try LogReading.open(directory.log, allowsNewProcess: false)
    defer { log.close() }
    let history = History(LogSource(log, applied: .max))
    return try history.state(at: history.head)
  }

  // MARK: In the recovered cluster

  /// Returns a connection string for the lost node with this key; an empty one for a check.
  func inviteLostNode(_ key: Digest, isCheck: Bool) async throws -> String {
    guard case .controlPlane(let node) = mode else {
      throw APIError("it runs no control plane", code: "not-allowed", .refused)
    }
    guard node.appliedState.directory.departed(key) != nil else {
      throw APIError("it has no record of that loss", code: "not-allowed", .refused)
    }
    // The node may have been removed a moment ago.
    guard await node.driver.confirm(timeout: .seconds(5)) else {
      throw APIError("it has no leader", code: "no-leader", .timedOut)
    }
    let lost = await node.driver.withReplica { $0.cluster.lostNodes }
    guard let member = lost.first(where: { $0.record.key == key }) else {
      throw APIError("this node was removed or replaced", code: "not-allowed", .refused)
    }
    guard !isCheck else { return "" }
    let invitation = try await invite(
      InvitationRequest(
        command: CommandID.generate().description, uses: 1, ttlSeconds: 300, role: "control-plane",
        token: nil), actor: member.name, timeout: .seconds(10))
    return "\(settings.clusterAddress)/\(invitation.token ?? "")/\(invitation.check)"
  }

  /// Looks for lost nodes that still run a control plane, for as long as this node does. A node
  /// that recovered the cluster at the same time never dials this one.
  func beginLookingForRivals(_ node: ControlPlane) {
    rivals.withLock { $0 = [] }
    Task {
      while (try? await Task.sleep(for: .seconds(5))) != nil, !node.appliedState.isClosed {
        guard node.appliedState.directory.recovery != nil else { continue }
        var alerts: [Alert] = []
        // The search reads all nodes, so it stays off the replica's event loop.
        for member in await node.driver.withReplica({ $0.cluster }).lostNodes {
          guard let bytes = try? await call(member, .GET, "/v1/self", timeout: .seconds(2)),
            let answer = try? JSON.decode(SelfAnswer.self, bytes), answer.cluster == file.cluster
          else { continue }
          alerts.append(Self.alert(about: member, hasRecovered: answer.departure != nil))
        }
        let isNew = rivals.withLock { [alerts] known in
          defer { known = alerts }
          return known != alerts
        }
        for alert in alerts where isNew { logger.warning("\(alert.text)") }
      }
    }
  }

  private static func alert(about member: Member, hasRecovered: Bool) -> Alert {
    Alert(
      kind: Alert.rival,
      text: hasRecovered
        ? "\(member.name) goes on with this cluster as well, separately: what changes on one side"
          + " does not reach the other"
        : "\(member.name) still runs as a member from before the recovery",
      fix: hasRecovered
        ? "keep the side that the workers follow (muster nodes); on the other:"
          + " muster rejoin --force"
        : "muster rejoin --force on \(member.name)")
  }
}
