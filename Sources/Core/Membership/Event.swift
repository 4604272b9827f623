// The events of the log, and what the rest of the program needs to know about each type. A new type
// does not compile until it is described here. Events contain no secrets. Their names and numbers
// are frozen (Schema/Protos/events.proto).

/// The types of events, with their frozen numbers.
package enum EventType: Int, Sendable, CaseIterable {
  case clusterFormed = 1
  case clusterImported = 2
  case leaderElected = 3
  case tokenIssued = 4
  case tokenRevoked = 5
  case nodeJoined = 6
  case nodeLeft = 7
  case nodeRemoved = 8
  case nodeReplaced = 9
  case nodePromoted = 10
  case nodeDemoted = 11
  case endpointRefreshed = 12
  case endpointPinned = 13
  case endpointUnpinned = 14
  case roleAssigned = 15
  case rolesSettled = 16
  case nodeSuspected = 17
  case nodeRecovered = 18
  case replicaLost = 19
  case replicaRefetched = 20
  case maintenanceEntered = 21
  case maintenanceExited = 22
  case policyChanged = 23
  case certificateIssued = 24
  case kubernetesCARotated = 25
  case noteAttached = 26
  case backupTaken = 27
  case clusterRecovered = 28
  case formatRaised = 29
  case datastoreFounded = 30
  case settingsRecorded = 31
  case rolloutBegun = 32
  case rolloutAdvanced = 33
  case flagsReported = 34
  case userAdded = 35
  case userRevoked = 36
  case rangeAssigned = 37
  case nodeDown = 38
  case nodeFenced = 39
  case nodeUp = 40
  case addressAssigned = 41
  case volumeMoving = 42
  case volumePlaced = 43
  case backupBegun = 44
  case backupEnded = 45
  case undoBegun = 46
  case undoEnded = 47
  case historyForgotten = 48
  case volumeAdvanced = 49
  case troubleBegan = 50
  case troubleEnded = 51
  case incidentNotified = 52

  /// The frozen name, the first event schema that has the type, and what its events may change. A
  /// reserved type has a name and a number, but no schema yet.
  private var definition: (name: String, format: Int?, changes: EventChanges) {
    switch self {
    case .clusterFormed: ("cluster.formed", 1, [.members, .datastoreRoles, .endpoints])
    case .clusterImported: ("cluster.imported", 1, [.members, .datastoreRoles, .endpoints])
    case .leaderElected: ("leader.elected", 1, .roleCriteria)
    case .tokenIssued: ("token.issued", 1, [])
    case .tokenRevoked: ("token.revoked", 1, [])
    case .nodeJoined: ("node.joined", 1, [.members, .endpoints])
    case .nodeLeft: ("node.left", 1, [.members, .endpoints, .health])
    case .nodeRemoved: ("node.removed", 1, [.members, .endpoints, .health])
    case .nodeReplaced: ("node.replaced", 1, [.members, .datastoreRoles, .endpoints])
    case .nodePromoted: ("node.promoted", 1, [.members, .endpoints])
    case .nodeDemoted: ("node.demoted", 1, [.members, .endpoints, .health])
    case .endpointRefreshed: ("endpoint.refreshed", 1, .endpoints)
    case .endpointPinned: ("endpoint.pinned", nil, [])
    case .endpointUnpinned: ("endpoint.unpinned", nil, [])
    case .roleAssigned: ("role.assigned", 1, .datastoreRoles)
    case .rolesSettled: ("roles.settled", 1, .datastoreRoles)
    case .nodeSuspected: ("node.suspected", 1, [.endpoints, .health])
    case .nodeRecovered: ("node.recovered", 1, [.endpoints, .health])
    case .replicaLost: ("replica.lost", 1, .health)
    case .replicaRefetched: ("replica.refetched", 1, .health)
    case .maintenanceEntered: ("maintenance.entered", 1, .roleCriteria)
    case .maintenanceExited: ("maintenance.exited", 1, .roleCriteria)
    case .policyChanged: ("policy.changed", 1, .roleCriteria)
    case .certificateIssued: ("certificate.issued", 1, [])
    case .kubernetesCARotated: ("kubernetes-ca.rotated", 2, .endpoints)
    case .noteAttached: ("note.attached", nil, [])
    case .backupTaken: ("backup.taken", 2, [])
    case .clusterRecovered:
      ("cluster.recovered", 2, [.members, .datastoreRoles, .endpoints, .health, .roleCriteria])
    case .formatRaised: ("format.raised", nil, [])
    case .datastoreFounded: ("datastore.founded", 2, [])
    case .settingsRecorded: ("settings.recorded", 3, [])
    case .rolloutBegun: ("rollout.begun", 3, [])
    case .rolloutAdvanced: ("rollout.advanced", 3, [])
    case .flagsReported: ("flags.reported", 3, [])
    case .userAdded: ("user.added", 3, [])
    case .userRevoked: ("user.revoked", 3, [])
    case .rangeAssigned: ("range.assigned", 3, [])
    case .nodeDown: ("node.down", 3, [])
    case .nodeFenced: ("node.fenced", 3, [])
    case .nodeUp: ("node.up", 3, [])
    case .addressAssigned: ("address.assigned", 3, [])
    case .volumeMoving: ("volume.moving", 4, [])
    case .volumePlaced: ("volume.placed", 4, [])
    case .backupBegun: ("backup.begun", 4, [])
    case .backupEnded: ("backup.ended", 4, [])
    case .undoBegun: ("undo.begun", 4, [])
    case .undoEnded: ("undo.ended", 4, [])
    case .historyForgotten: ("history.forgotten", 4, [])
    case .volumeAdvanced: ("volume.advanced", 5, [])
    case .troubleBegan: ("trouble.began", 6, .health)
    case .troubleEnded: ("trouble.ended", 6, .health)
    case .incidentNotified: ("incident.notified", 6, [])
    }
  }

  package var name: String { definition.name }
  /// The first event schema that has this type; nil if the type is reserved.
  package var format: Int? { definition.format }
  package var changes: EventChanges { definition.changes }

  /// Returns the types of events that may change any of these.
  package static func changing(_ changes: EventChanges) -> Set<EventType> {
    Set(allCases.filter { !$0.changes.isDisjoint(with: changes) })
  }

  /// The event schema of a new cluster. Nodes with different numbers do not join each other.
  package static let formatVersion = 1
  /// The release that brought each event schema, from schema 1 on. A version of muster halts at an
  /// event that it does not know, so the first new type after a release needs a new schema.
  package static let releases: [String] = [
    "0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.7.0", "0.8.0",
  ]
  /// The newest event schema that this version reads.
  package static var newestFormat: Int { releases.count }
}

/// What events may change, as far as others follow it. They look at the state again only after
/// events that may have changed their part.
package struct EventChanges: OptionSet, Sendable {
  package let rawValue: Int
  package init(rawValue: Int) { self.rawValue = rawValue }

  /// Who is a member, and with which key and role.
  package static let members = EventChanges(rawValue: 1)
  /// Voters, standbys and spares.
  package static let datastoreRoles = EventChanges(rawValue: 2)
  /// Where nodes are reached, which API servers serve, and which CA certifies them.
  package static let endpoints = EventChanges(rawValue: 4)
  /// Which nodes are in contact with the leader and have all that they acknowledged.
  package static let health = EventChanges(rawValue: 8)
  /// What else decides who should vote: the leader, maintenance and the settings.
  package static let roleCriteria = EventChanges(rawValue: 16)
}

/// An event. The types without a case here are reserved.
package indirect enum Event: Hashable, Sendable {
  case clusterFormed(ClusterFormed)
  case clusterImported(ClusterImported)
  case leaderElected(LeaderElected)
  case tokenIssued(TokenIssued)
  case tokenRevoked(TokenRevoked)
  case nodeJoined(NodeJoined)
  case nodeLeft(NodeLeft)
  case nodeRemoved(NodeRemoved)
  case nodeReplaced(NodeReplaced)
  case nodePromoted(NodePromoted)
  case nodeDemoted(NodeDemoted)
  case endpointRefreshed(EndpointRefreshed)
  case roleAssigned(RoleAssigned)
  case rolesSettled(RolesSettled)
  case nodeSuspected(NodeSuspected)
  case nodeRecovered(NodeRecovered)
  case replicaLost(ReplicaLost)
  case replicaRefetched(ReplicaRefetched)
  case maintenanceEntered(MaintenanceEntered)
  case maintenanceExited(MaintenanceExited)
  case policyChanged(PolicyChanged)
  case certificateIssued(CertificateIssued)
  case kubernetesCARotated(CARotation)
  case backupTaken(BackupTaken)
  case clusterRecovered(ClusterRecovered)
  case datastoreFounded(DatastoreFounded)
  case setup(SetupEvent)
  case trouble(TroubleEvent)

  package var type: EventType {
    switch self {
    case .clusterFormed: .clusterFormed
    case .clusterImported: .clusterImported
    case .leaderElected: .leaderElected
    case .tokenIssued: .tokenIssued
    case .tokenRevoked: .tokenRevoked
    case .nodeJoined: .nodeJoined
    case .nodeLeft: .nodeLeft
    case .nodeRemoved: .nodeRemoved
    case .nodeReplaced: .nodeReplaced
    case .nodePromoted: .nodePromoted
    case .nodeDemoted: .nodeDemoted
    case .endpointRefreshed: .endpointRefreshed
    case .roleAssigned: .roleAssigned
    case .rolesSettled: .rolesSettled
    case .nodeSuspected: .nodeSuspected
    case .nodeRecovered: .nodeRecovered
    case .replicaLost: .replicaLost
    case .replicaRefetched: .replicaRefetched
    case .maintenanceEntered: .maintenanceEntered
    case .maintenanceExited: .maintenanceExited
    case .policyChanged: .policyChanged
    case .certificateIssued: .certificateIssued
    case .kubernetesCARotated: .kubernetesCARotated
    case .backupTaken: .backupTaken
    case .clusterRecovered: .clusterRecovered
    case .datastoreFounded: .datastoreFounded
    case .setup(let event): event.type
    case .trouble(let event): event.type
    }
  }
}

extension Event {
  /// The first event schema that has all that the event says.
  package var format: Int {
    if case .setup(.rangeAssigned(let range)) = self, range.encryption != nil { return 7 }
    if case .policyChanged(let change) = self, change.datastoreLimit != nil { return 3 }
    if case .endpointRefreshed(let refreshed) = self, refreshed.hasDetails { return 3 }
    if joined?.hasDetails == true { return 3 }
    if case .clusterImported(let imported) = self, imported.isRehearsal { return 5 }
    if case .setup(.volume(.moving(let transfer))) = self, transfer.group != .missing { return 5 }
    if case .setup(.userAdded(let user)) = self, !user.namespaces.isEmpty { return 5 }
    if case .setup(.rolloutBegun(let plan)) = self {
      if plan.machines != nil || plan.task == .install { return 7 }
      if !plan.needsKubernetes { return 6 }
    }
    return type.format ?? EventType.formatVersion
  }

  /// The nodes that the event is about. Filters, lanes and causes use them.
  package var nodes: [NodeID] {
    switch self {
    case .clusterFormed(let formed): [formed.first.id]
    case .clusterImported(let imported): [imported.first.id]
    case .leaderElected(let elected): [elected.node]
    case .nodeJoined(let joined): [joined.node.id]
    case .nodeLeft(let left): [left.node]
    case .nodeRemoved(let removed): [removed.node]
    case .nodeReplaced(let replaced):
      [replaced.joined.node.id, replaced.node]
        + replaced.assignments.map(\.node).filter { $0 != replaced.node }
    case .nodePromoted(let promoted): [promoted.node]
    case .nodeDemoted(let demoted): [demoted.node]
    case .endpointRefreshed(let refreshed): [refreshed.node]
    case .roleAssigned(let assigned):
      assigned.assignments.map(\.node) + (assigned.departing.map { [$0.node] } ?? [])
    case .nodeSuspected(let suspected): [suspected.node]
    case .nodeRecovered(let recovered): [recovered.node]
    case .replicaLost(let lost): [lost.node]
    case .replicaRefetched(let refetched): [refetched.node]
    case .maintenanceEntered(let entered): [entered.node]
    case .maintenanceExited(let exited): [exited.node]
    case .certificateIssued(let issued): [issued.node]
    case .backupTaken(let taken): [taken.node]
    case .datastoreFounded(let founded): founded.voters
    case .setup(let event): event.nodes
    case .trouble(let event): event.trouble.node.map { [$0] } ?? []
    case .clusterRecovered(let recovered): [recovered.voter] + recovered.followers + recovered.lost
    case .tokenIssued, .tokenRevoked, .rolesSettled, .policyChanged, .kubernetesCARotated: []
    }
  }

  /// How the event changes the datastore roles; nil if it does not.
  package var roleChange: RoleChange? {
    switch self {
    case .clusterFormed(let formed): .begins(with: formed.first.id)
    case .clusterImported(let imported): .begins(with: imported.first.id)
    case .clusterRecovered(let recovered): .begins(with: recovered.voter)
    case .nodeReplaced(let replaced): .assigned(replaced.assignments, joint: replaced.joint)
    case .roleAssigned(let assigned): .assigned(assigned.assignments, joint: assigned.joint)
    case .rolesSettled: .settled
    case .leaderElected, .tokenIssued, .tokenRevoked, .nodeJoined, .nodeLeft, .nodeRemoved,
      .nodePromoted, .nodeDemoted, .endpointRefreshed, .nodeSuspected, .nodeRecovered, .replicaLost,
      .replicaRefetched, .maintenanceEntered, .maintenanceExited, .policyChanged,
      .certificateIssued, .kubernetesCARotated, .backupTaken, .datastoreFounded, .setup, .trouble:
      nil
    }
  }

  /// Returns the event without what must not be mailed: with other endpoints, and with
  /// `Envelope.redactedText` instead of free text.
  func redacted(_ transform: (Endpoints) -> Endpoints) -> Event {
    switch self {
    case .clusterFormed(var event):
      event.first.endpoints = transform(event.first.endpoints)
      return .clusterFormed(event)
    case .clusterImported(var event):
      event.first.endpoints = transform(event.first.endpoints)
      return .clusterImported(event)
    case .nodeJoined(var event):
      event.node.endpoints = transform(event.node.endpoints)
      return .nodeJoined(event)
    case .nodeReplaced(var event):
      event.joined.node.endpoints = transform(event.joined.node.endpoints)
      return .nodeReplaced(event)
    case .nodePromoted(var event):
      event.endpoints = transform(event.endpoints)
      return .nodePromoted(event)
    case .nodeDemoted(var event):
      event.endpoints = transform(event.endpoints)
      return .nodeDemoted(event)
    case .endpointRefreshed(var event):
      event.endpoints = transform(event.endpoints)
      return .endpointRefreshed(event)
    case .backupTaken(var event):
      event.destination = Envelope.redactedText
      return .backupTaken(event)
    case .setup(let event): return .setup(event.redacted)
    case .trouble(let event): return .trouble(event.redacted)
    case .leaderElected, .tokenIssued, .tokenRevoked, .nodeLeft, .nodeRemoved, .roleAssigned,
      .rolesSettled, .nodeSuspected, .nodeRecovered, .replicaLost, .replicaRefetched,
      .maintenanceEntered, .maintenanceExited, .policyChanged, .certificateIssued,
      .kubernetesCARotated, .clusterRecovered, .datastoreFounded:
      return self
    }
  }

  /// Returns the event in the form that a log of that event schema has.
  func written(in format: Int) -> Event {
    func hasDetails(_ field: String) -> Bool { format >= 3 && NodeVersion(field: field).isComposed }
    switch self {
    case .nodeJoined(var event):
      event.hasDetails = hasDetails(event.node.versionField)
      return .nodeJoined(event)
    case .nodeReplaced(var event):
      event.joined.hasDetails = hasDetails(event.joined.node.versionField)
      return .nodeReplaced(event)
    case .endpointRefreshed(var event):
      event.hasDetails = hasDetails(event.version)
      return .endpointRefreshed(event)
    default: return self
    }
  }

  /// The join that is part of the event; nil if no token admitted a node.
  package var joined: NodeJoined? {
    switch self {
    case .nodeJoined(let joined): joined
    case .nodeReplaced(let replaced): replaced.joined
    default: nil
    }
  }

  /// The node that became a member; nil if none did.
  package var newcomer: NodeRecord? {
    switch self {
    case .clusterFormed(let formed): formed.first
    case .clusterImported(let imported): imported.first
    default: joined?.node
    }
  }
}

/// How an event changes the datastore roles. Raft's configuration changes with them.
package enum RoleChange: Hashable, Sendable {
  /// A cluster or an incarnation begins with this voter. All earlier roles end.
  case begins(with: NodeID)
  /// Some nodes get other roles. If voters are among them, the configuration becomes joint.
  case assigned([RoleAssigned.Assignment], joint: Bool)
  /// The joint configuration is left.
  case settled
}
