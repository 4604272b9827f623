// The datastore as `muster datastore status` and `muster status` show it.

import AgentAPI
import DatastoreNode
import FoundationEssentials
import Hummingbird
import Membership
import Monitoring
import NIOCore
import NIOHTTP1
import NodeFiles
import Platform
import Projections
import Replication
import YAML

extension Routes {
  func datastore(_ router: AgentRouter) {
    route(router, .get, "/v1/datastore") { request, context in
      try await requireMember(request, context)
      let node = try daemon.controlPlane("tell about the datastore")
      let query = Query(request)
      let answer = try await daemon.datastoreAnswer(node, asksLeader: !query.flag("own"))
      let format = query.text("format") ?? "json"
      let pretty = format == "pretty" ? answer.text(await daemon.datastoreCondition(node)) : ""
      return AgentResponse.text(try Rendering.text(answer, pretty: pretty, format: format))
    }
    guard isLocal else { return }
    route(router, .post, "/v1/datastore/replace") { _, _ in
      let node = try daemon.controlPlane("replace the datastore's files")
      try await node.datastore.replaceDamagedFiles()
      return try AgentResponse.json(try await daemon.datastoreAnswer(node, asksLeader: false))
    }
  }
}

extension Daemon {
  /// Describes the datastore, and does not found it.
  /// - Parameter asksLeader: Whether the leader is asked how far the members lag.
  func datastoreAnswer(_ node: ControlPlane, asksLeader: Bool) async throws -> DatastoreAnswer {
    let condition = try await node.datastore.condition()
    var answer = DatastoreAnswer(state: condition.state, socket: directory.datastoreSocket)
    (answer.urls, answer.failure) = (node.datastore.urls, condition.failure)
    answer.disk = await node.datastore.diskProblem
    answer.misplacedFile = await node.datastore.misplacedFile
    answer.outvotedObjects = node.datastore.outvotedObjects
    let syncs = [await node.driver.meter.syncs, condition.report?.syncs]
    let sync = syncs.compactMap { $0?.sustained(at: MonotonicClock.now()) }.max() ?? 0
    answer.slowSyncMilliseconds = sync < 1_000_000_000 ? nil : Int64(sync / 1_000_000)
    let cluster = await node.driver.withReplica { $0.cluster }
    answer.limitBytes = cluster.policy.datastoreLimitBytes
    guard let report = condition.report else { return answer }
    answer.leadershipMilliseconds = Int64(report.leadershipAge / 1_000_000)
    (answer.revision, answer.compactedRevision) = (report.revision, report.compacted)
    (answer.keys, answer.usedBytes) = (report.keys, report.size)
    if !report.differing.isEmpty {
      answer.differsFrom = report.differing.map { cluster.name(of: NodeID($0)) }
    }
    answer.localConnections = report.localConnections
    let leader = report.leader.map { NodeID($0) }
    answer.leader = leader.map { cluster.name(of: $0) }
    answer.members = cluster.controlPlane.map { member in
      let seen = report.members?[member.id.rawValue]
      return DatastoreAnswer.Member(
        name: member.name, role: member.datastoreRole?.name, lag: seen?.lag,
        inContact: seen?.isInContact, sameObjects: seen?.hasSameObjects)
    }
    // Only the leader knows how far the members lag.
    if report.members == nil, asksLeader, let leader,
      let members = await datastoreAnswer(of: leader, node)?.members, !members.isEmpty
    {
      answer.members = members
    }
    return answer
  }

  /// Asks another control-plane node about its datastore; nil if it does not answer soon.
  func datastoreAnswer(of id: NodeID, _ node: ControlPlane) async -> DatastoreAnswer? {
    guard let peer = node.appliedState.directory.controlPlane.first(where: { $0.id == id })
    else { return nil }
    let client = client
    let bytes = await TimeLimit.run(.milliseconds(500)) {
      let answer = try? await client.call(
        .GET, "/v1/datastore?own=1", at: peer.cluster, key: peer.key, timeout: .seconds(1))
      return answer ?? []
    }
    return bytes.flatMap { try? JSON.decode(DatastoreAnswer.self, $0) }
  }

  /// Returns the datastore's condition, within about a second.
  /// - Parameter asksPeers: Whether the other control-plane nodes are asked, once the cluster has a
  ///   datastore. Those without a link are not, so machines that are off do not delay the answer.
  func datastoreCondition(_ node: ControlPlane, asksPeers: Bool = true) async -> DatastoreCondition
  {
    let peers =
      asksPeers && node.datastore.isFounded
      ? node.appliedState.linkedPeers(respondingOnly: false) : []
    async let own = TimeLimit.run(.seconds(1)) {
      try? await self.datastoreAnswer(node, asksLeader: false)
    }
    var answers = await withTaskGroup(of: (NodeID, DatastoreAnswer?).self) { group in
      for peer in peers { group.addTask { (peer, await self.datastoreAnswer(of: peer, node)) } }
      var answers: [NodeID: DatastoreAnswer] = [:]
      for await (peer, answer) in group { answers[peer] = answer }
      return answers
    }
    let ownAnswer = await own ?? nil
    let (cluster, health) = await node.driver.withReplica { ($0.cluster, $0.observedHealth) }
    answers[health.observer] = ownAnswer
    return DatastoreSurvey(cluster: cluster, health: health, answers: answers).condition
  }

  /// Returns the datastore's condition after a start or an election, or after three seconds.
  func settledDatastoreCondition(_ node: ControlPlane) async -> DatastoreCondition {
    let end = ContinuousClock.now + .seconds(3)
    while true {
      let condition = await datastoreCondition(node)
      guard condition.isPending, ContinuousClock.now < end,
        (try? await Task.sleep(for: .milliseconds(100))) != nil
      else { return condition }
    }
  }
}

extension DatastoreAnswer {
  /// Returns the text of `muster datastore status`.
  fileprivate func text(_ condition: DatastoreCondition) -> String {
    var text = "datastore: \(stateText)\n"
    for problem in condition.problems { text += "  \(problem.text)\n" }
    if let fix = condition.problems.compactMap(\.fix).first { text += "  next: \(fix)\n" }
    if let revision {
      text += "  revision: \(revision)"
      text += (compactedRevision ?? 0) > 0 ? ", compacted up to \(compactedRevision ?? 0)\n" : "\n"
    }
    if let keys { text += "  keys: \(keys)\n" }
    if let usedBytes, let limitBytes {
      text += "  size: \(Self.size(usedBytes)) of \(Self.size(limitBytes))\n"
    }
    text += "  clients on this machine: unix://\(socket)"
    text += (localConnections ?? 0) > 0 ? " (\(localConnections ?? 0) connected)\n" : "\n"
    text += "  clients over the network: "
    text += urls.isEmpty ? "none (see muster agent --datastore-api)" : urls.joined(separator: ",")
    text += "\n"
    guard !members.isEmpty else { return text }
    let table = TextTable(
      header: ["NODE", "ROLE", "LAG"],
      rows: members.map { member in
        [
          member.name == leader ? "\(member.name) (leader)" : member.name, member.role ?? "-",
          (member.lag.map(String.init) ?? "-") + (member.inContact == false ? ", no contact" : ""),
        ]
      })
    return text + "\n" + table.render(indent: 2)
  }

  private var stateText: String {
    switch state {
    case .absent: "none yet; " + (failure ?? "it begins with the first client")
    case .empty:
      "it refuses clients until objects are loaded: muster datastore import FILE, or import --empty"
    case .starting: "starting; it waits for the cluster's leader"
    case .running where disk == .lostObjects:
      "this node lost its objects, and fetches them from the others"
        + (leader == nil ? ", but none of them leads" : "")
    case .running: leader == nil ? "running, without a leader" : "running"
    case .loading: "a copy is being loaded, and clients are refused until it is complete"
    case .failed: "failed on this node: \(failure ?? "the reason is not known")"
    }
  }

  private static func size(_ bytes: Int) -> String {
    let units = [(1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")]
    guard let (unit, name) = units.first(where: { bytes >= $0.0 }) else { return "\(bytes) bytes" }
    let tenths = bytes * 10 / unit
    return tenths % 10 == 0 || tenths >= 1000
      ? "\(tenths / 10) \(name)" : "\(tenths / 10).\(tenths % 10) \(name)"
  }
}
