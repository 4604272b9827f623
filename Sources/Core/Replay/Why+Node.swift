// Explains a node: how it joined and got its role, what happened to it, and who removed it.

import Basics
import Membership
import Projections

extension Why {
  static func node(
    _ history: EventHistory, _ state: Cluster, _ past: PastAvailability, _ name: String
  ) throws -> Why {
    let member = state.node(named: name) ?? NodeID(name).flatMap { state.node($0) }
    let gone = state.departed.last { $0.matches(name) }
    guard let id = member?.id ?? gone?.node else {
      var unknown = HistoryQueryError(unknownNode: name, in: state)
      unknown.description +=
        "; or ask for \(joinedList(topics, "or")), or for a join token by its id: muster token "
        + "list"
      throw unknown
    }
    let story = try milestones(history, state, id)
    let earlier = earlier(state, member?.name ?? gone?.name ?? name, before: id)
    if let member, member.isActive {
      let troubles = past.troubles.filter { $0.trouble.node == id }.map(\.trouble.sentence)
      return try Why(history, verdict: troubles + active(state, member) + earlier, citing: story)
    }
    var verdict = ["\(name) is no member"]
    var citations: [Citation] = [(gone?.index, "\(gone?.name ?? name) went")]
    if let gone {
      verdict = [
        "\(gone.name) is no member: \(gone.how.words) at \(position(gone.index, gone.time)) "
          + "by \(gone.actor)" + (gone.reason.isEmpty ? "" : ", reason: \(gone.reason)")
      ]
      if [.left, .lostInRecovery].contains(gone.how), state.node(id) == nil,
        let closing = try history.closing(of: gone, through: state.lastIndex)
      {
        let envelope = closing.envelope
        verdict.append(
          "the record of \(gone.name) was closed at \(position(closing.index, envelope.time)) "
            + "by \(envelope.actor)")
        citations.append((closing.index, "closed the record of \(gone.name)"))
      }
    }
    return try Why(history, verdict: verdict + earlier, citing: citations + story)
  }

  /// Describes the newest earlier node with the same name; empty if there was none.
  private static func earlier(_ state: Cluster, _ name: String, before id: NodeID) -> [String] {
    let all = state.departed
    let end = all.firstIndex { $0.node == id } ?? all.endIndex
    let namesakes = all[..<end].filter { $0.name == name && $0.node != id }
    guard let last = namesakes.last else { return [] }
    let more = namesakes.count - 1
    return [
      "an earlier \(name), \(last.node), is gone: \(last.how.words) at "
        + "\(position(last.index, last.time)) by \(last.actor)"
        + (last.reason.isEmpty ? "" : ", reason: \(last.reason)")
        + (more == 0 ? "" : ", and \(more) before that")
    ]
  }

  private static func active(_ state: Cluster, _ member: Member) -> [String] {
    let duty = member.datastoreRole?.name ?? "no datastore role"
    var verdict = [
      "\(member.name) is a \(member.record.role.noun)"
        + (member.isControlPlane ? ": \(duty)" : "") + ", at \(member.record.endpoints.cluster)"
    ]
    if let since = member.suspectedSince {
      verdict.append(
        "\(member.name) is suspected since \(since.rfc3339): the leader had no contact to it")
    }
    if let outage = state.setup.failover.outages[member.id] {
      verdict.append(
        "\(member.name) is down since \(outage.since.rfc3339): its agent is silent, and no "
          + "server reaches its kubelet"
          + (outage.fence == nil ? "" : ". It is fenced: known to be off"))
    }
    if let since = member.replicaLostSince {
      verdict.append(
        "\(member.name) lacks since \(since.rfc3339) what it had acknowledged: until it has that "
          + "again it neither votes nor counts")
    }
    if let departure = state.departure, departure.node == member.id {
      let verb = departure.kind == .demote ? departure.kind.verb : "is on its way out"
      verdict.append("\(member.name) \(verb) since index \(departure.index)")
    }
    if let maintenance = member.maintenance {
      verdict.append(
        "\(member.name) may be away "
          + (maintenance.until.map { "until \($0.rfc3339)" } ?? "until it is told to be back")
          + ": it is in maintenance")
    }
    if let successor = member.voteLentTo {
      verdict.append("\(state.name(of: successor)) votes in the place of \(member.name)")
    }
    return verdict
  }

  /// Returns the events with which the node joined, got its role and changed since.
  private static func milestones(_ history: EventHistory, _ state: Cluster, _ id: NodeID) throws
    -> [Citation]
  {
    let name = state.name(of: id)
    let found = try history.milestones(of: id, atOrBefore: state.lastIndex)
    let milestones = NodeMilestone.allCases.compactMap { milestone -> Citation? in
      found[milestone].map { ($0.index, milestone.words(name, $0.envelope.event.type)) }
    }
    let certificates: [Citation] = (state.node(id)?.certificates ?? []).map {
      ($0.index, "\(name) got the certificate for \($0.subject), good until \($0.expires.rfc3339)")
    }
    return milestones + certificates
  }

  /// Formats an index with its time: `index 7 (2026-10-24T03:12:06Z)`.
  static func position(_ index: UInt64, _ time: Timestamp) -> String {
    "index \(index) (\(time.rfc3339))"
  }
}

/// What can happen to a node. The newest event of each kind is cited.
private enum NodeMilestone: CaseIterable {
  case joining, roleChange, role, maintenance, health, trouble, replica, outage, fence, comeback

  var types: Set<EventType> {
    switch self {
    case .joining: EventType.changing(.members)
    case .roleChange: [.nodePromoted, .nodeDemoted]
    case .role: EventType.changing(.datastoreRoles)
    case .maintenance: [.maintenanceEntered, .maintenanceExited]
    case .health: [.nodeSuspected, .nodeRecovered]
    case .trouble: [.troubleBegan, .troubleEnded]
    case .replica: [.replicaLost, .replicaRefetched]
    case .outage: [.nodeDown]
    case .fence: [.nodeFenced]
    case .comeback: [.nodeUp]
    }
  }

  /// Whether the event did this to the node.
  func applies(_ recorded: RecordedEvent, _ id: NodeID) -> Bool {
    switch self {
    case .joining: recorded.envelope.event.newcomer?.id == id
    case .role: recorded.assigns(id)
    default: types.contains(recorded.envelope.event.type) && recorded.concerns(id)
    }
  }

  func words(_ name: String, _ type: EventType) -> String {
    switch self {
    case .joining: "\(name) became a member"
    case .roleChange: "the last change between worker and control plane of \(name)"
    case .role: "the last change of the datastore role of \(name)"
    case .maintenance: "the last word on maintenance of \(name)"
    case .health: "what the leader last saw of \(name)"
    case .trouble: "the last trouble of \(name)"
    case .outage: "the last time that \(name) went down"
    case .fence: "the last time that \(name) was known to be off"
    case .comeback: "the last time that \(name) came back"
    case .replica:
      type == .replicaLost
        ? "\(name) came back without what it had acknowledged"
        : "\(name) had again what it had acknowledged"
    }
  }
}

extension EventHistory {
  /// Returns the newest event of each kind up to an index, in one pass backwards.
  fileprivate func milestones(
    of id: NodeID, atOrBefore index: UInt64
  ) throws -> [NodeMilestone: RecordedEvent] {
    var found: [NodeMilestone: RecordedEvent] = [:]
    let kinds = NodeMilestone.allCases
    let types = kinds.reduce(into: Set()) { $0.formUnion($1.types) }
    try readBackwards(from: index, types: types) { events in
      for recorded in events.reversed() {
        for kind in kinds where found[kind] == nil && kind.applies(recorded, id) {
          found[kind] = recorded
        }
      }
      // Nothing happened to the node before it joined.
      return found[.joining] == nil
    }
    return found
  }

  /// Returns the event that closed the record of a node that had left.
  fileprivate func closing(of gone: DepartedNode, through index: UInt64) throws -> RecordedEvent? {
    var found: RecordedEvent?
    try readBackwards(
      from: index, types: [.nodeRemoved, .nodeReplaced, .nodeJoined, .clusterImported]
    ) { events in
      for recorded in events.reversed() {
        guard recorded.index > gone.index else { return false }
        let closes =
          switch recorded.envelope.event {
          case .nodeRemoved(let removed): removed.node == gone.node
          case .nodeReplaced(let replaced):
            replaced.node == gone.node || replaced.joined.node.name == gone.name
          case .nodeJoined(let joined): joined.node.name == gone.name
          default: true
          }
        if closes { found = recorded }
      }
      return true
    }
    return found
  }
}
