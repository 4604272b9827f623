// The one rule for planned work: it excuses the absence of its own node, until a deadline.

package import Basics

extension Trouble {
  /// How long planned work excuses an absence, unless an operator has named its end.
  package static let absenceLimit: Duration = .seconds(600)
  /// How long the components of a machine may take to start.
  package static let startTime: Duration = .seconds(120)

  /// The conditions that fail for a node only because it is off, or starts.
  private static let absenceConditions: Set<String> = [
    server, worker, away, "datastore", "components", "workloads", "pod-network", "pod-ranges",
    "start-probe", "network-probe", "member-probe", "service-probe", "policy-updates",
    "volume-reach", "fence",
  ]

  /// Whether the absence of its node would explain it.
  package var followsFromAbsence: Bool {
    node != nil && Self.absenceConditions.contains(key.condition)
  }
}

extension Cluster {
  /// Returns whether planned work explains that a node has been away since some time: its
  /// maintenance, its turn in a rollout, its departure, or a stop that it has announced.
  package func excusesAbsence(of id: NodeID, since: Timestamp, at now: Timestamp) -> Bool {
    let maintenance = node(id)?.maintenance
    if let until = maintenance?.until, now < until { return true }
    let turn = setup.openRollout.flatMap { $0.isMoving ? $0.position.step?.node : nil }
    let isAtWork =
      id == turn || id == departure?.node || maintenance.map { $0.until == nil } == true
    let stop = troubles[Trouble.Key(Trouble.away, of: name(of: id))]?.trouble.since
    // A beginning far in the future comes from a wrong clock, and excuses nothing.
    return [isAtWork ? since : nil, stop].contains { start in
      start.map { (now - $0).magnitude < Trouble.absenceLimit } == true
    }
  }

  /// Returns whether planned work explains a trouble.
  package func isPlanned(_ trouble: Trouble, at now: Timestamp) -> Bool {
    guard trouble.followsFromAbsence, let id = trouble.node else { return false }
    let since = troubles[trouble.key]?.trouble.since ?? trouble.since
    switch trouble.key.condition {
    case Trouble.away: return (now - since).magnitude < Trouble.absenceLimit
    case Trouble.server, Trouble.worker: return excusesAbsence(of: id, since: since, at: now)
    default:
      let isNew = node(id).map { (now - $0.joined).magnitude < Trouble.startTime } == true
      return isNew || excusesAbsence(of: id, since: since, at: now)
    }
  }
}
