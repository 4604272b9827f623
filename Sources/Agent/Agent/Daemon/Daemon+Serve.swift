// Carries out HTTP requests: commands to the log and reads of the state.

import AgentAPI
import Crypto
import EventLog
import FoundationEssentials
import Hooks
import Hummingbird
import Logging
import Membership
import MicroK8s
import NIOCore
import NodeFiles
import NodeOptions
import Platform
import Projections
import Replication
import Schema

extension Daemon {
  // MARK: Commands

  /// Submits a command to the leader and waits until it is committed and applied here.
  func append(
    _ command: Command, id: CommandID, actor: String, reason: String = "", timeout: Duration
  ) async throws -> Appended {
    let node = try controlPlane("change the cluster")
    var notes: [String]?
    let outcome = await submitAfterDrain(
      Membership.Request(
        id: id, command: command, actor: actor, reason: reason, origin: file.nodeID),
      on: node, timeout: timeout
    ) { notes = [$0] }
    var appended = try Self.appended(outcome)
    appended.notes = notes
    _ = await node.appliedState.applied.wait(above: appended.last - 1, timeout: .seconds(1))
    return appended
  }

  static func appended(_ outcome: RequestOutcome) throws -> Appended {
    switch outcome {
    case .committed(let first, let last): return Appended(first: first, last: last)
    case .refused(let code, let exitCode, let message):
      throw APIError(message, code: code, exitCode)
    case .unknown(let reason):
      throw APIError(
        "timed out: \(reason); whether it happened is unknown, the same command again is safe",
        code: "timed-out", .timedOut)
    case .notLeader:
      throw APIError(
        "timed out: no leader is known; nothing was changed, try again", code: "no-leader",
        .timedOut)
    }
  }

  static func digest(_ secret: String) -> Membership.Digest {
    guard let digest = Membership.Digest(bytes: Array(SHA256.hash(data: Array(secret.utf8)))) else {
      preconditionFailure("a SHA-256 value has 32 bytes")
    }
    return digest
  }

  /// Admits a node to the cluster, with the key that its connection proved.
  func admit(_ joinRequest: JoinRequest, key: Membership.Digest) async throws -> JoinAnswer {
    let node = try controlPlane("admit nodes")
    let record = try Self.record(joinRequest, key: key)
    guard let id = CommandID(joinRequest.command) else { throw Query.missingCommandID }
    try Self.requireCompatible(joinRequest)
    let secret = Self.digest(joinRequest.token)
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
    if !isMember { try await requireAllowedRelease(record, as: record.role, to: "join", on: node) }
    let actor = token.map { "token \($0)" } ?? joinRequest.name
    // The bundle is checked first: a node joins with its whole bundle or not at all.
    let bundle = try bundle(for: record.role, action: "join")
    let command = Command.join(
      .init(node: record, secret: secret, replaces: joinRequest.replaces, bundle: bundle.digest))
    var index: UInt64 = 0
    let request = Membership.Request(id: id, command: command, actor: actor)
    let refusal = await expectedRefusal(of: request, on: node)
    if joinRequest.dryRun, let refusal { throw refusal }
    // A node that would be refused anyway gets that reason, not that its address is unreachable.
    let isNew = !isMember && joinRequest.follows == nil && refusal == nil
    let peers = isNew || joinRequest.dryRun ? await peersInContact(node) : []
    var warning = isNew ? try await reach(record, with: peers) : nil
    if warning == nil { warning = await missingKubelet(record, on: node) }
    if joinRequest.dryRun {
      var answer = try joinAnswer(node, record: record, index: index)
      answer.warning = warning
      let inContact = Set(peers.map(\.id.description) + [file.node])
      for i in answer.members.indices {
        answer.members[i].isInContact = inContact.contains(answer.members[i].node)
      }
      return answer
    }
    let outcome = await node.driver.submit(request, timeout: .seconds(10))
    index = try Self.appended(outcome).first
    _ = await node.appliedState.applied.wait(above: index - 1, timeout: .seconds(5))
    // The recorded role decides what the node receives, not the role that it asks for.
    guard let member = await node.driver.withReplica({ $0.cluster.activeNode(key: key) }) else {
      _ = try self.member(key)
      throw APIError(
        "this node has not received the join from the log yet; try again", code: "starting",
        .timedOut)
    }
    guard record.role == .worker || member.isControlPlane else { throw Routes.forbidden }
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
          + "than an "
          + "hour; set them right first", code: "clock", .refused)
    }
    guard joinRequest.eventFormat == Version.eventFormat else {
      throw APIError(
        "cannot join: \(joinRequest.name) understands events of format "
          + "\(joinRequest.eventFormat), this cluster writes \(Version.eventFormat); use the same "
          + "version of muster", code: "version", .refused)
    }
  }

  /// Refuses a copy of a member's data directory: the member still answers with the same key
  /// elsewhere.
  private func requireOriginal(_ record: NodeRecord, on node: ControlPlane) async throws {
    let member = await node.driver.withReplica { $0.cluster.activeNode(key: record.key) }
    guard let member else { return }
    let address = member.record.endpoints.cluster
    guard address != record.endpoints.cluster,
      (try? await client.probe(record.key, at: address)) != nil
    else { return }
    throw Refusal.identityTaken(record.id, by: member.name)
  }

  /// Logs a refusal with its reason, except for timeouts, which the caller retries.
  func noteRefusal(_ action: String, _ error: any Error) {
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
          "cannot join: the \(what) address is wrong: \(error)", code: "address-invalid",
          .refused)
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
  func joinAnswer(
    _ node: ControlPlane, record: NodeRecord, index: UInt64
  ) throws -> JoinAnswer {
    let directory = node.appliedState.directory
    let isControlPlane = record.role == .controlPlane
    let members =
      directory.peers(without: record.id) + [directory.member(record.key)].compactMap { $0 }
    let introductions =
      isControlPlane && index > 0
      ? try node.appliedState.introduction(of: record.id, key: record.key, index: index) : []
    let authority = try KubernetesFiles(self.directory).authorityPEM()
    var known = members.filter { $0.id != record.id && $0.role == .controlPlane }
    if let own = directory.member(context.key ?? record.key), !known.contains(own) {
      known.append(own)
    }
    var answer = JoinAnswer(
      cluster: directory.cluster.description, incarnation: directory.incarnation, index: index,
      name: settings.name, endpoints: directory.endpoints,
      members: known.sorted { $0.id < $1.id }.compactMap { member in
        member.datastore.map {
          MemberAddress(
            node: member.id.description, name: member.name, datastore: $0.description,
            cluster: member.cluster.description, key: member.key.description,
            since: member.since)
        }
      },
      introductions: introductions.map { hex($0.encoded()) },
      kubernetesCA: authority?.certificate,
      kubernetesKey: isControlPlane && index > 0 ? authority?.key : nil,
      clock: Timestamp.now.milliseconds)
    answer.recovery = node.appliedState.recovery
    return answer
  }

  // MARK: Reads

  func status(_ query: Query) async throws -> Response {
    let format = query.text("format") ?? "pretty"
    if case .worker(let worker) = mode {
      let outage = query.flag("outage") ? "&outage=1" : ""
      let text = try await worker.ask(
        "/v1/status?format=\(format)&here=\(file.node)\(outage)\(query.screen.query)")
      guard format == "pretty" else { return AgentResponse.text(text) }
      let troubles = hookProblems + intentProblems + optionProblems
      return AgentResponse.text(
        text + troubles.map { query.screen.wrapped($0.sentence) + "\n" }.joined())
    }
    let node = try controlPlane("tell the state")
    if let seconds = try query.number("wait") {
      let deadline = MonotonicClock.now() &+ min(seconds, 86400) * 1_000_000_000
      while await !node.driver.confirm(timeout: .milliseconds(500)) {
        guard MonotonicClock.now() < deadline, !node.appliedState.isClosed else {
          throw APIError(
            "timed out: \(unreadiness ?? "no leader confirmed its state in time")",
            code: "timed-out", .timedOut)
        }
      }
    }
    let view = try await clusterView(node, consistent: query.flag("consistent"), query)
    var report = view.report(realAPIServers: settings.apiserverEndpoint != nil)
    async let condition = datastoreCondition(node)
    report.problems += hookProblems + intentProblems + optionProblems
    report.problems += await remoteIntentProblems
    report.add(alerts, datastore: await condition)
    // On a terminal, the outage comes before the lines that programs read.
    let isVoter = report.nodes.rows.contains { $0.isHere && $0.datastoreRole == .voter }
    let linked = node.appliedState.linkedPeers(respondingOnly: isVoter)
    let outage = query.flag("outage") ? report.outage(linked: linked, now: .now) : nil
    if let callerID = query.text("here").flatMap({ NodeID($0) }) {
      report.nodes.markCaller(callerID)
    }
    report.backup = await backupStatus(node)?.report
    let text = try Rendering.status(report, format: format, on: query.screen)
    return AgentResponse.text((outage.map { $0 + "\n" } ?? "") + text)
  }

  private var optionProblems: [NodeProblem] {
    settings.options.warnings.map {
      NodeProblem(name: settings.name, recorded: nil, observed: $0)
    }
  }

  func nodes(_ query: Query) async throws -> Response {
    let format = query.text("format") ?? "table"
    if case .worker(let worker) = mode {
      return AgentResponse.text(
        try await worker.ask("/v1/nodes?format=\(format)\(query.screen.query)"))
    }
    let node = try controlPlane("list nodes")
    let view = try await clusterView(node, consistent: query.flag("consistent"), query)
    return AgentResponse.text(
      try Rendering.nodes(view.report(realAPIServers: false), format: format, on: query.screen))
  }

  private func clusterView(_ node: ControlPlane, consistent: Bool, _ query: Query) async throws
    -> ClusterView
  {
    let patience: Duration = consistent ? query.timeout : .milliseconds(250)
    let sight = await ClusterView.current(on: node, timeout: patience)
    guard !consistent || sight.basis == .confirmed else {
      throw APIError(
        "timed out: no leader confirmed that this is the latest state; without --consistent this "
          + "node answers with its own view", code: "timed-out", .timedOut)
    }
    guard sight.state.isFormed else {
      throw APIError(
        "this node has not received the cluster's log yet; wait a moment", code: "no-log",
        .timedOut)
    }
    return sight
  }

  /// Returns the endpoints, at once or when they change (`after`, `wait`).
  func endpoints(_ query: Query) async throws -> Response {
    let node = try controlPlane("tell endpoints")
    let after = try query.number("after") ?? 0
    let wait = min(try query.number("wait") ?? 0, 60)
    guard node.appliedState.timeWithoutLeader < .seconds(5) else {
      throw APIError(
        "this node has had no contact to a leader for 5 s; ask another", code: "no-leader",
        .timedOut)
    }
    if after > node.appliedState.endpoints.version,
      await node.driver.confirm(timeout: .seconds(2))
    {
      var answer = try node.appliedState.endpointsAnswer().answer
      if answer.index < after {
        answer.isRestored = true
        return try AgentResponse.json(answer)
      }
    }
    if wait > 0, node.appliedState.endpoints.version <= after {
      _ = await node.appliedState.endpoints.wait(above: after, timeout: .seconds(Int64(wait)))
    }
    let (answer, body) = try node.appliedState.endpointsAnswer()
    return Response(
      status: .ok,
      headers: [
        .contentType: "application/json", .eTag: "\"\(answer.incarnation)-\(answer.index)\"",
      ], body: .init(byteBuffer: body))
  }
}

extension NodeRole {
  init?(named name: String) {
    guard let role = NodeRole.allCases.first(where: { $0.name == name }) else { return nil }
    self = role
  }
}
