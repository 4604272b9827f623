// Everything that `muster status` shows: the texts and the JSON are made from it.

package import Basics
package import Membership

/// The state of a cluster as one node reports it, or as it was at an index.
///
/// Agents send it to commands and workers, which may run another release. So a new property of it
/// or of its parts is optional, and the others keep their names.
package struct StatusReport: Codable, Hashable, Sendable {
  package enum Kubernetes: Codable, Hashable, Sendable {
    /// The cluster only manages membership; muster itself serves the API.
    case membershipOnly
    /// Real API servers run beside the nodes.
    case servers(ready: Int, total: Int)
  }
  /// How the report was obtained.
  package enum Basis: Codable, Hashable, Sendable {
    /// The leader confirmed that nothing newer was committed.
    case confirmed
    /// The answering node's own state, with the time since it last heard from a leader; nil
    /// if it never did.
    case local(sinceLeader: Duration?)
    /// Replayed from the log up to a chosen index, without live observations.
    case replayed
  }

  package let highAvailability: HighAvailability
  package let datastore: DatastoreNodes
  package let kubernetes: Kubernetes
  package let cluster: ClusterID
  package let incarnation: UInt64
  /// The leader's name; nil if there is none or it is out of contact.
  package let leader: String?
  package let term: UInt64
  /// The last event that the report includes, and its time.
  package let index: UInt64
  package let time: Timestamp
  package var nodes: NodeTable
  /// The answering node's name; nil for a replayed state.
  package let answeredBy: String?
  package var basis: Basis
  /// A line like `QUORUM LOST: 1 of 3 voters in contact, since 03:12Z (5m)`; nil if the cluster and
  /// its datastore can commit, or if that is unknown.
  package let outage: String?
  /// The change in progress, in words; nil if there is none.
  package let pending: String?
  /// What is wrong with control-plane nodes, as recorded and as observed.
  package let problems: [NodeProblem]
  /// Why no leader is elected, in words; nil if there is a leader, or if simply too few nodes are
  /// in contact.
  package let stalledElection: String?
  /// Problems that running nodes detected and the log does not record.
  package let alerts: [Alert]
  /// The condition of the Kubernetes datastore; nil for a replayed state.
  package let datastoreCondition: DatastoreCondition?
  /// What the operator most likely needs to do; nil if nothing, or for a replayed state.
  package var next: String?
  /// How far recorded time is ahead of this clock; nil within usual differences.
  package let timeAhead: Duration?
  /// The names of the enabled add-ons; nil if the cluster has no settings.
  package let addOns: [String]?
  /// The rollout that has not ended, or that has left work to do, in a sentence.
  package let rollout: String?
  /// The flags in `args/` by which nodes differ.
  package let differences: [String]
  /// Names the setting with which the servers would survive two losses; nil if there is none.
  let voterAdvice: String?
  /// Who holds the address of the API, and which machines are down, each in a sentence.
  let failover: [String]
  /// Nil for a replayed state.
  package let backup: BackupReport?
  /// What the loss of a node would cost of its volumes, in a sentence for each.
  package let stakes: [String]
  /// The own problems of a worker that has passed the report on. Only the full text shows them.
  package var workerProblems: [NodeProblem] = []
  /// True after `muster stop` on the node where the command runs. The command sets it.
  package var isStopped: Bool?

  /// From this difference on, an earlier leader's clock must have been ahead.
  package static let timeAheadLimit: Duration = .seconds(10)

  /// Builds the whole report.
  package init(_ facts: StatusFacts) {
    let state = facts.cluster
    let health = facts.observedHealth?.including(facts.datastore, in: state)
    highAvailability =
      facts.past.map { HighAvailability(state, past: $0) }
      ?? HighAvailability(state, observedHealth: health)
    datastore = DatastoreNodes(state)
    kubernetes = Self.kubernetes(facts, health)
    cluster = state.id
    incarnation = state.incarnation
    leader =
      health?.hasLeader == false || facts.past?.gap?.isOutage == true
      ? nil : state.leader.map { state.name(of: $0) }
    term = state.term
    index = state.lastIndex
    time = state.lastTime
    answeredBy = health.map { state.name(of: $0.observer) }
    basis = facts.basis
    pending = Self.pendingChange(in: state)
    problems =
      NodeProblem.all(state, now: facts.now, observedHealth: health, suspicions: facts.suspicions)
      + facts.reportedProblems + (facts.past?.troubles.map(NodeProblem.init) ?? [])
    stalledElection = health?.stalledElection?.sentence(in: state)
    alerts = facts.alerts
    datastoreCondition = facts.datastore
    let ahead = state.lastTime - facts.now
    timeAhead = health != nil && ahead > Self.timeAheadLimit ? ahead : nil
    addOns = state.setup.since == nil ? nil : AddOn.allCases.filter(state.setup.has).map(\.rawValue)
    let shown = state.setup.hasUnfinishedKey ? state.setup.rollout : state.setup.openRollout
    rollout = shown.map { RolloutView($0, in: state, health: health).sentence }
    differences = state.setup.differences(in: state)
    let servers = state.controlPlane.count
    voterAdvice =
      health != nil && servers >= 5 && state.policy.voters == 3
      ? "3 of \(servers) servers vote; to survive the loss of two at once: muster set voters=5"
      : nil
    failover = Self.failover(in: state)
    backup = facts.backup
    stakes = facts.stakes

    nodes = NodeTable(state, now: facts.now, observedHealth: health)
    if health != nil {
      nodes.markStopped(by: facts.alerts)
      nodes.markStarting(in: state, now: facts.now, roleChanges: facts.roleChanges)
    }
    if let past = facts.past { nodes.mark(past) }
    outage = Self.outage(facts, highAvailability, nodes)
    next = Self.nextStep(facts, health, highAvailability, nodes)
    if let worker = facts.askingWorker { nodes.markCaller(worker) }
  }

  /// Builds the report of a state and an observation, without further facts.
  package init(_ state: Cluster, now: Timestamp, observedHealth: ObservedHealth?, basis: Basis) {
    self.init(StatusFacts(state, now: now, observedHealth: observedHealth, basis: basis))
  }

  private static func kubernetes(_ facts: StatusFacts, _ health: ObservedHealth?) -> Kubernetes {
    let servers = facts.cluster.apiServers
    guard facts.hasRealAPIServers || servers.contains(where: \.record.hasKubernetes) else {
      return .membershipOnly
    }
    let observation = health?.observation ?? Observation(recorded: facts.cluster)
    return .servers(ready: servers.count(where: observation.isAPIReady), total: servers.count)
  }

  private static func pendingChange(in state: Cluster) -> String? {
    guard let departure = state.departure else {
      return state.joint.map { _ in "the voters are changing" }
    }
    return "\(state.name(of: departure.node)) \(departure.kind.verb)"
  }

  /// Returns the most urgent advice. A failure of the datastore comes first. A missing voter is
  /// more urgent than a warning or a component, whose alert may even outlive its node, but not than
  /// data that is out of reach.
  private static func nextStep(
    _ facts: StatusFacts, _ health: ObservedHealth?, _ availability: HighAvailability,
    _ nodes: NodeTable
  ) -> String? {
    guard let health else { return nil }
    let state = facts.cluster
    let areVotersWell = availability.uncounted.isEmpty
    var steps = facts.datastore?.failures.map(\.fix) ?? []
    let urgent = facts.alerts.filter {
      areVotersWell || !$0.isAboutKubernetes || $0.isOne(of: .volumeReach, .volumeData)
    }
    steps += urgent.map(\.fix)
    if areVotersWell { steps += facts.datastore?.remarks.map(\.fix) ?? [] }
    steps.append(health.stalledElection?.remedy(in: state))
    steps.append(
      NextStep(state, availability, nodes, health, now: facts.now).advice)
    if state.setup.openRollout?.isMoving == false {
      steps.append("muster rollout resume, or muster rollout abort")
    }
    guard let step = steps.compactMap(\.self).first else { return nil }
    guard facts.askingWorker != nil, needsServer(step) else { return step }
    return "on \(state.name(of: health.observer)): \(step)"
  }

  /// Returns whether the advice has a command that a worker refuses, and names no node for it.
  /// `muster doctor` runs anywhere.
  private static func needsServer(_ advice: String) -> Bool {
    !advice.hasPrefix("on ") && !advice.contains(": on ")
      && advice.replacing("muster doctor", with: "").contains("muster ")
  }

  private static func failover(in state: Cluster) -> [String] {
    let address = state.setup.apiAddress.map { host in
      let holder = state.setup.failover.holders[host]?.value.node.map(state.name)
      return "the api-address \(host) is granted to \(holder ?? "no node")"
    }
    let machines = state.setup.failover.outages.map { node, outage in
      "\(state.name(of: node)) is down since \(outage.since.rfc3339)"
        + (outage.fence == nil ? "" : ", and fenced")
    }
    return [address].compactMap(\.self) + machines.sorted()
  }
}
