package import FeatureKit
package import Membership
package import NodeKit
package import Platform
package import Projections
import Replay
import Replication

extension DatastoreMember: DatastoreAccess {}

extension ControlPlane: ControlPlaneAccess, HookLogSource {
  package var observation: NodeObservation? { kubernetes.value }
  package var objects: any DatastoreAccess { datastore }
  package func isLeading() async -> Bool { await driver.withReplica(\.isLeader) }

  package func hasQuorum() async -> Bool {
    // A follower whose disk takes no writes gets no events, as if it were cut off.
    let isStalled = await driver.withReplica {
      !$0.isLeader && $0.observation[$0.options.node] == .stalled
    }
    guard hasLeader, !isStalled else { return false }
    return await availability()?.quorumHeld ?? true
  }

  package func takesWrites() async -> Bool { await availability()?.verdict.takesWrites == true }

  package func unfitness() async -> String? { await driver.withReplica(\.unfitness) }

  package func makeIncidentFeed() -> any IncidentFeed { LogIncidentFeed(node: self) }

  package func actor(ofEvent index: UInt64) throws -> String {
    var actor = ""
    try EventHistory(LogSource(log, applied: max(index, appliedIndex))).walk(
      from: index, through: index
    ) { recorded, _, _ in
      actor = recorded.envelope.actor
      return false
    }
    return actor
  }

  package var memberDirectory: MemberDirectory { appliedState.directory }
  package var applied: VersionSignal { appliedState.applied }
  package func cluster() async -> Cluster { await driver.withReplica(\.cluster) }

  package func confirm(within limit: Duration) async -> Bool {
    await driver.confirm(timeout: limit, endsIfCancelled: true)
  }

  package var appliedIndex: UInt64 { appliedState.appliedIndex }
  package var members: [MemberDirectory.Entry] { Array(appliedState.directory.members) }
  package var hasLeader: Bool { appliedState.leader != nil }
  package var timeWithoutLeader: Duration { appliedState.timeWithoutLeader }

  package func observedState() async -> (Cluster, ObservedHealth) {
    await driver.withReplica { ($0.cluster, $0.observedHealth) }
  }

  package func waitForEvent(after index: UInt64, timeout: Duration) async {
    await appliedState.applied.wait(above: index, timeout: timeout)
  }

  /// Nil until the leader has reported on the other nodes, since it could be false.
  package func availability() async -> HighAvailability? {
    await driver.withReplica {
      $0.awaitsLeaderReport ? nil : HighAvailability($0.cluster, observedHealth: $0.observedHealth)
    }
  }

  /// Returns the same, but gives a new leader a second to hear from the datastores of its peers.
  /// Until then it counts none of them.
  package func settledAvailability() async -> HighAvailability? {
    let deadline = Deadline(after: .seconds(1))
    var current = await availability()
    while hasLeader, current?.verdict.acknowledgesWrites == false, !deadline.hasPassed {
      await applied.wait(above: appliedIndex, timeout: .milliseconds(100))
      current = await availability()
    }
    return current
  }

  /// Returns the state, and all that this node observes now.
  package func observed() async -> (cluster: Cluster, health: ObservedHealth) {
    var (cluster, health) = await driver.withReplica { ($0.cluster, $0.observedHealth) }
    if cluster.runsKubernetes {
      let observed = kubernetes.value?.observed(in: cluster)
      health.add(
        observed ?? ObservedKubernetes(nodes: .unknown("the agent is starting")), in: cluster)
    }
    return (cluster, health)
  }
}

// A leader of an older version never answers a request that it does not know, and drops the fields
// that it does not know. So the node that is asked looks at the versions itself.
extension ReplicaDriver {
  /// Returns the refusal of a request that a control-plane node is too old for; nil if none is.
  package func outdated(_ request: Request) async -> Refusal? {
    await withReplica { replica in
      do throws(Refusal) {
        _ = try replica.cluster.decide(
          request, fingerprint: request.command.fingerprint, at: replica.time,
          observation: replica.observation)
      } catch {
        if case .versionTooOld = error { return error }
      }
      return nil
    }
  }
}
