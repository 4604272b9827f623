import Membership
package import NodeKit
import Projections

/// The steps of `muster rejoin`, on a node that a recovery went on without. Its key is never
/// admitted again, but as long as the cluster lists the node, that key gets it an invitation.
package struct RejoinOperation: Sendable {
  private let node: any RecoveryAccess
  private let report: ProgressHandler

  package init(_ node: any RecoveryAccess, report: @escaping ProgressHandler) {
    self.node = node
    self.report = report
  }

  /// Gets an invitation, gives up the old incarnation, and joins.
  package func rejoin(_ request: LocalRejoin) async throws {
    guard node.file.role == .controlPlane else { throw RecoveryMessages.isWorker }
    let isArbiter = node.file.isArbiter == true
    let (connection, archive) = try await addingAdvice {
      try node.changes.begin(.rejoin)
      defer { node.changes.end() }
      let known = try await node.tail()
      try node.requireRoomToArchive()
      let connection = try await invitation(from: known, isForced: request.force)
      do { return (connection, try await addingAdvice { try await giveUp(known) }) } catch {
        // The agent finishes a departure that it has noted, and then only a join goes on.
        throw RecoveryMessages.notJoined(error)
      }
    }
    defer { if let archive { report(RecoveryMessages.archived(in: archive)) } }

    var join = LocalJoin(
      connection: connection, worker: false, dryRun: false, replaces: nil, force: true,
      timeoutSeconds: request.timeoutSeconds)
    join.arbiter = isArbiter ? true : nil
    do { try await JoinOperation(node, report: report).carryOut(join) } catch {
      throw RecoveryMessages.notJoined(error)
    }
  }

  /// Returns a connection string from the first server that has recovered without this node.
  private func invitation(from known: Cluster, isForced: Bool) async throws -> String {
    let isTurnedAway = node.file.departed != nil
    // A node that runs as a member would give up a working control plane.
    let onlyAsks = !isTurnedAway && !isForced
    let route = API.inviteLostNode.with(.onlyCheck, if: onlyAsks)
    var problems: [String] = []
    for peer in known.nodes where peer.isControlPlane && peer.id != node.file.nodeID {
      let connection: String
      do {
        connection = try await node.call(route, at: NodeAddress(peer), timeout: .seconds(15))
      } catch {
        problems.append("\(peer.name): \(APIError(describing: error).error)")
        continue
      }
      if onlyAsks { throw RecoveryMessages.stillRuns(node.name, apartFrom: peer) }
      return connection
    }
    throw RecoveryMessages.noInvitation(for: node.name, problems, isTurnedAway: isTurnedAway)
  }

  /// Makes this node a cluster of its own, and returns the directory with its old log and objects.
  private func giveUp(_ known: Cluster) async throws -> String? {
    let file = node.file
    let loss = RecoveryGuide.rejoinLoss(
      revision: await node.lastRevision(), kept: file.departed?.keptRevision)
    report(RecoveryMessages.givingUp(loss))
    let runsApart = file.departed == nil
    // A side that recovered separately may have replaced the CA.
    let intent = LeaveIntent(
      cluster: file.cluster, departed: true, keepsCA: runsApart && known.rotation != nil,
      change: .rejoin)
    try node.intents.save(intent)
    report(RecoveryMessages.archiving(in: node.settings.dataDirectory.retiredData))
    let change = NodeChange.leave(intent, file, node.settings, notifiesHooks: runsApart)
    return try await node.apply(change) { _ in }
  }
}
