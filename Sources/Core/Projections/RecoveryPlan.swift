// What `muster recover` would do and lose, or why it must not run: a function of what the nodes
// answered.

import Basics
package import Membership

/// What a node has, as it tells one that prepares a recovery.
package struct NodeInventory: Codable, Equatable, Sendable {
  /// The end of a Raft log. The greater one is the newer.
  package struct LogEnd: Codable, Comparable, Sendable {
    package var term: UInt64
    package var index: UInt64

    package init(term: UInt64, index: UInt64) {
      self.term = term
      self.index = index
    }

    package static func < (a: Self, b: Self) -> Bool { (a.term, a.index) < (b.term, b.index) }
  }

  /// An event in words.
  package struct HeldEvent: Codable, Equatable, Sendable {
    package var index: UInt64
    /// The chain hash, in hex.
    package var hash: String
    package var text: String

    package init(index: UInt64, hash: String, text: String) {
      self.index = index
      self.hash = hash
      self.text = text
    }
  }

  /// How many of its newest events a node lists.
  package static let eventLimit: UInt64 = 100

  /// The highest incarnation that it is in, or has agreed to.
  package var incarnation: UInt64
  /// Whether a leader confirmed its state just now.
  package var hasLeader = false
  /// Whether it knows that no leader can be elected, because disks were restored.
  package var isStalled = false
  /// The highest index that it knows to have existed, on any node.
  package var knownIndex: UInt64 = 0
  /// The end of its log of events; nil for a worker.
  package var log: LogEnd?
  /// Its newest events, oldest first. In a plan, only those that the recovering node lacks.
  package var events: [HeldEvent] = []
  /// The end of its datastore's log, and its revision; nil if it has no readable objects.
  package var objects: LogEnd?
  package var revision: UInt64?
  /// Nil unless its datastore has started.
  package var datastore: DatastorePart?

  package init(incarnation: UInt64) { self.incarnation = incarnation }

  /// Whether one of its groups has no leader, so that a recovery may need its events and its disk.
  package var mayServeRecovery: Bool {
    !hasLeader || datastore.map { !$0.hasLeader && !$0.isBroken } == true
  }
}

/// The outcome of a recovery on one node.
package struct RecoveryPlan: Equatable, Sendable {
  /// How a member responded.
  package enum Response: Equatable, Sendable {
    case holds(NodeInventory)
    /// It cannot be reached, or does not know the recovering node.
    case silent
    /// It runs, and rules a recovery out for this reason.
    case refuses(String)
  }

  private struct Survivor: Equatable {
    var member: Member
    var inventory: NodeInventory
  }

  /// The state after the recovering node's whole log.
  private let cluster: Cluster
  private let own: Survivor
  private let responses: [NodeID: Response]
  /// Whether the voters that answered are a majority of the configuration in force.
  private let hasMajority: Bool

  /// Returns nil unless `node` is a control-plane node in `tail`, and has answered itself.
  /// - Parameters:
  ///   - applied: the state that the node has applied.
  ///   - tail: the state after its whole log. Clients may have got an answer to the last events.
  package init?(on node: NodeID, applied: Cluster, tail: Cluster, responses: [NodeID: Response]) {
    guard let member = tail.controlPlane.first(where: { $0.id == node }),
      case .holds(let inventory)? = responses[node]
    else { return nil }
    cluster = tail
    own = Survivor(member: member, inventory: inventory)
    self.responses = responses
    hasMajority = [applied.voters, applied.outgoingVoters].allSatisfy { voters in
      voters.isEmpty || voters.count { responses[$0]?.inventory?.log != nil } > voters.count / 2
    }
  }

  private var answering: [Survivor] {
    cluster.nodes.compactMap { member in
      responses[member.id]?.inventory.map { Survivor(member: member, inventory: $0) }
    }
  }

  /// The control-plane nodes that answered as such, the recovering one included.
  private var survivors: [Survivor] {
    answering.filter { $0.member.isControlPlane && $0.inventory.log != nil }
  }

  private var datastoreQuorum: DatastoreQuorum {
    guard cluster.datastore != nil else { return .held }
    return DatastoreQuorum(cluster, parts: survivors.map { ($0.member.id, $0.inventory.datastore) })
  }

  /// The nodes without which the datastore has no majority, although the membership has one.
  private var lostToDatastore: [String]? {
    own.inventory.hasLeader ? datastoreQuorum.lostNodes : nil
  }

  /// The event that the recovering node appends.
  package var event: ClusterRecovered {
    let highest = answering.reduce(cluster.incarnation) { max($0, $1.inventory.incarnation) }
    return cluster.recovery(
      by: own.member.id, with: Set(survivors.map(\.member.id)), incarnation: highest + 1)
  }

  private func names(_ ids: [NodeID]) -> String {
    joinedList(ids.map(cluster.name).sorted(), "and")
  }

  // MARK: Refusals

  /// Why no recovery may happen; nil if it may.
  package var obstacle: String? {
    switch finding {
    case .works:
      "the cluster has a quorum and works. To take a dead node out: muster remove-node NAME"
    case .cutOff(let other):
      "the cluster works: \(other) is in contact with a leader, and \(own.member.name) is cut off. "
        + "See: muster doctor"
    case .refused(let reason): reason
    case .canElect:
      "a majority of the voters answers, so they can elect a leader. If they have none in half a "
        + "minute, see: muster doctor"
    case .newerElsewhere, .newerEventsElsewhere, .noObjects, .quorumLost: nil
    }
  }

  /// Why the recovery would lose what still exists, and what to do; nil if it would not.
  package var avoidableLoss: String? {
    if own.inventory.datastore?.isBroken == true, own.inventory.objects != nil,
      case .needs = datastoreQuorum
    {
      return "the datastore or its disk does not work on \(own.member.name), and the other nodes "
        + "would give up their copies for it. Restart its agent first"
    }
    return switch comparison {
    case .newerElsewhere(let other, let what):
      "\(other) has newer \(what). Run muster recover there, or give them up with --accept-loss"
    case .newerEventsElsewhere(let other):
      "\(own.member.name) has the newest objects, but \(other) has newer events. To give those up, "
        + "add --accept-loss"
    case .noObjects where own.inventory.datastore?.isBroken == true:
      "the datastore does not work on \(own.member.name), so its objects cannot be read. Restart "
        + "its agent first"
    case .noObjects:
      "no node that answers has the objects of Kubernetes. Restore a backup instead, or add "
        + "--accept-loss and load an export afterwards"
    default:
      lostToDatastore.map {
        "the members have a quorum, but the datastore has none without \(joinedList($0, "and")). "
          + "To give up the writes that the other nodes lack, add --accept-loss"
      }
    }
  }

  /// The state of the cluster, according to the answers.
  package enum Finding: Equatable, Sendable {
    /// The recovering node is in contact with a leader, and the datastore needs no recovery.
    case works
    /// It is not, but this other node is.
    case cutOff(String)
    /// A node rules a recovery out for this reason.
    case refused(String)
    /// A majority answers, and nothing prevents an election.
    case canElect
    /// Another node is the better one to recover on.
    case newerElsewhere(String, what: String)
    /// The recovering node has the newest objects, and this other node the newest events.
    case newerEventsElsewhere(String)
    case noObjects
    case quorumLost
  }

  /// What the answers show.
  package var finding: Finding {
    let isLed = own.inventory.hasLeader
    if isLed, lostToDatastore == nil { return .works }
    if !isLed, let led = answering.first(where: \.inventory.hasLeader) {
      return .cutOff(led.member.name)
    }
    for member in cluster.nodes {
      if case .refuses(let why)? = responses[member.id] { return .refused("\(member.name) \(why)") }
    }
    let canElect = hasMajority && !survivors.contains(where: \.inventory.isStalled)
    return canElect && !isLed ? .canElect : comparison
  }

  /// Compares what the recovering node has with what the other survivors have.
  private var comparison: Finding {
    let none = NodeInventory.LogEnd(term: 0, index: 0)
    func rank(_ node: Survivor) -> (NodeInventory.LogEnd, NodeInventory.LogEnd) {
      (node.inventory.objects ?? none, node.inventory.log ?? none)
    }
    if let best = survivors.max(by: { rank($0) < rank($1) }), rank(own) < rank(best) {
      let what = rank(own).0 < rank(best).0 ? "objects of Kubernetes" : "events"
      return .newerElsewhere(best.member.name, what: what)
    }
    if let other = survivors.first(where: { rank(own).1 < rank($0).1 }) {
      return .newerEventsElsewhere(other.member.name)
    }
    return lacksObjects ? .noObjects : .quorumLost
  }

  /// What a guide needs to know of the cluster.
  package var survey: RecoveryFacts.Survey {
    var survey = RecoveryFacts.Survey(finding)
    survey.losses = losses
    survey.datastore = datastoreQuorum
    survey.hasLeader = own.inventory.hasLeader
    survey.silent = event.lost.map(cluster.name).sorted()
    survey.turnedAway = cluster.lostNodes.map(\.name)
    survey.hasAPIServer = survivors.contains { !$0.member.record.isArbiter }
    return survey
  }

  /// Returns the sentences for a cluster in which only arbiters are left.
  package static func noAPIServer(on arbiter: String) -> String {
    "No API server is left, only arbiters. Join a server, or run: muster role "
      + "\(arbiter) control-plane"
  }

  private var lacksObjects: Bool { cluster.datastore != nil && own.inventory.objects == nil }

  // MARK: Words

  /// A control-plane node, as `muster recover` shows it.
  package struct Row: Codable, Equatable, Sendable {
    package var name: String
    package var datastoreRole: String?
    /// `recovers`, `follows` or `lost`.
    package var outcome: String
    /// Its last event and revision; nil if they are unknown.
    package var index: UInt64?
    package var revision: UInt64?
    package var hasNewestLog: Bool
    /// Its events that the recovering node lacks.
    package var lostEvents: [NodeInventory.HeldEvent]
  }

  /// All control-plane nodes, in the order of joining.
  package var rows: [Row] {
    let newest = survivors.compactMap(\.inventory.log).max()
    return cluster.controlPlane.map { member in
      let inventory = survivors.first { $0.member.id == member.id }?.inventory
      return Row(
        name: member.name, datastoreRole: member.datastoreRole?.name,
        outcome: member.id == own.member.id ? "recovers" : inventory == nil ? "lost" : "follows",
        index: inventory?.log?.index, revision: inventory?.revision,
        hasNewestLog: inventory != nil && inventory?.log == newest,
        lostEvents: inventory?.events ?? []
      )
    }
  }

  /// What is or may be lost, one sentence each.
  package var losses: [String] {
    var losses: [String] = []
    for other in survivors where other.member.id != own.member.id {
      let name = other.member.name
      let events = other.inventory.events
      if let first = events.first, events.count == Int(NodeInventory.eventLimit) {
        losses.append("events of \(name) before \(first.index), if they differ too")
      }
      losses += events.map { "event \($0.index) of \(name): \($0.text)" }
      if let theirs = other.inventory.objects, own.inventory.objects.map({ $0 < theirs }) ?? true {
        losses.append("the newer objects of Kubernetes on \(name)")
      } else if other.inventory.objects == nil, other.inventory.datastore?.isBroken == true {
        losses.append("any objects that only \(name) has, whose datastore does not work")
      }
    }
    let held = survivors.compactMap(\.inventory.log?.index).max() ?? 0
    if let witness = answering.max(by: { $0.inventory.knownIndex < $1.inventory.knownIndex }),
      witness.inventory.knownIndex > held
    {
      losses.append(
        "the events after \(held): \(witness.member.name) knows that there was an event "
          + "\(witness.inventory.knownIndex)")
    }
    if lacksObjects {
      let why = own.inventory.datastore?.isBroken == true ? "cannot read its own" : "has none"
      losses.append("all objects of Kubernetes: \(own.member.name) \(why)")
    }
    let former = lostToDatastore?.filter { !event.lost.map(cluster.name).contains($0) } ?? []
    if !former.isEmpty {
      losses.append("any objects that only the former member \(joinedList(former, "and")) had")
    }
    if !event.lost.isEmpty {
      let what = cluster.datastore == nil ? "events" : "events and objects"
      losses.append("any later \(what) that only \(names(event.lost)) had")
    }
    return losses
  }

  /// The table, what is kept and lost, and what happens to each node.
  package var text: String {
    let hasObjects = cluster.datastore != nil
    let table = TextTable(
      header: ["NAME", "DATASTORE", "LAST EVENT"] + (hasObjects ? ["REVISION"] : []),
      rows: rows.map { row in
        let index = row.index.map { "\($0)" + (row.hasNewestLog ? " (newest)" : "") }
        return [
          row.name + (row.outcome == "recovers" ? " *" : ""), row.datastoreRole ?? "-",
          index ?? "no answer",
        ] + (hasObjects ? [row.revision.map(String.init) ?? "-"] : [])
      })
    let objects = own.inventory.revision.map { ", and the objects up to revision \($0)" } ?? ""
    let lost = losses.isEmpty ? ["nothing that any node knows of"] : losses
    return table.render()
      + "\nKept: events 1 to \(cluster.lastIndex) (the last at \(cluster.lastTime.rfc3339))"
      + "\(objects).\nLost:\n" + lost.map { "  - \($0)\n" }.joined()
      + "Afterwards:\n" + consequences.map { "  - \($0)\n" }.joined()
  }

  private var consequences: [String] {
    let event = event
    let silent = cluster.nodes.filter { !$0.isControlPlane && responses[$0.id] == .silent }
    let workers = cluster.activeCount - cluster.controlPlane.count - silent.count
    var lines = ["\(own.member.name) decides alone, with the same cluster id, CA, keys and names"]
    if !event.followers.isEmpty {
      let verb = event.followers.count == 1 ? "follows and fetches" : "follow and fetch"
      lines.append("\(names(event.followers)) \(verb) everything from \(own.member.name)")
    }
    if workers > 0 {
      lines.append(workers == 1 ? "the worker follows" : "the \(workers) workers follow")
    }
    if !silent.isEmpty {
      lines.append(
        "\(names(silent.map(\.id))) did not answer: a worker follows later, unless it has joined "
          + "another cluster")
    }
    if !survey.hasAPIServer { lines.append("no API server is left, only arbiters") }
    if !event.lost.isEmpty {
      let verb = event.lost.count == 1 ? "is" : "are"
      lines.append("\(names(event.lost)) \(verb) turned away until muster rejoin is run there")
    }
    return lines + ["open join tokens are revoked"]
  }
}

extension RecoveryPlan.Response {
  fileprivate var inventory: NodeInventory? {
    if case .holds(let held) = self { held } else { nil }
  }
}
