// The node table that `kubectl get no` prints, and everything else that is known about each node.

package import Basics
package import Membership

/// A node as recorded in the log and, where available, as observed.
package struct NodeRow: Codable, Hashable, Sendable {
  package enum Status: String, Codable, Hashable, Sendable {
    case ready = "Ready"
    case notReady = "NotReady"
    /// Not observed yet, or only the log is known, which does not record a worker's readiness.
    case unknown = "Unknown"
  }
  package enum State: String, Codable, Hashable, Sendable {
    case ready
    case notReady = "not ready"
    case unknown
    /// It joined a moment ago, and has no contact or no datastore role yet.
    case joining
    /// The log suspects it, and no newer observation contradicts that.
    case suspected
    /// An operator said that it may be away.
    case maintenance
    case leaving
    case removing
    /// It gives up its datastore role and becomes a worker.
    case demoting
    case left
  }

  package var id: NodeID
  package var name: String
  package var role: NodeRole
  /// Where muster runs Kubernetes, it is Ready only if its agent and its Node are.
  package var status: Status
  /// The status of its agent alone.
  package var agentStatus: Status
  /// Why its Node is not Ready although its agent may be in contact.
  package var reason: String?
  package var state: State
  package var datastoreRole: DatastoreRole?
  package var isLeader: Bool
  /// Whether this is the answering node, or the worker for which another node answers.
  package var isHere: Bool
  /// The time since it joined.
  package var age: Duration
  package var version: String
  package var endpoints: Endpoints
  package var failureDomain: String
  package var apiserverReady: Bool
  package var suspectedSince: Timestamp?
  package var joinIndex: UInt64
  /// The time since its last contact with the answering node; nil if unknown.
  package var contactAge: Duration?
  /// The last log index that it is known to have; nil if unknown.
  package var index: UInt64?
  /// The number of entries that it lacks; nil if unknown.
  package var lag: UInt64?
  /// The time since `suspectedSince`.
  var suspicionAge: Duration?
  package var isArbiter: Bool = false
  /// The release of Kubernetes that muster runs on it.
  package var kubernetes: KubernetesRelease?
  /// Whether its Node is not Ready, and still within the time for a start in a new role.
  package var isStarting: Bool = false
  /// Whether an operator has stopped Kubernetes on it.
  var isStopped = false

  /// The column STATE of `muster status`.
  var statusState: String { isStopped ? "stopped" : isStarting ? "starting" : state.rawValue }

  /// kubectl's column ROLES.
  package var roles: String { role == .controlPlane ? "control-plane" : "<none>" }

  /// The column ROLE of `muster status`: `leader`, `voter`, `standby`, `spare`, `worker`, or `-`
  /// outside the configuration.
  package var statusRole: String {
    (isLeader ? "leader" : datastoreRole?.name ?? (role == .worker ? "worker" : "-"))
      + (isArbiter ? ",arbiter" : "")
  }

  /// The time since the last contact: `38ms`, `5m12s`; `-` for the answering node or if unknown.
  package var contact: String {
    isHere ? "-" : contactAge.map { Age($0).precise } ?? "-"
  }
}

/// All nodes, in the order of joining.
package struct NodeTable: Codable, Hashable, Sendable {
  package var rows: [NodeRow]

  /// The time that a new node has for its first contact.
  private static let joinGracePeriod = Duration.seconds(30)

  /// Creates the table; `now` is the reference time for ages.
  package init(_ cluster: Cluster, now: Timestamp, observedHealth health: ObservedHealth? = nil) {
    rows = cluster.nodes.map { member in
      let isHere = health?.observer == member.id
      let observation = health?.observations[member.id]
      let index = observation?.index ?? (isHere ? cluster.lastIndex : nil)
      let status = NodeTable.status(member, isHere: isHere, observedHealth: health)
      let age = max(.zero, now - member.joined)
      let isNew =
        health?.hasLeader == true && observation == nil && member.datastoreRole == nil
        && age < NodeTable.joinGracePeriod
      // A MicroK8s worker has no agent, so only its Node can tell.
      let isInContact = member.isActive && (status == .ready || member.record.hasNoNodeKey)
      let node = isInContact ? health?.kubernetes?.status(of: member) : nil
      var state = NodeTable.state(
        member, status: health?.observations[member.id]?.isLinkClosed == true ? .notReady : status,
        isNew: isNew, cluster)
      if let node, state == .ready || state == .unknown {
        state = node.status == .ready ? .ready : node.status == .notReady ? .notReady : .unknown
      }
      return NodeRow(
        id: member.id, name: member.name, role: member.record.role, status: node?.status ?? status,
        agentStatus: status, reason: node?.reason, state: state,
        datastoreRole: member.datastoreRole,
        isLeader: member.isActive && member.isControlPlane && cluster.leader == member.id
          && health?.hasLeader != false,
        isHere: isHere, age: age,
        version: member.record.program, endpoints: member.record.endpoints,
        failureDomain: member.record.failureDomain, apiserverReady: member.apiserverReady,
        suspectedSince: member.suspectedSince, joinIndex: member.joinIndex,
        contactAge: observation?.contactAge, index: index,
        lag: index.map { cluster.lastIndex > $0 ? cluster.lastIndex - $0 : 0 },
        suspicionAge: member.suspectedSince.map { now - $0 },
        isArbiter: member.record.isArbiter, kubernetes: member.record.kubernetes)
    }
  }

  /// Marks the worker that asked: it has no log, so another node answers.
  mutating func markCaller(_ caller: NodeID) {
    for i in rows.indices { rows[i].isHere = rows[i].id == caller }
  }

  /// Returns whether a member's agent is up: as observed or, without an observation, as recorded.
  package static func status(
    _ member: Member, isHere: Bool, observedHealth health: ObservedHealth?
  ) -> NodeRow.Status {
    guard member.isActive else { return .notReady }
    if member.record.hasNoNodeKey { return .unknown }
    guard let health else {
      guard member.isControlPlane else { return .unknown }
      return member.isSuspected ? .notReady : .ready
    }
    if isHere || health.observations[member.id]?.ready == true { return .ready }
    return health.unobserved.contains(member.id) ? .unknown : .notReady
  }

  private static func state(
    _ member: Member, status: NodeRow.Status, isNew: Bool, _ cluster: Cluster
  ) -> NodeRow.State {
    guard member.isActive else { return .left }
    if let departure = cluster.departure, departure.node == member.id {
      return switch departure.kind {
      case .leave: .leaving
      case .remove: .removing
      case .demote: .demoting
      }
    }
    if member.maintenance != nil { return .maintenance }
    if status != .ready, member.isSuspected { return .suspected }
    return switch status {
    case .ready: member.isControlPlane && member.datastoreRole == nil ? .joining : .ready
    case .notReady: isNew ? .joining : .notReady
    case .unknown: isNew && !member.record.hasNoNodeKey ? .joining : .unknown
    }
  }

  /// Returns the columns `NAME STATUS ROLES AGE VERSION`; `wide` adds datastore role, address,
  /// failure domain and last contact.
  package func table(wide: Bool = false) -> TextTable {
    let more = ["DATASTORE", "ADDRESS", "FAILURE-DOMAIN", "LAST-CONTACT"]
    return TextTable(
      header: ["NAME", "STATUS", "ROLES", "AGE", "VERSION"] + (wide ? more : []),
      rows: rows.map { row in
        let first = [
          row.name,
          row.status.rawValue + (row.state == .maintenance ? ",Maintenance" : ""),
          row.roles, Age(row.age).description,
          row.version,
        ]
        let rest = [
          row.datastoreRole?.name ?? "<none>", row.endpoints.cluster.description,
          row.failureDomain, row.contact,
        ]
        return wide ? first + rest : first
      })
  }
}
