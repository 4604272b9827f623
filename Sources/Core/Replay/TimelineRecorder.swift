// The data of the timeline page: a record for each event, with what it changed on the page. A file
// holds all its records at once, a running agent streams them, and the page handles both alike.

package import Basics
package import Membership
package import Projections

/// Creates the records of consecutive events.
///
/// The first record of a recorder contains everything, each later one only what changed. So a page
/// can start again after any index, and a record's size depends on the change, not on the number of
/// nodes.
package struct TimelineRecorder: Sendable {
  private var lastAvailability = ""
  private var lastServers = ""
  private var hasRecorded = false

  package init() {}

  /// Returns the record of one event, given the states around it.
  ///
  /// Keys: `i` index, `t` milliseconds since 1970, `a` actor, `y` type, `e` effect, `r` reason; `m`
  /// a node and the mark on its lane. If they changed: `n` nodes (id, name, code, address), `h`
  /// (how many voters may fail or -1 if that is unknown, whether there is a quorum, a text), `p`
  /// the API servers for workers. `s` has the changes of the first two parts of `h` since the
  /// previous event, each after its time. `g` is the gap that the event ends: its beginning, and
  /// whether it is an outage.
  /// - Parameter later: the evidence about both states.
  package mutating func record(
    _ recorded: RecordedEvent, before: Cluster, after: Cluster, later: LaterEvidence
  ) -> JSONValue {
    let envelope = recorded.envelope
    let line = EventLine(recorded, hash: "", before: before, after: after)
    var fields: [(String, JSONValue)] = [
      ("i", .number(recorded.index)), ("t", .number(envelope.time.milliseconds)),
      ("a", .string(line.actor)),
      ("y", .string(envelope.event.type.name)), ("e", .string(line.effect ?? "")),
    ]
    if !envelope.reason.isEmpty { fields.append(("r", .string(envelope.reason))) }
    if let mark = envelope.event.mark {
      fields.append(("m", .strings([mark.node.description, mark.kind])))
    }
    if before.leader != nil, let gap = later.gap(endedBy: recorded.index) {
      fields.append(("g", .array([.number(gap.from.milliseconds), .bool(gap.isOutage)])))
    }
    let steps: [JSONValue] = later.changes(after: before, before: envelope.time).map { time in
      .array([.number(time.milliseconds)] + Self.band(PastAvailability(before, at: time, later)))
    }
    if !steps.isEmpty { fields.append(("s", .array(steps))) }
    let nodes = changes(envelope.event, before, after)
    if !nodes.isEmpty { fields.append(("n", .array(nodes))) }
    let past = PastAvailability(after, at: envelope.time, later)
    let words = Self.words(HighAvailability(after, past: past), DatastoreNodes(after))
    if words != lastAvailability || !hasRecorded {
      fields.append(("h", .array(Self.band(past) + [.string(words)])))
      lastAvailability = words
    }
    let list = EndpointList(after).apiservers.map(\.description).joined(separator: "\n")
    if list != lastServers || !hasRecorded {
      fields.append(("p", .string(list)))
      lastServers = list
    }
    hasRecorded = true
    return .object(fields)
  }

  /// Returns the nodes that look different than before; all of them in the first record.
  ///
  /// All control-plane nodes are compared, since an event about one may change another. Of workers,
  /// which may be thousands, only those are compared that the event names.
  private func changes(_ event: Event, _ before: Cluster, _ after: Cluster) -> [JSONValue] {
    let candidates =
      hasRecorded
      ? event.nodes + Self.closedRecords(by: event, before) + before.controlPlane.map(\.id)
        + after.controlPlane.map(\.id)
      : before.nodes.map(\.id) + after.nodes.map(\.id)
    var seen: Set<NodeID> = []
    return candidates.filter { seen.insert($0).inserted }.compactMap { id in
      let now = Self.appearance(after.node(id), after)
      guard !hasRecorded || now != Self.appearance(before.node(id), before) else { return nil }
      guard let known = after.node(id) ?? before.node(id) else { return nil }
      let address = known.record.endpoints.cluster.description
      return .strings([id.description, known.name, now.code, address])
    }
  }

  /// Returns the nodes whose records an event closes without naming them: an earlier node with the
  /// newcomer's name, or all nodes if another cluster begins.
  private static func closedRecords(by event: Event, _ before: Cluster) -> [NodeID] {
    if case .clusterImported = event { return before.nodes.map(\.id) }
    return event.newcomer.flatMap { before.node(named: $0.name) }.map { [$0.id] } ?? []
  }

  private struct LaneAppearance: Equatable {
    var code: String
    var address: Address?
  }

  /// Returns a letter for the node's role, in lower case if it is suspected; `-` if it left, `.` if
  /// it does not exist.
  private static func appearance(_ member: Member?, _ cluster: Cluster) -> LaneAppearance {
    guard let member else { return LaneAppearance(code: ".") }
    let address = member.record.endpoints.cluster
    guard member.isActive else { return LaneAppearance(code: "-", address: address) }
    let letter =
      switch member.datastoreRole {
      case _ where member.record.role == .worker: "W"
      case .voter: cluster.leader == member.id ? "L" : "V"
      case .standby: "S"
      case .spare: "P"
      case nil: "N"
      }
    return LaneAppearance(code: member.isSuspected ? letter.lowercased() : letter, address: address)
  }

  private static func band(_ past: PastAvailability) -> [JSONValue] {
    let held = past.quorumHeld
    let canLose: Int = held == nil ? -1 : past.verdict.canLose
    return [.number(canLose), .bool(held != false)]
  }

  /// Returns the first lines of `muster status`.
  private static func words(_ available: HighAvailability, _ nodes: DatastoreNodes) -> String {
    """
    high-availability: \(available.answer)
      datastore master nodes: \(listOrNone(nodes.masters.map(\.description)))
      datastore standby nodes: \(listOrNone(nodes.standbys.map(\.description)))
    \(available.sentence)
    """
  }
}

extension Event {
  /// The mark of an event that changes no role.
  fileprivate var mark: (node: NodeID, kind: String)? {
    switch self {
    case .maintenanceEntered(let entered): (entered.node, "away")
    case .maintenanceExited(let exited): (exited.node, "back")
    case .nodeRemoved(let removed) where removed.forced: (removed.node, "force")
    default: nil
    }
  }
}
