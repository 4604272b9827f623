package import AgentAPI
import Hooks
import Logging
package import Membership
import MicroK8s
import NodeFiles
import NodeKit
import NodeOptions
package import NodeRuntime
import Platform
import Projections
import Replication
import Schema

/// Admits other nodes, and tells them what they are in this cluster.
package struct Admission: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Admits a node to the cluster, with the key that its connection proved.
  package func admit(_ joinRequest: JoinRequest, key: Membership.Digest) async throws -> JoinAnswer
  {
    let node = try agent.controlPlane("admit nodes")
    let record = try Self.record(joinRequest, key: key)
    guard let id = CommandID(joinRequest.command) else { throw Failure.missingCommandID }
    try Self.requireCompatible(joinRequest)
    let secret = Digest(secret: joinRequest.token)
    let (token, isMember) = await node.driver.withReplica { replica in
      (replica.cluster.token(secret: secret)?.token.id, replica.cluster.activeNode(key: key) != nil)
    }
    // Without a valid token or membership, the answer reveals nothing about this node.
    guard token != nil || isMember else { throw Refusal.tokenUnknown }
    if isMember { try await requireOriginal(record, on: node) }
    if record.role == .controlPlane {
      try await requireReadableLog(
        joinRequest.newestEventFormat, by: record.name, to: "join", on: node)
    }
    let setup = await node.cluster().setup
    let offer = joinRequest.takesPrograms == true && !isMember ? setup.programs : nil
    if !isMember, offer == nil {
      try await requireAllowedRelease(record, as: record.role, to: "join", on: node)
    }
    if !isMember, joinRequest.follows == nil { try await requireApart(joinRequest, on: node) }
    let actor = token.map { "token \($0)" } ?? joinRequest.name
    // The bundle is checked first: a node joins with its whole bundle or not at all.
    let bundle = try bundle(for: record.role, action: "join")
    let command = Command.join(
      .init(node: record, secret: secret, replaces: joinRequest.replaces, bundle: bundle.digest))
    let request = Membership.Request(id: id, command: command, actor: actor)
    let refusal = await Submitting(agent).expectedRefusal(of: request, on: node)
    if joinRequest.dryRun || offer != nil, let refusal { throw refusal }
    guard offer == nil || joinRequest.dryRun else {
      throw APIError(
        "cannot join: the cluster's programs were not fetched; repeat the command",
        code: .programs, .unreachable)
    }
    // A node that would be refused anyway gets that reason, not that its address is unreachable.
    let isNew = !isMember && joinRequest.follows == nil && refusal == nil
    let peers = isNew || joinRequest.dryRun ? await Reachability(agent).peersInContact(node) : []
    var warning = isNew ? try await Reachability(agent).reach(record, with: peers) : nil
    if warning == nil, offer == nil { warning = await missingKubelet(record, on: node) }
    if joinRequest.dryRun {
      var answer = try joinAnswer(node, record: record, index: 0)
      (answer.warning, answer.programs) = (warning, offer?.description)
      answer.hasNetwork = setup.has(.network) ? true : nil
      let inContact = Set(peers.map(\.id.description) + [file.node])
      for i in answer.members.indices {
        answer.members[i].isInContact = inContact.contains(answer.members[i].node)
      }
      return answer
    }
    let outcome = await node.driver.submit(request, timeout: .seconds(10))
    let index = try Submitting.appended(outcome).first
    await node.appliedState.applied.wait(above: index - 1, timeout: .seconds(5))
    // The recorded role decides what the node receives, not the role that it asks for.
    guard let member = await node.driver.withReplica({ $0.cluster.activeNode(key: key) }) else {
      _ = try agent.member(key)
      throw APIError(
        "this node has not received the join from the log yet; try again", code: .starting,
        .timedOut)
    }
    guard record.role == .worker || member.isControlPlane else { throw APIError.forbidden }
    var answer = try joinAnswer(node, record: record, index: index)
    if !bundle.isEmpty { answer.bundle = bundle.encoded }
    answer.warning = warning
    return answer
  }

  /// Refuses a node whose clock or event schema does not fit this node's.
  private static func requireCompatible(_ joinRequest: JoinRequest) throws {
    let (offset, isAbsurd) = joinRequest.clock.subtractingReportingOverflow(
      Timestamp.now.milliseconds)
    guard !isAbsurd, offset.magnitude <= 3_600_000 else {
      throw APIError(
        "cannot join: the clocks of the two machines differ by \(offset.magnitude / 1000) s, more "
          + "than an hour; set them right first", code: .clock, .refused)
    }
    guard joinRequest.eventFormat == Version.eventFormat else {
      throw APIError(
        "cannot join: \(joinRequest.name) understands events of format "
          + "\(joinRequest.eventFormat), this cluster writes \(Version.eventFormat); use the same "
          + "version of muster", code: .version, .refused)
    }
  }

  /// Refuses a machine whose neighbours would vanish behind pods or services.
  private func requireApart(_ joinRequest: JoinRequest, on node: ControlPlane) async throws {
    let networks = (joinRequest.networks ?? []).compactMap { AddressRange($0) }
    guard let why = await node.cluster().setup.ranges?.overlap(with: networks) else { return }
    throw APIError(
      "cannot join: \(why). Move the machine to another network, or begin a cluster with another "
        + "--pod-range and --service-range", code: .range, .refused)
  }

  /// Refuses a copy of a member's data directory: the member still answers with the same key
  /// elsewhere.
  private func requireOriginal(_ record: NodeRecord, on node: ControlPlane) async throws {
    let member = await node.driver.withReplica { $0.cluster.activeNode(key: record.key) }
    guard let member else { return }
    let address = member.record.endpoints.cluster
    // A member that has moved does not answer at its old address, so silence is no refusal.
    guard address != record.endpoints.cluster, await client.isRunning(record.key, at: address)
    else { return }
    throw Refusal.identityTaken(record.id, by: member.name)
  }

  /// Logs a refusal with its reason, except for timeouts, which the caller retries.
  package func noteRefusal(_ action: String, _ error: any Error) {
    let refusal = error as? MicroK8sRefusal
    let described = APIError(describing: error)
    guard refusal != nil || described.exitCode != .timedOut else { return }
    logger.warning("refused to \(action): \(refusal?.text ?? described.error)")
  }

  private static func record(_ joinRequest: JoinRequest, key: Membership.Digest) throws
    -> NodeRecord
  {
    func address(_ text: String, _ what: String) throws -> Address {
      do throws(Address.Invalid) {
        return try Address(parsing: text)
      } catch {
        throw APIError(
          "cannot join: the \(what) address is wrong: \(error)", code: .addressInvalid, .refused)
      }
    }
    guard let id = NodeID(joinRequest.node), let role = NodeRole(named: joinRequest.role) else {
      throw Failure("cannot join: the request names no node or no known role", .usage)
    }
    return NodeRecord(
      id: id, name: joinRequest.name, role: role,
      endpoints: Endpoints(
        cluster: try address(joinRequest.clusterAddress, "cluster"),
        datastore: try joinRequest.datastoreAddress.map { try address($0, "datastore") },
        apiserver: try joinRequest.apiserverAddress.map { try address($0, "API server") },
        extra: try joinRequest.extraAddresses.map { try address($0, "further") }),
      key: key, failureDomain: joinRequest.failureDomain, version: joinRequest.version)
  }

  /// Creates the answer from which a new member starts. Only a control-plane node gets the
  /// Kubernetes CA's key.
  func joinAnswer(_ node: ControlPlane, record: NodeRecord, index: UInt64) throws -> JoinAnswer {
    let directory = node.appliedState.directory
    let isControlPlane = record.role == .controlPlane
    let members =
      directory.peers(without: record.id) + [directory.member(record.key)].compactMap { $0 }
    let introductions =
      isControlPlane && index > 0
      ? try node.appliedState.introduction(of: record.id, key: record.key, index: index) : []
    let authority = try KubernetesFiles(self.directory).authorityPEM()
    var known = members.filter { $0.id != record.id && $0.role == .controlPlane }
    if let own = directory.member(agent.context.key ?? record.key), !known.contains(own) {
      known.append(own)
    }
    var answer = JoinAnswer(
      cluster: directory.cluster.description, incarnation: directory.incarnation, index: index,
      name: settings.name, endpoints: directory.endpoints,
      members: known.sorted { $0.id < $1.id }.compactMap(MemberAddress.init),
      introductions: introductions.map { hex($0.encoded()) },
      kubernetesCA: authority?.certificate,
      kubernetesKey: isControlPlane && index > 0 ? authority?.key : nil,
      clock: Timestamp.now.milliseconds)
    answer.recovery = node.appliedState.recovery
    return answer
  }

  /// Returns what a promoted node starts with, including the Kubernetes CA and its key. The log
  /// must have the caller as a control-plane node.
  package func membership(of key: Digest) async throws -> JoinAnswer {
    let node = try agent.controlPlane("look up members")
    _ = try agent.member(key)
    let found = await node.driver.withReplica { $0.cluster.activeNode(key: key) }
    guard let found, found.isControlPlane else {
      throw APIError(
        "this node's log does not have that node as a control-plane node", code: .worker,
        .timedOut)
    }
    var answer = try joinAnswer(node, record: found.record, index: found.roleIndex)
    let bundle = try bundle(for: .controlPlane, action: "take up the role")
    if !bundle.isEmpty { answer.bundle = bundle.encoded }
    return answer
  }

  /// Returns the membership of a key. A worker, which has no log, asks the control plane.
  package func membershipStatus(of key: Digest) async throws -> SelfAnswer {
    if case .worker(let worker) = mode {
      return try await worker.ask(API.standing.with(.ofKey, key))
    }
    let directory = try agent.controlPlane("look up members").appliedState.directory
    let cluster = directory.cluster.description
    if let departed = directory.departed(key) {
      return SelfAnswer(
        standing: "departed", cluster: cluster, departure: NodeFile.DepartureRecord(departed))
    }
    let entry = directory.member(key) == nil ? nil : directory.entry(key)
    return SelfAnswer(
      standing: entry == nil ? "unknown" : "member", cluster: cluster,
      workerSince: entry?.role == .worker ? entry?.since : nil,
      endpoints: entry == nil ? nil : directory.endpoints,
      alerts: entry.map { entry in agent.board.alerts.filter { $0.node == entry.id.description } })
  }

  /// Returns the files that this node gives to joining nodes of a role.
  /// - Parameter action: the rest of the message "cannot ...".
  /// - Throws: `APIError` for the joining machine, with the file, the reason and the remedy.
  func bundle(for role: NodeRole, action: String) throws -> JoinBundle {
    do {
      return try JoinBundle(for: role, directory)
    } catch let error as APIError {
      throw APIError(
        "cannot \(action): on \(settings.name), \(error.error). Nothing was changed and no token "
          + "was spent. Correct this on \(settings.name) (see muster doctor --check HOOK-03 there) "
          + "and repeat the command", code: error.code, error.exitCode)
    }
  }

  /// Refuses a control-plane node that cannot read all events of the log.
  /// - Parameters:
  ///   - format: the newest event schema that it reads, as in `JoinRequest`.
  ///   - action: what is refused, for the message.
  func requireReadableLog(
    _ format: Int?, by name: String, to action: String, on node: ControlPlane
  ) async throws {
    let needed = await node.driver.withReplica { $0.cluster.eventFormat }
    guard (format ?? 1) < needed else { return }
    throw APIError(
      "cannot \(action): \(name) runs a version of muster before "
        + "\(EventType.releases[needed - 1]), which cannot read this cluster's log. Install a "
        + "newer one there and try again", code: .version, .refused)
  }

  /// Returns a warning for a new member that will be no Node of the Kubernetes that muster runs.
  func missingKubelet(_ record: NodeRecord, on node: ControlPlane) async -> String? {
    guard record.kubernetes == nil, !record.isArbiter,
      await node.driver.withReplica({ $0.cluster.runsKubernetes })
    else { return nil }
    return
      "\(record.name) runs no Kubernetes yet, unlike its cluster; see: muster kubernetes status"
  }

  /// Refuses a node whose Kubernetes does not fit that of the others.
  func requireAllowedRelease(
    _ record: NodeRecord, as role: NodeRole, to action: String, on node: ControlPlane
  ) async throws {
    guard let release = record.kubernetes else { return }
    let cluster = await node.cluster()
    // Its API server would have other objects or keys than those in the same list.
    if settings.kubernetes == nil, !cluster.runsKubernetes,
      let other = cluster.controlPlane.first(where: \.record.hasKubernetes)
    {
      throw APIError(
        "cannot \(action): \(other.name) has a Kubernetes that muster does not run. Start the "
          + "agent of \(record.name) without --kubernetes", code: .otherKubernetes, .refused)
    }
    guard let violation = cluster.skewViolation(of: release, on: record.id, as: role) else {
      return
    }
    throw APIError(
      "cannot \(action): \(record.name) has Kubernetes \(release), but \(violation). Give it a "
        + "release that fits: muster kubernetes upgrade --from FOLDER", code: .version, .refused
    )
  }
}

extension NodeRole {
  init?(named name: String) {
    guard let role = NodeRole.allCases.first(where: { $0.name == name }) else { return nil }
    self = role
  }
}
