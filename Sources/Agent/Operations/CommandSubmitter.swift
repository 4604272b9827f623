import Basics
import Lifecycle
package import Membership
package import NodeKit
import Platform
import Replication

/// Commands that append events to the log.
package struct CommandSubmitter: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Submits a command to the leader and waits until it is committed and applied here.
  package func append(
    _ command: Command, id: CommandID, actor: String, reason: String = "", timeout: Duration
  ) async throws -> Appended {
    let node = try agent.controlPlane("change the cluster")
    let request = Membership.Request(
      id: id, command: command, actor: actor, reason: reason, origin: file.nodeID)
    var appended = try await node.driver.submit(request, timeout: timeout).appended()
    await node.appliedState.applied.wait(above: appended.last - 1, timeout: .seconds(1))
    appended.isUnchanged = await node.driver.withReplica { [last = appended.last] in
      $0.cluster.lastIndex >= last && $0.cluster.recentCommands[id] == nil
    }
    return appended
  }

  /// Returns why the leader would refuse a request now; nil if it would accept it. Changes nothing.
  /// If no leader answers, this node estimates what the leader observes.
  func expectedRefusal(of request: Membership.Request, on node: ControlPlane) async -> APIError? {
    if let result = await node.driver.withReplica({ $0.forecast(request) }) {
      return Forecast(result).refusal
    }
    if let leader = node.appliedState.leader,
      let peer = node.appliedState.directory.controlPlane.first(where: { $0.id == leader }),
      // Without the leader's answer, the estimate below applies.
      let answer = try? await client.call(
        API.forecast(request.encoded()), at: NodeAddress(peer), timeout: .seconds(3))
    {
      return answer.refusal
    }
    let estimate: Result<Decision, Refusal> = await node.driver.withReplica { replica in
      Result { () throws(Refusal) in
        try replica.cluster.decide(
          request, fingerprint: request.command.fingerprint,
          at: max(.now, replica.cluster.lastTime), observation: replica.observation)
      }
    }
    return Forecast(estimate).refusal
  }

  /// Notes a backup on this node, and then in the log.
  package func recordBackup(_ notice: BackupNotice, actor: String) async throws -> Appended {
    let node = try agent.controlPlane("record a backup")
    guard notice.cluster == file.cluster, let ownID = file.nodeID, let hash = Digest(notice.hash)
    else { throw Failure("it is no backup of this node's cluster", .damaged) }
    await agent.backups.update(of: notice.cluster) {
      $0.newest = Timestamp.now.milliseconds
      $0.incomplete = nil
      $0.caRetired = nil
    }
    let taken = BackupTaken(
      node: ownID, index: notice.index, hash: hash,
      destination: escapedForDisplay(notice.destination), size: notice.size)
    let request = Request(id: .generate(), command: .recordBackup(taken), actor: actor)
    // A leader of an older version would never answer the request.
    if let refusal = await expectedRefusal(of: request, on: node) { throw refusal }
    return try await append(request.command, id: request.id, actor: actor, timeout: .seconds(5))
  }
}
