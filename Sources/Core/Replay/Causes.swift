// Causes that several types of event share, and the effects of an event. Only links that the log
// records are reported, such as the invitation that a join used.

package import Membership

/// An earlier event that led to another one.
package struct EventCause: Hashable, Sendable {
  package var index: UInt64
  /// What the earlier event did.
  package var words: String
}

extension EventHistory {
  /// Adds the events after which the nodes needed other roles.
  func addRoles(
    _ assigned: RoleAssigned, _ before: Cluster, at index: UInt64, _ add: (UInt64?, String) -> Void
  ) throws {
    for assignment in assigned.assignments {
      guard let member = before.node(assignment.node) else { continue }
      if member.datastoreRole == nil, member.roleIndex != member.joinIndex {
        add(member.roleIndex, "made \(member.name) a server, without a role yet")
      } else if member.datastoreRole == nil {
        add(member.joinIndex, "made \(member.name) a member, without a role yet")
      } else if member.isSuspected {
        add(try lastSuspicion(of: member.id, before: index), "put \(member.name) under suspicion")
      } else if assigned.cause == .maintenance {
        let types: Set<EventType> = [.maintenanceEntered, .maintenanceExited]
        let maintenance = try lastIndex(of: types, about: member.id, before: index)
        add(maintenance, "said whether \(member.name) is meant to be there")
      }
    }
  }

  /// Adds the events that may have changed what the role policy wants.
  func addPolicy(
    _ cause: RoleAssigned.Cause, _ before: Cluster, at index: UInt64,
    _ add: (UInt64?, String) -> Void
  ) throws {
    guard [.shortage, .surplus, .spread].contains(cause) else { return }
    let policy = try last(atOrBefore: index - 1, types: [.policyChanged]) {
      $0.envelope.event.changesSettings(for: cause)
    }
    add(
      policy?.index,
      cause == .spread ? "said whether votes are spread" : "said how many should vote")
    add(try lastControlPlaneChange(before: index, before)?.index, "changed who is there to vote")
  }

  /// Adds the event that made a node a member.
  func addJoin(of id: NodeID, _ before: Cluster, _ add: (UInt64?, String) -> Void) {
    guard let member = before.node(id) else { return }
    add(member.joinIndex, "made \(member.name) a member")
  }

  /// Adds the events with which a node began to depart.
  func addDeparture(
    of id: NodeID, _ before: Cluster, _ add: (UInt64?, String) -> Void
  ) {
    if case .left(let index, _)? = before.node(id)?.state {
      add(index, "recorded that \(before.name(of: id)) left")
    }
    if let departure = before.departure, departure.node == id {
      add(departure.index, "began the departure of \(before.name(of: id))")
    }
  }

  /// Returns the index of the newest event of these types about a node, before `index`.
  func lastIndex(of types: Set<EventType>, about node: NodeID, before index: UInt64) throws
    -> UInt64?
  {
    try last(atOrBefore: index - 1, types: types) { $0.concerns(node) }?.index
  }

  func lastSuspicion(of node: NodeID, before index: UInt64) throws -> UInt64? {
    try lastIndex(of: [.nodeSuspected], about: node, before: index)
  }

  /// Returns the last event before `index` that may have changed what the role policy wants.
  /// Workers that come or go do not matter to it.
  private func lastControlPlaneChange(before index: UInt64, _ now: Cluster) throws -> RecordedEvent?
  {
    try last(
      atOrBefore: index - 1,
      types: [
        .nodeJoined, .nodeLeft, .nodeRemoved, .nodeReplaced, .nodePromoted, .nodeDemoted,
        .nodeSuspected, .nodeRecovered, .rolesSettled, .clusterRecovered,
      ]
    ) { recorded in
      switch recorded.envelope.event {
      case .nodeJoined(let joined): joined.node.role == .controlPlane
      case .nodeLeft(let left):
        // The record of a node that left may still be open.
        try now.node(left.node)?.isControlPlane ?? isInControlPlane(left.node, before: recorded)
      case .nodeRemoved(let removed): try isInControlPlane(removed.node, before: recorded)
      case .nodeReplaced(let replaced):
        try replaced.joined.node.role == .controlPlane || !replaced.assignments.isEmpty
          || isInControlPlane(replaced.node, before: recorded)
      default: true
      }
    }
  }

  private func isInControlPlane(_ id: NodeID, before recorded: RecordedEvent) throws -> Bool {
    guard try knowsState(at: recorded.index - 1) else { return false }
    let member = try state(at: recorded.index - 1).node(id)
    return member.map { $0.isActive && $0.isControlPlane } ?? false
  }

  /// The number of events that are searched for effects, elections and losses.
  package static let searchLimit: UInt64 = 20_000

  /// Returns what an event led to among the next `searchLimit` events.
  package func effects(of index: UInt64) throws -> [(event: RecordedEvent, words: String)] {
    var found: [(event: RecordedEvent, words: String)] = []
    guard index < head else { return [] }
    let last = min(head, index + Self.searchLimit)
    try walk(from: index + 1, through: last) { recorded, before, _ in
      if let cause = try causes(of: recorded, before: before).first(where: { $0.index == index }) {
        found.append((recorded, cause.words))
      }
      return true
    }
    return found
  }
}

extension RecordedEvent {
  /// Whether the event is about a node.
  package func concerns(_ node: NodeID) -> Bool { envelope.event.nodes.contains(node) }
}

extension Event {
  /// Whether the event changes a setting on which role changes with this cause depend.
  fileprivate func changesSettings(for cause: RoleAssigned.Cause) -> Bool {
    guard case .policyChanged(let change) = self else { return false }
    return cause == .spread ? change.spread != nil : (change.voters ?? change.standbys) != nil
  }
}
