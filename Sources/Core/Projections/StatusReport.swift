// Everything that `muster status` shows: the texts and the JSON are made from it.

package import Basics
package import Membership

/// The state of a cluster as one node reports it, or as it was at an index.
package struct StatusReport: Hashable, Sendable {
  package enum Kubernetes: Hashable, Sendable {
    /// The cluster only manages membership; muster itself serves the API.
    case membershipOnly
    /// Real API servers run beside the nodes.
    case servers(ready: Int, total: Int)
  }
  /// How the report was obtained.
  package enum Basis: Hashable, Sendable {
    /// The leader confirmed that nothing newer was committed.
    case confirmed
    /// The answering node's own state, with the time since it last heard from a leader; nil
    /// if it never did.
    case local(sinceLeader: Duration?)
    /// Replayed from the log up to a chosen index, without live observations.
    case replayed
  }

  package var highAvailability: HighAvailability
  package var datastore: DatastoreNodes
  package var kubernetes: Kubernetes
  package var cluster: ClusterID
  package var incarnation: UInt64
  /// The leader's name; nil if there is none or it is out of contact.
  package var leader: String?
  package var term: UInt64
  /// The last event that the report includes, and its time.
  package var index: UInt64
  package var time: Timestamp
  package var nodes: NodeTable
  /// The answering node's name; nil for a replayed state.
  package var answeredBy: String?
  package var basis: Basis
  /// The change in progress, in words; nil if there is none.
  package var pending: String?
  /// What is wrong with control-plane nodes, as recorded and as observed.
  package var problems: [NodeProblem]
  /// Why no leader is elected, in words; nil if there is a leader, or if simply too few nodes are
  /// in contact.
  package var stalledElection: String?
  /// Problems that running nodes detected and the log does not record.
  package private(set) var alerts: [Alert] = []
  /// The condition of the Kubernetes datastore; nil for a replayed state.
  package private(set) var datastoreCondition: DatastoreCondition?
  /// What the operator most likely needs to do; nil if nothing, or for a replayed state.
  package var next: String?
  /// How far recorded time is ahead of this clock; nil within usual differences.
  package var timeAhead: Duration?
  /// The enabled add-ons; nil if the cluster has no settings.
  package private(set) var addOns: [AddOn]?
  /// The rollout that has not ended, or that has left work to do, in a sentence.
  package private(set) var rollout: String?
  /// The flags in `args/` by which nodes differ.
  package private(set) var differences: [String] = []
  /// Who holds the address of the API, and which machines are down, each in a sentence.
  private(set) var failover: [String] = []
  /// Nil for a replayed state.
  package var backup: BackupReport?
  /// What the loss of a node would cost of its volumes, in a sentence for each.
  package var stakes: [String] = []

  /// From this difference on, an earlier leader's clock must have been ahead.
  package static let timeAheadLimit: Duration = .seconds(10)

  /// Adds what running nodes detected. The next step becomes the fix for a failure of the
  /// datastore, or else for the first alert. A missing voter is more urgent than a warning or a
  /// component, whose alert may even outlive its node.
  package mutating func add(_ alerts: [Alert], datastore: DatastoreCondition? = nil) {
    self.alerts += alerts
    datastoreCondition = datastore
    let areVotersWell = highAvailability.uncounted.isEmpty
    var fixes = datastore?.failures.compactMap(\.fix) ?? []
    fixes += alerts.filter { areVotersWell || !$0.isAboutKubernetes }.map(\.fix)
    if areVotersWell { fixes += datastore?.remarks.compactMap(\.fix) ?? [] }
    next = fixes.first ?? next
  }

  /// Marks the worker that asked. It refuses commands that change the cluster, so the next step
  /// names the node that answers. `muster doctor` runs anywhere, and its advice names a node.
  package mutating func address(toWorker worker: NodeID) {
    nodes.markCaller(worker)
    guard let advice = next, let answeredBy, !advice.hasPrefix("on "), !advice.contains(": on "),
      advice.replacing("muster doctor", with: "").contains("muster ")
    else { return }
    next = "on \(answeredBy): \(advice)"
  }

  /// - Parameters:
  ///   - now: the reference time for ages.
  ///   - health: nil for a replayed state.
  ///   - suspicions: how nodes came under suspicion, as far as known.
  ///   - roleChanges: when nodes were last promoted or demoted, as far as known.
  ///   - realAPIServers: whether the nodes run Kubernetes' own API servers, even if the log does
  ///     not say so.
  package init(
    _ state: Cluster, now: Timestamp, observedHealth health: ObservedHealth?, basis: Basis,
    suspicions: [NodeID: Suspicion] = [:], roleChanges: [NodeID: Timestamp] = [:],
    realAPIServers: Bool = false
  ) {
    highAvailability = HighAvailability(state, observedHealth: health)
    datastore = DatastoreNodes(state)
    let servers = state.apiServers
    kubernetes =
      realAPIServers || servers.contains(where: \.record.hasKubernetes)
      ? .servers(
        ready: servers.count { $0.servesKubernetes(health) }, total: servers.count)
      : .membershipOnly
    cluster = state.id
    incarnation = state.incarnation
    leader = health?.hasLeader == false ? nil : state.leader.map { state.name(of: $0) }
    term = state.term
    index = state.lastIndex
    time = state.lastTime
    nodes = NodeTable(state, now: now, observedHealth: health)
    answeredBy = health.map { state.name(of: $0.observer) }
    self.basis = basis
    problems = NodeProblem.all(state, now: now, observedHealth: health, suspicions: suspicions)
    stalledElection = health?.stalledElection?.sentence(in: state)
    if let health {
      nodes.markStarting(in: state, now: now, roleChanges: roleChanges)
      next =
        health.stalledElection?.remedy(in: state)
        ?? NextStep(state, highAvailability, nodes, health, now: now).advice
      let ahead = state.lastTime - now
      timeAhead = ahead > StatusReport.timeAheadLimit ? ahead : nil
    }
    let shown = state.setup.hasUnfinishedKey ? state.setup.rollout : state.setup.openRollout
    rollout = shown.map { RolloutView($0, in: state, health: health).sentence }
    differences = state.setup.differences(in: state)
    failover = Self.failover(in: state)
    if state.setup.since != nil { addOns = AddOn.allCases.filter(state.setup.has) }
    if state.setup.openRollout?.isMoving == false, health != nil {
      next = next ?? "muster rollout resume, or muster rollout abort"
    }
    if let departure = state.departure {
      pending =
        "\(state.name(of: departure.node)) \(departure.kind.verb) (since index \(departure.index))"
    } else if let joint = state.joint {
      pending = "the voters are changing (since index \(joint.index))"
    }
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
