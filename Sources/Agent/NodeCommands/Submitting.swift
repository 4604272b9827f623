package import AgentAPI
package import Membership
import NodeFiles
package import NodeRuntime
import Platform
import Replication
import Schema

/// Commands that append events to the log.
package struct Submitting: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Submits a command to the leader and waits until it is committed and applied here.
  package func append(
    _ command: Command, id: CommandID, actor: String, reason: String = "", timeout: Duration
  ) async throws -> Appended {
    let node = try agent.controlPlane("change the cluster")
    var notes: [String]?
    let outcome = await Drain(agent).submitAfterDrain(
      Membership.Request(
        id: id, command: command, actor: actor, reason: reason, origin: file.nodeID),
      on: node, timeout: timeout
    ) { notes = [$0] }
    var appended = try Self.appended(outcome)
    appended.notes = notes
    await node.appliedState.applied.wait(above: appended.last - 1, timeout: .seconds(1))
    return appended
  }

  static func appended(_ outcome: RequestOutcome) throws -> Appended {
    switch outcome {
    case .committed(let first, let last): return Appended(first: first, last: last)
    case .refused(let code, let exitCode, let message):
      throw APIError(message, code: ErrorCode(rawValue: code), exitCode)
    case .unknown(let reason):
      throw APIError.timedOut(
        "\(reason); whether it happened is unknown, the same command again is safe")
    case .notLeader:
      throw APIError(
        "timed out: no leader is known; nothing was changed, try again", code: .noLeader,
        .timedOut)
    }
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
          at: max(.now, replica.cluster.lastTime), observation: replica.estimatedObservation)
      }
    }
    return Forecast(estimate).refusal
  }

  /// Removes a node, and notes what remains of it.
  package func remove(_ removal: RemovalRequest, actor: String, timeout: Duration) async throws
    -> Appended
  {
    guard let id = CommandID(removal.command) else { throw Failure.missingCommandID }
    let remains = try await removalNotes(for: removal.target)
    let deadline = Deadline(after: timeout)
    let losses = try await Handover(agent).salvage(
      removal.target, within: removal.force ? timeout / 3 : .zero)
    var appended = try await append(
      .removeNode(.init(target: removal.target, force: removal.force)), id: id, actor: actor,
      reason: removal.reason, timeout: max(deadline.remaining, timeout / 2))
    appended.notes = remains.map { (appended.notes ?? []) + losses + $0 }
    return appended
  }

  /// Returns notes about what remains after a node's removal; nil if there is no such node. Called
  /// before the removal.
  private func removalNotes(for target: String) async throws -> [String]? {
    let node = try agent.controlPlane("remove nodes")
    let cluster = await node.cluster()
    guard let member = cluster.node(matching: target) else { return nil }
    let containers =
      cluster.setup.programs == nil
      ? "Containers may go on there until the machine is stopped, or muster leave is run."
      : "Its agent ends the containers there once it learns of this."
    let workloads =
      member.record.kubernetes == nil
      ? "Workloads on \(member.name) run until the machine is stopped."
      : "Its Node is deleted and its kubelet's certificate revoked once an API server is ready. "
        + containers
        + " Watches that it has open go on; before you change Secrets, end them: muster restart "
        + "--all kube-apiserver"
    return [workloads]
      + credentials(of: member.name, isControlPlane: member.isControlPlane)
      + (member.certificate(.kubelet).map {
        [
          "The kubelet's certificate of \(member.name) is valid until \($0.expires.rfc3339), and a "
            + "real API server takes it until then: remove the Node object there as well."
        ]
      } ?? [])
  }

  /// Returns notes about credentials that a former node may have copied.
  func credentials(of name: String, isControlPlane: Bool) -> [String] {
    guard isControlPlane, directory.exists(directory.kubernetes + "/ca.key") else { return [] }
    return [
      """
      \(name) held the key of the Kubernetes CA and the secrets of its bundle, and may have kept \
      copies, which still sign certificates. Renew bundle/, and replace the CA: muster kubernetes \
      rotate-ca. For a Kubernetes that muster does not run, follow its own manual.
      """
    ]
  }

  /// Notes a backup on this node, and then in the log.
  package func recordBackup(_ notice: BackupNotice, actor: String) async throws -> Appended {
    let node = try agent.controlPlane("record a backup")
    guard notice.cluster == file.cluster, let ownID = file.nodeID, let hash = Digest(notice.hash)
    else { throw Failure("it is no backup of this node's cluster", .damaged) }
    await agent.backups.update(of: notice.cluster) {
      ($0.newest, $0.incomplete, $0.caRetired) = (Timestamp.now.milliseconds, nil, nil)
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
