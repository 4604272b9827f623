// What one node observes now, as opposed to what the log records. Views take it as an option and
// mark what came from it; without it they work for any index.

package import Membership

/// What the answering node observes of the cluster.
package struct ObservedHealth: Hashable, Sendable {
  /// What is observed of one node.
  package struct NodeObservation: Hashable, Sendable {
    /// Whether it was in contact recently.
    package var ready: Bool
    /// The time since the last contact; nil if there was none.
    package var contactAge: Duration?
    /// The last log index that it is known to have; nil if unknown, as for workers.
    package var index: UInt64?
    package init(ready: Bool, contactAge: Duration? = nil, index: UInt64? = nil) {
      self.ready = ready
      self.contactAge = contactAge
      self.index = index
    }
  }

  /// The observing node.
  package var observer: NodeID
  /// Whether the observer heard from a leader within two election timeouts. A leader must have
  /// heard from a quorum.
  package var hasLeader: Bool
  /// The voters, of both halves of a joint configuration, that are in contact, caught up and able
  /// to write.
  package var healthyVoters: Set<NodeID>
  /// What is observed of the other nodes. The observer itself may be missing.
  package var observations: [NodeID: NodeObservation]
  /// Control-plane nodes that are not observed yet: the leader is new, or has sent no report here
  /// yet. They count neither as healthy nor as unreachable.
  package var unobserved: Set<NodeID>
  /// Why control-plane nodes, the observer included, do not count; plain loss of contact is not
  /// listed.
  package var unhealthyReasons: [NodeID: UnhealthyReason]
  /// The age of these observations.
  package var age: Duration
  /// Why no leader is elected; nil if there is one, or if nodes are simply unreachable.
  package var stalledElection: StalledElection?
  /// Nil unless muster runs Kubernetes.
  package var kubernetes: ObservedKubernetes?

  package init(
    observer: NodeID, hasLeader: Bool, healthyVoters: Set<NodeID>,
    observations: [NodeID: NodeObservation] = [:],
    unobserved: Set<NodeID> = [], unhealthyReasons: [NodeID: UnhealthyReason] = [:],
    age: Duration = .zero,
    stalledElection: StalledElection? = nil
  ) {
    self.observer = observer
    self.hasLeader = hasLeader
    self.healthyVoters = healthyVoters
    self.observations = observations
    self.unobserved = unobserved
    self.unhealthyReasons = unhealthyReasons
    self.age = age
    self.stalledElection = stalledElection
  }
}
