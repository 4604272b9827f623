/// What works in a cluster, and what it may lose. The choice of voters, every report, every preview
/// and the recorder ask this one function, so they agree.
///
/// A voter *counts* if it is observed as fit, and the log has no doubt about it. Only such voters
/// promise anything. A voter that does not count may still acknowledge, and so keep the cluster
/// working.
package struct Verdict: Codable, Hashable, Sendable {
  /// The margin of the voters that count.
  package let counted: FaultTolerance
  /// The margin of the voters that acknowledge events, or are not observed yet.
  private let acknowledging: FaultTolerance
  /// Whether a majority acknowledges writes in both Raft groups, however slowly.
  package let acknowledgesWrites: Bool
  /// Whether the datastore is full, or refuses its clients.
  package let refusesWrites: Bool
  /// Whether both groups take writes.
  package let takesWrites: Bool
  /// The nodes whose API server is ready, in the order of joining; nil unless muster runs
  /// Kubernetes.
  package let readyAPIServers: [NodeID]?
  /// The voters that are not observed yet, and about which the log has no doubt; sorted.
  package let unobserved: [NodeID]

  /// Judges the cluster's voters.
  package init(_ cluster: Cluster, _ observation: Observation) {
    self.init(cluster, observation, voters: cluster.voters, outgoing: cluster.outgoingVoters)
  }

  /// Judges other voters than the cluster has. `outgoing` is the old half of a joint configuration.
  package init(
    _ cluster: Cluster, _ observation: Observation, voters: [NodeID], outgoing: [NodeID] = []
  ) {
    let all = Set(voters + outgoing)
    func tolerance(_ counts: (NodeID) -> Bool) -> FaultTolerance {
      FaultTolerance(voters: voters, outgoing: outgoing, healthy: all.filter(counts))
    }
    counted = tolerance { id in
      guard observation[id] == .fit, let member = cluster.node(id) else { return false }
      // The leader is alive, and so is an observer without a leader, even if the log suspects it.
      let isAlive = !member.isSuspected || id == cluster.leader || !observation.hasLeader
      return isAlive && member.replicaLostSince == nil
    }
    acknowledging = tolerance {
      observation.hasLeader && (observation[$0].acknowledgesEvents || observation[$0] == .unknown)
    }
    acknowledgesWrites =
      observation.hasLeader && tolerance { observation[$0].acknowledgesWrites }.hasQuorum
    refusesWrites = observation.refusesWrites ?? (cluster.troubles[.refusal] != nil)
    // A voter with a full disk is unfit, but acknowledges writes while its request log has room.
    let isCommitting = observation.isCommitting && acknowledging.hasQuorum
    takesWrites = (acknowledgesWrites || isCommitting) && !refusesWrites
    readyAPIServers =
      cluster.runsKubernetes
      ? cluster.apiServers.filter {
        observation.isAPIReady(on: $0) && observation[$0.id] != .silent
      }
      .map(\.id) : nil
    unobserved = all.filter { observation[$0] == .unknown && cluster.node($0)?.isHealthy == true }
      .sorted()
  }

  /// Whether the API of Kubernetes answers; true unless muster runs Kubernetes.
  package var servesAPI: Bool { readyAPIServers?.isEmpty != true }

  /// Whether users can change the cluster and its objects.
  package var isWorking: Bool { takesWrites && servesAPI }

  /// How many more nodes, whichever they are, may fail without stopping either group or the API.
  /// Each voter that counts has a copy of the objects.
  package var canLose: Int { canLose(with: counted) }

  /// Returns the same for another margin of the voters.
  package func canLose(with voters: FaultTolerance) -> Int {
    refusesWrites ? 0 : max(0, min(voters.canLose, (readyAPIServers?.count ?? .max) - 1))
  }

  /// Whether there are at least three voters, and any one more may fail.
  package var isHighlyAvailable: Bool { counted.halves[0].voters.count >= 3 && canLose >= 1 }

  /// Whether the membership can commit events, as far as is known.
  package var quorumHeld: Bool { acknowledging.hasQuorum }

  /// The voters whose loss alone would stop the cluster, sorted.
  package var criticalVoters: [NodeID] { (counted.hasQuorum ? counted : acknowledging).critical }

  /// Those voters, and the node with the only ready API server; sorted.
  package var critical: [NodeID] {
    guard let readyAPIServers, readyAPIServers.count == 1, quorumHeld else { return criticalVoters }
    return Set(criticalVoters + readyAPIServers).sorted()
  }

  /// The voters that do not count, sorted.
  package var uncounted: [NodeID] {
    Set(counted.halves.flatMap(\.voters)).subtracting(counted.healthy).sorted()
  }
}

extension Trouble.Key {
  /// The datastore is full, or refuses its clients.
  package static let refusal: Trouble.Key = .init("datastore", of: Trouble.wholeCluster)
}

extension Trouble {
  /// Whether the verdict depends on it.
  package var limitsAvailability: Bool { fitness != nil || key == .refusal }
}
