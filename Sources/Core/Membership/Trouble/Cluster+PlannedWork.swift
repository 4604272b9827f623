// The one rule for planned work: it excuses the absence of its own node, until a deadline. A node
// is absent until it has started, which may be long after its agent is back.

package import Basics

extension Trouble {
  /// How long planned work excuses an absence, unless an operator has named its end.
  package static let absenceLimit: Duration = .seconds(600)
  /// How long the components of a machine may take to start.
  package static let startTime: Duration = .seconds(120)

  /// The conditions that fail for a node only because it is off, or starts.
  private static let absenceConditions: Set<String> = [
    server, worker, away, health, "datastore", "components", "workloads", "pod-network",
    "pod-ranges", "start-probe", "network-probe", "member-probe", "service-probe", "service-rules",
    "policy-rules", "policy-updates", "local-images", "own-address", "volume-reach", "fence",
    "pod-encryption", "staying-pods",
  ]
  /// The conditions that fail anywhere in a cluster whose servers are all absent.
  fileprivate static let apiConditions: Set<String> = [
    api, health, "workloads", "pod-ranges", "policy-updates", "network-probe", "service-probe",
    "controllers", "add-on", "webhook",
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
    return isAtWork && since.isRecent(at: now) || announcedStop(of: id)?.isRecent(at: now) == true
  }

  /// Returns whether planned work explains a trouble.
  package func isPlanned(_ trouble: Trouble, at now: Timestamp) -> Bool {
    let condition = trouble.key.condition
    let recorded = troubles[trouble.key]?.trouble
    let since = recorded?.since ?? trouble.since
    if condition == Trouble.away { return trouble.node != nil && since.isRecent(at: now) }
    // The failure of an API that has served since a start is no part of that start.
    let earliest = condition == Trouble.api ? since - Trouble.startTime : .epoch
    func isAbsent(_ id: NodeID) -> Bool {
      let isNew = node(id).map { (now - $0.joined).magnitude < Trouble.startTime } == true
      return isNew || excusesAbsence(of: id, since: since, at: now)
        || isStarting(id, after: earliest, at: now)
    }
    if trouble.followsFromAbsence, let id = trouble.node {
      // It may outlast the work, as a rollout does not wait for all that starts.
      let goesOn = recorded?.isPlanned == true && recorded?.node == id && since.isRecent(at: now)
      if [Trouble.server, Trouble.worker].contains(condition) {
        let catchesUp = [.noDatastore, .behind, .abstaining].contains(trouble.fitness)
        return goesOn && catchesUp || excusesAbsence(of: id, since: since, at: now)
      }
      if goesOn || isAbsent(id) { return true }
    }
    guard Trouble.apiConditions.contains(condition), runsKubernetes else { return false }
    let servers = apiServers.map(\.id)
    if !servers.isEmpty, servers.allSatisfy(isAbsent) { return true }
    // Any server may have held a lease of Kubernetes, or the leadership.
    return [Trouble.health, "workloads"].contains(condition) && trouble.node == nil
      && since.isRecent(at: now) && servers.contains(where: isAbsent)
  }

  private func announcedStop(of id: NodeID) -> Timestamp? {
    troubles[Trouble.Key(Trouble.away, of: name(of: id))]?.trouble.since
  }

  /// Returns whether a node is back from an orderly stop that was recorded a short time ago.
  private func isStarting(_ id: NodeID, after earliest: Timestamp, at now: Timestamp) -> Bool {
    let stops = [Trouble.away, Trouble.stopped, Trouble.stoppedLast].map {
      Trouble.Key($0, of: name(of: id))
    }
    return announcedStop(of: id) == nil
      && troubles.recent.contains {
        stops.contains($0.key) && $0.time >= earliest && $0.time.isRecent(at: now)
      }
  }
}

extension Timestamp {
  /// A time far in the future comes from a wrong clock, and excuses nothing.
  fileprivate func isRecent(at now: Timestamp) -> Bool {
    (now - self).magnitude < Trouble.absenceLimit
  }
}
