// The answer of `what-if` and of every preview: a `WhatIfSimulation` in words. Nothing is written.

package import Basics
package import Membership
package import Projections

/// A change to simulate.
package enum WhatIfChange: Hashable, Sendable {
  /// Removes a node as an operator would: one that is alive leaves.
  case remove(String)
  /// `remove-node` as it was typed, and the node on which it runs.
  case removeNode(String, forced: Bool, by: NodeID? = nil)
  case leave(String)
  case promote(String)
  case demote(String)
  case fail([String])
  /// The nodes are shut down, and come back.
  case reboot([String])
  /// The node enters maintenance, is switched off, and comes back.
  case maintenance(String)
  case join(count: Int, role: NodeRole)
  case loseZone(String)
  /// Changes settings of the cluster.
  case policy(PolicyChanged)
  /// Changes settings of Kubernetes.
  case settings([Setting])

  /// Parses words like `remove n2`, `fail n1,n3`, `join 2 voters`, `lose-zone a`.
  package init(_ words: [String]) throws(HistoryQueryError) {
    let names = words.dropFirst().flatMap { $0.split(separator: ",").map(String.init) }
    switch (words.first, names.count) {
    case ("remove", 1), ("remove-node", 1): self = .remove(names[0])
    case ("leave", 1): self = .leave(names[0])
    case ("promote", 1): self = .promote(names[0])
    case ("demote", 1): self = .demote(names[0])
    case ("fail", 1...): self = .fail(names)
    case ("reboot", 1...): self = .reboot(names)
    case ("maintenance", 1): self = .maintenance(names[0])
    case ("lose-zone", 1): self = .loseZone(names[0])
    case ("unset", 1...): self = try Self.changing(names.map { Setting($0, nil) })
    case ("set", 1...):
      let changes = words.dropFirst().compactMap { Setting(typed: $0) }
      guard changes.count == words.count - 1 else { throw Self.usageError }
      self = try Self.changing(changes)
    case ("policy", 2):
      guard let change = PolicyChanged(names[0], names[1]) else { throw Self.usageError }
      self = .policy(change)
    case ("join", 1), ("join", 2):
      let count = names.count == 2 ? Int(names[0]) : 1
      let word = names[names.count - 1]
      let isWorker = ["worker", "workers"].contains(word)
      let servers = ["server", "servers", "voter", "voters", "control-plane", "node", "nodes"]
      guard let count, count >= 1, isWorker || servers.contains(word) else { throw Self.usageError }
      guard count <= 100 else { throw HistoryQueryError("what-if join takes at most 100 nodes") }
      self = .join(count: count, role: isWorker ? .worker : .controlPlane)
    default: throw Self.usageError
    }
  }

  private static func changing(_ changes: [Setting]) throws(HistoryQueryError) -> Self {
    if changes.count == 1, let row = PolicyRow(named: changes[0].key) {
      let value = changes[0].value ?? row.value(Policy())
      guard let change = PolicyChanged(changes[0].key, value) else {
        throw row.problem(with: value).map { HistoryQueryError($0) } ?? usageError
      }
      return .policy(change)
    }
    // The content of a file makes no difference here.
    let file = SettingKey.value(ofFile: Digest(words: [0, 0, 0, 0]))
    return .settings(
      changes.map { change in
        let hasFile = change.value != nil && SettingKey.namesFile(change.key)
        return hasFile ? Setting(change.key, file) : change
      })
  }

  private static var usageError: HistoryQueryError {
    HistoryQueryError(
      "the change must be one of: remove NODE, leave NODE, promote NODE, demote NODE, "
        + "fail NODE,NODE, reboot NODE, maintenance NODE, join 2 voters, join 3 workers, "
        + "lose-zone DOMAIN, policy voters 1, set KEY=VALUE, unset KEY")
  }
}

/// The predicted result of a change.
package struct WhatIf: Sendable {
  /// The cluster at one moment of the simulation.
  package struct ClusterSummary: Sendable {
    package var isHighlyAvailable: Bool
    package var canLose: Int
    package var quorumHeld: Bool
    package var takesWrites: Bool
    package var servesAPI: Bool
    package var sentence: String
    package var voters: [String]
    package var standbys: [String]
    package var endpoints: [String]
  }
  package var changeText: String
  /// The source of the information: `as seen from n1`, `as recorded at index 7`.
  package var basis: String
  package var before: ClusterSummary
  /// While the nodes that reboot are away.
  package var meanwhile: ClusterSummary?
  package var after: ClusterSummary
  /// The events and other steps that would follow, in order.
  package var steps: [String]
  /// The refusals that a command would get.
  package var refusals: [Refusal]
  package var leaderMoves: String?
  /// The names of the nodes that the change takes away for good.
  package private(set) var lostNodes: [String] = []

  /// The node that goes, if it may have the only copy of some objects.
  package private(set) var lastCopy: LastCopyRisk?

  /// Whether the change stops one of the two Raft groups, or is refused because it would.
  package var losesQuorum: Bool {
    [meanwhile, after].contains { $0.map(before.losesQuorum) ?? false }
      || refusals.contains { $0.preventsLoss }
  }
  /// Whether the change takes the last ready API server away, for a while or for good.
  private var losesAPI: Bool { before.servesAPI && !(meanwhile ?? after).servesAPI }
  /// Whether the change costs high availability, the quorum or the last API server. Losing the
  /// third voter counts too: with three in contact, the cluster is highly available again.
  package var costsAvailability: Bool {
    before.isHighlyAvailable && !after.isHighlyAvailable
      || !removesLostNode && before.voters.count >= 3 && after.voters.count < 3
      || before.losesQuorum(to: after) || losesAPI
      || !before.endpoints.isEmpty && after.endpoints.isEmpty
  }
  /// Whether the change removes a node that is lost: without force, one that is alive is not
  /// removed.
  private var removesLostNode = false
  /// The command's exit code; 3 also if the quorum was lost before.
  package var exitCode: ExitStatus {
    losesQuorum || losesAPI || !after.quorumHeld ? .dangerous : refusals.last?.exitCode ?? .success
  }

  /// - Parameters:
  ///   - observation: what the leader observes; nil to go by the log alone.
  ///   - basis: the source of this information.
  package init(
    _ change: WhatIfChange, on cluster: Cluster, observation: Observation? = nil, basis: String
  ) throws(HistoryQueryError) {
    var simulation = WhatIfSimulation(cluster, observation)
    before = simulation.summary
    self.basis = basis
    changeText = change.words
    if case .removeNode(_, forced: false, _) = change { removesLostNode = true }
    try Self.simulate(change, on: cluster, &simulation, &meanwhile)
    simulation.settle()
    after = simulation.summary
    steps = simulation.steps.map { step in
      switch step {
      case .note(let text): text
      case .event(let recorded, let before, let after):
        "\(recorded.envelope.event.type.name): \(recorded.effect(from: before, to: after))"
      }
    }
    refusals = simulation.refusals
    leaderMoves = simulation.leaderMoves
    switch change {
    case .remove(let name), .removeNode(let name, _, _), .leave(let name): lostNodes = [name]
    case .fail(let names): lostNodes = names
    case .loseZone(let zone):
      lostNodes = cluster.nodes.filter { $0.record.failureDomain == zone }.map(\.name)
    default: break
    }
    lostNodes = lostNodes.compactMap { cluster.node(matching: $0)?.name }
    var going = lostNodes
    if case .demote(let name) = change { going = [name] }
    if let observation, going.count == 1, let member = cluster.node(matching: going[0]) {
      lastCopy = LastCopyRisk(of: member.id, in: cluster, observation)
    }
  }

  /// Returns the warning that the data of these claims goes with a node.
  package static func warning(of claims: String, on node: String) -> String {
    "WARNING: the data of \(claims) is only on \(node); pods that use it cannot run elsewhere"
  }

  private static func simulate(
    _ change: WhatIfChange, on cluster: Cluster, _ simulation: inout WhatIfSimulation,
    _ meanwhile: inout ClusterSummary?
  ) throws(HistoryQueryError) {
    switch change {
    case .remove(let name): simulation.remove(try nodeNamed(name, in: cluster))
    case .removeNode(let name, let forced, let by):
      simulation.remove(try nodeNamed(name, in: cluster), forced: forced, by: by)
    case .leave(let name): simulation.depart(try nodeNamed(name, in: cluster).id)
    case .promote(let name): simulation.promote(try nodeNamed(name, in: cluster))
    case .demote(let name): simulation.demote(try nodeNamed(name, in: cluster))
    case .fail(let names):
      simulation.lose(try nodesNamed(names, in: cluster))
    case .reboot(let names):
      let members = try nodesNamed(names, in: cluster)
      simulation.stop(members)
      simulation.settle()
      meanwhile = simulation.summary
      simulation.restore(members)
    case .maintenance(let name):
      let member = try nodeNamed(name, in: cluster)
      simulation.setMaintenance(of: member, on: true)
      simulation.lose([member])
      simulation.settle()
      meanwhile = simulation.summary
      simulation.restore([member])
      if simulation.cluster.node(member.id)?.maintenance != nil {
        simulation.setMaintenance(of: member, on: false)
      }
    case .loseZone(let zone):
      let members = cluster.nodes.filter { $0.isActive && $0.record.failureDomain == zone }
      guard !members.isEmpty else {
        let zones = Set(cluster.nodes.map(\.record.failureDomain)).sorted()
        throw HistoryQueryError(
          "no node is in the failure domain \(quoted(zone)); there are: "
            + zones.joined(separator: " "))
      }
      simulation.lose(members)
    case .join(let count, let role): simulation.join(count, role)
    case .policy(let change): simulation.change(change)
    case .settings(let changes):
      simulation.rollOut(RolloutPlan(changing: changes.map(cluster.setup.resolved)))
    }
  }

  package var text: String {
    func line(_ summary: ClusterSummary) -> String {
      "\(summary.isHighlyAvailable ? "yes" : "no") · \(summary.sentence)"
        + (summary.quorumHeld && !summary.takesWrites ? " · the datastore takes no writes" : "")
    }
    var text = "what if \(changeText)? (\(basis); nothing is changed)\n"
    text += "  high-availability now:   \(line(before))\n"
    if let meanwhile { text += "  high-availability during: \(line(meanwhile))\n" }
    text += "  high-availability after: \(line(after))\n"
    for refusal in refusals { text += "  REFUSED: \(refusal.message)\n" }
    if let leaderMoves { text += "  \(leaderMoves)\n" }
    for step in steps { text += "  - \(step)\n" }
    if before.endpoints != after.endpoints {
      text += "  provider.yaml: \(listOrNone(before.endpoints)) → \(listOrNone(after.endpoints))\n"
    } else {
      text += "  provider.yaml: unchanged\n"
    }
    if !before.quorumHeld {
      text += "  The quorum is lost already"
      text += after.quorumHeld ? ".\n" : ": nothing can be decided until enough voters are back.\n"
    } else if losesQuorum {
      let isBack = !before.losesQuorum(to: after) && meanwhile.map(before.losesQuorum) == true
      text += "  This would cost the quorum\(isBack ? " while it lasts" : " or the last copy").\n"
    } else if losesAPI {
      text += "  This would stop Kubernetes: no other API server is ready.\n"
    }
    if let lastCopy { text += "  \(lastCopy.warning)\n" }
    return text
  }

  package var document: JSONValue {
    func object(_ summary: ClusterSummary) -> JSONValue {
      .object([
        ("highAvailability", .bool(summary.isHighlyAvailable)),
        ("canLose", .number(summary.canLose)),
        ("quorumHeld", .bool(summary.quorumHeld)), ("summary", .string(summary.sentence)),
        ("voters", .strings(summary.voters)), ("standbys", .strings(summary.standbys)),
        ("endpoints", .strings(summary.endpoints)),
      ])
    }
    let refusals = JSONValue.objects(refusals) {
      [("code", .string($0.code)), ("message", .string($0.message))]
    }
    return .answer([
      ("supposed", .string(changeText)), ("basis", .string(basis)), ("before", object(before)),
      ("meanwhile", meanwhile.map(object) ?? .null), ("after", object(after)),
      ("steps", .strings(steps)), ("leader", .string(leaderMoves)), ("refusals", refusals),
      ("losesQuorum", .bool(losesQuorum)),
    ])
  }
}

extension WhatIf.ClusterSummary {
  fileprivate func losesQuorum(to later: Self) -> Bool {
    quorumHeld && !later.quorumHeld || takesWrites && !later.takesWrites
  }
}

extension WhatIfSimulation {
  /// The current situation.
  fileprivate var summary: WhatIf.ClusterSummary {
    let health = ObservedHealth(observer: cluster.leader ?? NodeID(1), observation: observation)
    let available = HighAvailability(cluster, observedHealth: health)
    return WhatIf.ClusterSummary(
      isHighlyAvailable: available.isHighlyAvailable, canLose: available.canLose,
      quorumHeld: available.quorumHeld, takesWrites: available.verdict.acknowledgesWrites,
      servesAPI: available.verdict.servesAPI,
      sentence: available.sentence, voters: cluster.nodes(.voter).map(\.name),
      standbys: cluster.nodes(.standby).map(\.name),
      endpoints: EndpointList(cluster).apiservers.map(\.description))
  }
}

extension WhatIfChange {
  var words: String {
    switch self {
    case .remove(let name), .removeNode(let name, false, _): "\(name) is removed"
    case .removeNode(let name, true, _): "\(name) is removed by force"
    case .leave(let name): "\(name) leaves"
    case .promote(let name): "\(name) becomes a server"
    case .demote(let name): "\(name) becomes a worker"
    case .fail(let names):
      "\(Basics.joinedList(names, "and")) \(names.count == 1 ? "fails" : "fail")"
    case .reboot(let names):
      "\(Basics.joinedList(names, "and")) \(names.count == 1 ? "is" : "are") away and "
        + (names.count == 1 ? "comes back" : "come back")
    case .maintenance(let name): "\(name) is away for maintenance and comes back"
    case .join(let count, let role): "\(counted(count, role.noun)) join"
    case .loseZone(let zone): "the failure domain \(zone) is lost"
    case .policy(let change): "the policy says \(change.words)"
    case .settings(let changes): "\(RolloutPlan(changing: changes).title) is rolled out"
    }
  }
}

extension PolicyChanged {
  fileprivate var words: String {
    [
      voters.map { "voters \($0)" }, standbys.map { "standbys \($0)" },
      suspectAfter.map { "suspect-after \($0) ms" }, recoverAfter.map { "recover-after \($0) ms" },
      spread.map { "spread \($0 ? "on" : "off")" },
      datastoreLimit.map { "datastore-limit \(SizeText.of(mebibytes: $0))" },
    ].compactMap { $0 }.joined(separator: ", ")
  }
}

extension Refusal {
  /// Whether the refused command would cost the quorum or the last copy of the log.
  fileprivate var preventsLoss: Bool {
    switch self {
    case .quorumLoss, .lastControlPlane, .noSuccessor, .lastCopy: true
    default: false
    }
  }
}

private func nodesNamed(_ names: [String], in state: Cluster) throws(HistoryQueryError) -> [Member]
{
  try names.map { name throws(HistoryQueryError) in try nodeNamed(name, in: state) }
}

private func nodeNamed(_ name: String, in state: Cluster) throws(HistoryQueryError) -> Member {
  if let member = state.node(matching: name) { return member }
  throw HistoryQueryError(
    "the cluster has no node \(quoted(name)); there are: "
      + abbreviatedList(state.nodes.map(\.name), near: name), .refused)
}
