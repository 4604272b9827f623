package import Basics
package import Membership

/// Everything that a `StatusReport` is built from. The agent gathers the facts of the present, and
/// the history those of a past moment.
package struct StatusFacts: Sendable {
  // MARK: From the log

  package var cluster: Cluster
  package var basis: StatusReport.Basis
  /// The reference time for ages.
  package var now: Timestamp
  /// How nodes came under suspicion, as far as known.
  package var suspicions: [NodeID: Suspicion] = [:]
  /// When nodes were last promoted or demoted, as far as known.
  package var roleChanges: [NodeID: Timestamp] = [:]
  /// What held at the moment in question; nil for the present.
  package var past: PastAvailability?

  // MARK: From running nodes

  /// Nil for a replayed state.
  package var observedHealth: ObservedHealth?
  /// The nodes with an open link to the answering node.
  package var linked: Set<NodeID> = []
  /// The condition of the Kubernetes datastore; nil for a replayed state.
  package var datastore: DatastoreCondition?
  /// The conditions that fail.
  package var alerts: [Alert] = []
  /// Failing hooks, unfinished commands and doubtful options, as their nodes report them.
  package var reportedProblems: [NodeProblem] = []
  /// Whether the nodes run Kubernetes' own API servers, even if the log does not say so.
  package var hasRealAPIServers = false
  /// Nil for a replayed state.
  package var backup: BackupReport?
  /// What the loss of a node would cost of its volumes, in a sentence for each.
  package var stakes: [String] = []
  /// The worker that asks for the report; nil if the answering node itself does.
  package var askingWorker: NodeID?

  package init(
    _ cluster: Cluster, now: Timestamp, observedHealth: ObservedHealth?, basis: StatusReport.Basis
  ) {
    self.cluster = cluster
    self.now = now
    self.observedHealth = observedHealth
    self.basis = basis
  }
}

extension ObservedHealth {
  /// Returns this observation with the faults that the datastores have reported directly. The
  /// leader's report has them only a moment later.
  package func including(_ datastore: DatastoreCondition?, in cluster: Cluster) -> ObservedHealth {
    var health = self
    if let datastore { health.observation.refusesWrites = !datastore.refusals.isEmpty }
    for fault in datastore?.failures ?? [] {
      guard let id = fault.node.flatMap({ cluster.node(named: $0) })?.id else { continue }
      let reported: Fitness = fault.isOne(of: .tooSlow) ? .slow : .noDatastore
      health.observation[id] = max(health.observation[id], reported)
    }
    return health
  }
}
