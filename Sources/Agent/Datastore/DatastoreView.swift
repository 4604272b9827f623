// The datastore as `muster datastore status` and `muster status` show it.

import DatastoreNode
import FoundationEssentials
import Hummingbird
import LocalNode
import Membership
import NIOCore
import NIOHTTP1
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
      return AgentResponse.text(
        try Rendering.text(answer, pretty: answer.pretty, format: query.text("format") ?? "json"))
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
    guard let report = condition.report else { return answer }
    (answer.revision, answer.compactedRevision) = (report.revision, report.compacted)
    (answer.keys, answer.usedBytes, answer.limitBytes) = (
      report.keys, report.size, report.sizeLimit
    )
    let cluster = await node.driver.withReplica { $0.cluster }
    answer.localConnections = report.localConnections
    let leader = report.leader.map { NodeID($0) }
    answer.leader = leader.map { cluster.name(of: $0) }
    answer.members = cluster.controlPlane.map { member in
      let seen = report.members?[member.id.rawValue]
      return DatastoreAnswer.Member(
        name: member.name, role: member.datastoreRole?.name, lag: seen?.lag,
        inContact: seen?.isInContact)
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

  /// What an operator has to know about the datastore; nothing if all is well or there is none.
  func datastoreAlerts(_ node: ControlPlane) async -> [Alert] {
    guard node.datastore.isFounded,
      let answer = try? await datastoreAnswer(node, asksLeader: true)
    else { return [] }
    let members = await node.driver.withReplica { $0.cluster.controlPlane }
    let suspects = Set(members.filter(\.isSuspected).map(\.name))
    return answer.problems(on: settings.name, suspects: suspects).map { text, fix in
      Alert(kind: Alert.datastore, text: text, fix: fix)
    }
  }
}

extension DatastoreAnswer {
  /// A member that lacks more entries is reported.
  private static let lagLimit: UInt64 = 1_000

  /// Returns what is wrong, each with what to do.
  /// - Parameter suspects: Nodes that the cluster has lost contact with, as `status` says anyway.
  func problems(on name: String, suspects: Set<String>) -> [(text: String, fix: String)] {
    var problems: [(String, String)] = []
    if state == .failed, disk != .damaged {
      problems.append(
        (
          "the datastore ended on \(name): \(failure ?? "the reason is not known")",
          "remove the cause, then restart the agent of \(name)"
        ))
    }
    if state == .empty {
      problems.append(
        (
          "the datastore refuses clients, because they may know objects that this cluster lacks",
          "load a backup: muster datastore import FILE; or begin without objects: muster datastore "
            + "import --empty"
        ))
    }
    if state == .loading {
      problems.append(
        (
          "the datastore refuses clients, because a copy was begun and is not complete",
          "run the same muster datastore import or copy again"
        ))
    }
    if let used = usedBytes, let limit = limitBytes, used > limit / 5 * 4 {
      problems.append(
        (
          "the datastore is \(used / max(1, limit / 100)) % full, and takes no writes at 100 %",
          "delete objects that are not needed; muster datastore status shows the size"
        ))
    }
    for member in members where !suspects.contains(member.name) {
      let isAbsent = member.inContact == false
      guard let lag = member.lag, lag > Self.lagLimit || isAbsent else { continue }
      problems.append(
        (
          isAbsent
            ? "\(member.name) takes no part in the datastore, which lost contact with it"
            : "\(member.name) is \(lag) entries behind in the datastore",
          "look at the datastore on \(member.name): muster datastore status"
        ))
    }
    problems += diskProblems(on: name)
    return problems
  }

  private func diskProblems(on name: String) -> [(String, String)] {
    switch disk {
    case nil: []
    case .full:
      [
        (
          "the disk of \(name) is full, and the datastore takes no writes there",
          "make room: the datastore then goes on by itself"
        )
      ]
    case .damaged:
      [
        (
          "the datastore does not start on \(name), and no other node has the objects: "
            + (failure ?? "its files are damaged"), Self.adviceOnDamage
        )
      ]
    case .lostObjects where leader == nil:
      [
        (
          "\(name) lost its objects, and no node that has them leads the datastore",
          "start the control-plane nodes that are down; if all have lost their objects, see the "
            + "manual's page Recovery"
        )
      ]
    case .lostObjects:
      [
        (
          "\(name) lost its objects, and has no vote until it has fetched them from the others",
          "wait: muster datastore status shows how many entries it lacks"
        )
      ]
    }
  }

  private static let adviceOnDamage =
    "save what can be read: muster datastore export FILE; then load that file, or a backup: muster "
    + "datastore import --force FILE"

  var pretty: String {
    var text = "datastore: \(stateText)\n"
    if disk == .damaged { text += "  next: \(Self.adviceOnDamage)\n" }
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
