// Decides which events cannot change the unsettled incidents, without the states around them. A
// reader skips such events, so an incident that is open for long does not cost a fold of that time.
// Each way in which `IncidentTracker` changes an incident has its condition here.

package import Membership

/// The unsettled incidents at one index, and what can change them later. In doubt, an event can.
package struct IncidentWatch: Sendable {
  /// The types of the events that `isDisturbed(by:)` needs. Others change none of the incidents.
  package static let types: Set<EventType> = EventType.changing([.members, .datastoreRoles])
    .union([.troubleBegan, .troubleEnded])

  private let incidents: [Incident]
  private let state: Cluster
  private let openKeys: Set<Trouble.Key>
  /// The machines of the open signs.
  private let machines: [Member]
  private let hasServer: Bool

  /// Returns nil if almost any event can change the incidents.
  init?(_ incidents: [Incident], in state: Cluster) {
    let open = incidents.flatMap(\.signs).filter { $0.end == nil }
    // Before the log has a trouble, other events are signs, too.
    guard state.eventFormat >= EventType.troubleBegan.format ?? .max,
      open.allSatisfy({ $0.type == .troubleBegan && $0.isOpen(in: state) }),
      incidents.allSatisfy({ Self.hasSteadyAvailability($0, in: state) })
    else { return nil }
    self.incidents = incidents
    self.state = state
    openKeys = Set(open.map(\.trouble.key))
    machines = open.filter { $0.kind == .machine }.compactMap {
      $0.trouble.node.flatMap(state.node)
    }
    hasServer = machines.contains(where: \.isControlPlane)
  }

  /// Returns whether an incident keeps or lacks high availability, whatever the other nodes do.
  private static func hasSteadyAvailability(_ incident: Incident, in state: Cluster) -> Bool {
    let isLost = incident.availabilityLosses.last.map { $0.to == nil } ?? false
    let voters = state.voters + state.outgoingVoters
    guard state.voters.count >= 3, incident.openSign(among: voters) != nil else { return !isLost }
    let unfit = incident.signs.filter { $0.end == nil }
      .compactMap { state.troubles[$0.trouble.key]?.trouble }
      .filter { $0.fitness ?? .fit != .fit }.compactMap(\.node)
    let best = FaultTolerance(
      voters: state.voters, outgoing: state.outgoingVoters, healthy: Set(voters).subtracting(unfit))
    return isLost && best.canLose == 0
  }

  /// Returns whether a later event can change an incident, if no event in between can.
  package func isDisturbed(by recorded: RecordedEvent) -> Bool {
    let event = recorded.envelope.event
    switch event {
    case .clusterImported, .clusterRecovered: return true
    case .trouble(let change) where openKeys.contains(change.trouble.key): return true
    case .trouble(.began(let trouble)): return accepts(Sign(trouble, in: recorded))
    case .trouble(.ended(let note, let end)):
      guard note.isNote else { return false }
      let sign = Sign(note: note, until: end, in: recorded)
      return note.key.condition == Trouble.clockSetBack || accepts(sign)
        || incidents.contains { $0.silence(before: sign) != nil }
    default:
      return hasServer && event.type.changes.contains(.datastoreRoles)
        || machines.contains { event.nodes.contains($0.id) }
    }
  }

  /// Returns whether a later state proves that no event up to it has changed an incident.
  package func isUndisturbed(through later: Cluster) -> Bool {
    // A state does not show that a server has had another role in between.
    !hasServer && later.troubles == state.troubles
      && (later.id, later.incarnation) == (state.id, state.incarnation)
      && machines.allSatisfy { machine in
        later.node(machine.id).map { $0.isActive && $0.roleIndex == machine.roleIndex } == true
      }
  }

  private func accepts(_ sign: Sign) -> Bool { incidents.contains { $0.accepts(sign) } }
}
