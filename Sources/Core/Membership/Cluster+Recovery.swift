// Overrides a lost quorum. The cluster keeps its id, its workers and its history, and begins a new
// incarnation in which one node decides alone. No leader decides this event: that node appends it
// to its own log while its replica is stopped.

/// An operator made one control-plane node the only voter.
package struct ClusterRecovered: Hashable, Sendable {
  /// Higher than that of any recovery that one of the survivors had agreed to.
  package var incarnation: UInt64
  /// The only voter from here on.
  package var voter: NodeID
  /// The other control-plane nodes that stay members, sorted. They fetch the log again.
  package var followers: [NodeID]
  /// The control-plane nodes that did not answer, sorted. Their keys are never admitted again.
  package var lost: [NodeID]
  /// The last event that was kept.
  package var index: UInt64

  package init(
    incarnation: UInt64, voter: NodeID, followers: [NodeID], lost: [NodeID], index: UInt64
  ) {
    self.incarnation = incarnation
    self.voter = voter
    self.followers = followers
    self.lost = lost
    self.index = index
  }
}

/// The recovery with which an incarnation began.
package struct RecoveryMark: Codable, Hashable, Sendable {
  package var incarnation: UInt64
  /// The index of its `cluster.recovered`.
  package var index: UInt64

  package init(incarnation: UInt64, index: UInt64) {
    self.incarnation = incarnation
    self.index = index
  }
}

extension Cluster {
  /// Returns the event after which `voter` decides alone.
  /// - Parameter answering: the nodes that agreed to it.
  package func recovery(
    by voter: NodeID, with answering: Set<NodeID>, incarnation: UInt64
  ) -> ClusterRecovered {
    let others = controlPlane.map(\.id).filter { $0 != voter }.sorted()
    return ClusterRecovered(
      incarnation: incarnation, voter: voter, followers: others.filter(answering.contains),
      lost: others.filter { !answering.contains($0) }, index: lastIndex)
  }

  /// The nodes that a recovery turned away, and that nobody has removed or replaced since. They may
  /// join again without an invitation.
  package var lostNodes: [Member] {
    guard recovery != nil else { return [] }
    return nodes.filter { !$0.isActive && departed(key: $0.record.key)?.how == .lostInRecovery }
  }

  /// Returns the reason why the cluster cannot be recovered so; nil if it can.
  func contradiction(_ recovered: ClusterRecovered) -> String? {
    if recovered.index != lastIndex {
      return "it follows index \(recovered.index), but the index before it is \(lastIndex)"
    }
    if recovered.incarnation <= incarnation { return "the incarnation is \(incarnation) already" }
    let named = [recovered.voter] + recovered.followers + recovered.lost
    return named.sorted() == controlPlane.map(\.id).sorted()
      ? nil : "it does not name each server once"
  }

  mutating func apply(_ recovered: ClusterRecovered, _ recorded: RecordedEvent) {
    for id in recovered.lost {
      members.update(id) { $0.datastoreRole = nil }
      deactivate(id, .lostInRecovery, recorded)
    }
    for id in [recovered.voter] + recovered.followers {
      members.update(id) {
        $0.datastoreRole = id == recovered.voter ? .voter : nil
        $0.suspectedSince = nil
        $0.replicaLostSince = nil
        $0.voteLentTo = nil
      }
    }
    // A lost event may have used up or revoked any of them.
    revokeAllTokens(recorded)
    restartConsensus(with: recovered.voter, at: recorded.index)
    incarnation = recovered.incarnation
    recovery = RecoveryMark(incarnation: recovered.incarnation, index: recorded.index)
  }
}
