// What one node observes now, as opposed to what the log records. Views take it as an option and
// mark what came from it; without it they work for any index.

package import Membership

/// What the answering node observes of the cluster: the `Observation`, and details for reports.
package struct ObservedHealth: Hashable, Sendable {
  /// What is observed of one node.
  package struct NodeObservation: Hashable, Sendable {
    /// Whether it was in contact recently.
    package var ready: Bool
    /// The time since the last contact; nil if there was none.
    package var contactAge: Duration?
    /// The last log index that it is known to have; nil if unknown, as for workers.
    package var index: UInt64?
    /// Whether it has not answered since its link closed, however recent its last contact is.
    package var isLinkClosed: Bool

    package init(
      ready: Bool, contactAge: Duration? = nil, index: UInt64? = nil, isLinkClosed: Bool = false
    ) {
      self.isLinkClosed = isLinkClosed
      self.ready = ready
      self.contactAge = contactAge
      self.index = index
    }
  }

  /// The observing node.
  package var observer: NodeID
  /// The fitness of the control-plane nodes, the observer included.
  package var observation: Observation
  /// The contacts with the other nodes. The observer itself may be missing.
  package var observations: [NodeID: NodeObservation]
  /// Whether the observer lacks the newest change of roles, so that it cannot judge the others.
  package var lacksRoles = false
  /// The age of these observations.
  package var age: Duration
  /// Why no leader is elected; nil if there is one, or if nodes are simply unreachable.
  package var stalledElection: StalledElection?
  /// Nil unless muster runs Kubernetes.
  package private(set) var kubernetes: ObservedKubernetes?

  package init(
    observer: NodeID, observation: Observation, observations: [NodeID: NodeObservation] = [:],
    age: Duration = .zero, stalledElection: StalledElection? = nil
  ) {
    self.observer = observer
    self.observation = observation
    self.observations = observations
    self.age = age
    self.stalledElection = stalledElection
  }

  /// Adds what is observed of Kubernetes.
  package mutating func add(_ kubernetes: ObservedKubernetes, in cluster: Cluster) {
    self.kubernetes = kubernetes
    guard let ready = kubernetes.readyServers else { return }
    observation.unreadyAPIServers = Set(cluster.apiServers.map(\.id)).subtracting(ready)
  }

  /// Whether the observer heard from a leader within two election timeouts. A leader must have
  /// heard from a quorum.
  package var hasLeader: Bool { observation.hasLeader }

  /// The control-plane nodes that are not observed yet. They are neither fit nor unreachable.
  package var unobserved: Set<NodeID> { observation.nodes { $0 == .unknown } }
}
