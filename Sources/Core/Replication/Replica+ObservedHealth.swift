// What this node observes of the others, for `status`. It is never recorded, and no decision uses
// it.

import Basics
package import Membership
package import Projections
import Raft
import Schema

extension Replica {
  /// The health of the nodes as of the last input. A leader reports its own contacts. Any other
  /// node repeats the leader's last report, with its age.
  package var observedHealth: ObservedHealth {
    let observations =
      isLeader ? leaderObservations : (lastLeaderReport?.observations ?? ownObservations)
    let reportAge = lastLeaderReport.map { now.monotonic.elapsed(since: $0.at) } ?? .zero
    let age: Duration = isLeader ? .zero : .milliseconds(reportAge.wholeMilliseconds)
    var byNode: [NodeID: ObservedHealth.NodeObservation] = [:]
    var healthy: Set<NodeID> = []
    var unhealthyReasons: [NodeID: UnhealthyReason] = [:]
    for observed in observations {
      if observed.isHealthy { healthy.insert(observed.node) }
      unhealthyReasons[observed.node] = observed.unhealthyReason
      guard observed.node != options.node, let node = cluster.node(observed.node) else { continue }
      let silence = Duration.milliseconds(observed.silence) + age
      let timeout =
        node.isControlPlane ? options.electionTimeout : options.livenessWindow
      byNode[observed.node] = ObservedHealth.NodeObservation(
        ready: silence < timeout + .seconds(1), contactAge: silence,
        index: observed.lag.map { cluster.lastIndex - min(cluster.lastIndex, $0) })
    }
    return ObservedHealth(
      observer: options.node, hasLeader: raft.leader != nil && !raft.isLeaderOverdue,
      healthyVoters: healthy, observations: byNode,
      unobserved: unobserved(besides: byNode), unhealthyReasons: unhealthyReasons, age: age,
      stalledElection: stalledElection)
  }

  /// Returns the control-plane nodes whose health is not known yet. After a grace period, a node
  /// missing from the leader's report is out of contact instead.
  private func unobserved(besides observed: [NodeID: ObservedHealth.NodeObservation]) -> Set<NodeID>
  {
    guard raft.leader != nil else { return [] }
    let leaderAge = now.monotonic.elapsed(since: leaderSince)
    let isEarly =
      leaderAge < options.electionTimeout + .seconds(1)
      || !isLeader && lastLeaderReport == nil
    let others = cluster.controlPlane.map(\.id).filter { id in
      let isNew = promotions[id].map { now.monotonic < $0 + options.livenessWindow } ?? false
      return id != options.node && observed[id] == nil && (isEarly || isNew)
    }
    return Set(others)
  }

  /// An estimate of what the leader observes, to predict its answer. No decision uses it.
  package var estimatedObservation: Observation {
    let health = observedHealth
    let limit = options.livenessWindow
    let alive = health.observations.filter { $0.value.contactAge.map { $0 < limit } ?? false }
    let ready = health.observations.filter(\.value.ready)
    return Observation(
      reachable: Set(ready.keys).union([options.node]), caughtUp: health.healthyVoters,
      alive: Set(alive.keys).union([options.node]), formats: eventFormats,
      clock: now.wall)
  }

  /// The newest event schema that this node and its peers read.
  var eventFormats: [NodeID: UInt32] {
    var formats = peerRecords.formats
    formats[options.node] = UInt32(EventType.newestFormat)
    return formats
  }

  /// Whether the leader has yet to report on all current voters. It does so within a second, except
  /// for voters that it has no contact with.
  package var awaitsLeaderReport: Bool {
    guard !isLeader, raft.leader != nil else { return false }
    guard let lastLeaderReport, lastLeaderReport.index >= rolesIndex else { return true }
    return !observedHealth.unobserved.isDisjoint(with: cluster.voters)
  }

  /// What a node knows before the leader's first report: its own health, and that there is a
  /// leader.
  private var ownObservations: [PeerObservation] {
    [options.node, leader].compactMap { $0 }.map {
      let reason = $0 == options.node ? ownUnhealthyReason : nil
      return PeerObservation(
        node: $0, silence: 0, isHealthy: reason == nil, unhealthyReason: reason)
    }
  }

  private var ownUnhealthyReason: UnhealthyReason? {
    isDiskUnfit ? .disk : countsInDatastore(options.node) ? nil : .datastore
  }

  /// What a leader observes of all nodes, itself included.
  var leaderObservations: [PeerObservation] {
    let observation = roleReconciler.observation(of: self)
    return cluster.nodes.compactMap { node in
      if node.id == options.node {
        let durable = raft.progress(of: options.node.rawValue)?.match ?? 0
        return PeerObservation(
          node: node.id, silence: 0, lag: raft.commitIndex - min(raft.commitIndex, durable),
          isHealthy: ownUnhealthyReason == nil, skew: clockOffsets.skew?.wholeMilliseconds,
          unhealthyReason: ownUnhealthyReason)
      }
      let contact =
        node.isControlPlane
        ? raft.contactTime(of: node.id.rawValue) : roleReconciler.workerContacts[node.id]
      guard let last = contact else { return nil }
      let match = raft.progress(of: node.id.rawValue)?.match
      return PeerObservation(
        node: node.id, silence: UInt64(now.monotonic.elapsed(since: last).wholeMilliseconds),
        lag: match.map { raft.commitIndex - min(raft.commitIndex, $0) },
        isHealthy: observation.caughtUp.contains(node.id) && countsInDatastore(node.id),
        skew: clockOffsets.skew(of: node.id)?.wholeMilliseconds,
        unhealthyReason: unhealthyReason(of: node.id))
    }
  }

  /// Returns why a peer does not count as healthy, apart from silence and lag, as the leader knows
  /// it.
  private func unhealthyReason(of node: NodeID) -> UnhealthyReason? {
    guard let progress = raft.progress(of: node.rawValue) else { return nil }
    if progress.abstains { return .forgotten }
    if roleReconciler.unfitDisks.contains(node) { return .disk }
    return progress.state == .probe ? .link : countsInDatastore(node) ? nil : .datastore
  }

  /// Handles another node's report. A leader learns about workers from it, other nodes about all
  /// nodes.
  mutating func receiveReport(_ observations: [PeerObservation], from node: NodeID) {
    if isLeader {
      clockOffsets.computeSkew(voters: cluster.voters, own: options.node, at: now.monotonic)
      for observed in observations {
        if observed.node == node {
          if observed.isHealthy {
            roleReconciler.unfitDisks.remove(node)
          } else {
            roleReconciler.unfitDisks.insert(node)
          }
          datastores.peers[node] = .init(reportedAs: observed.unhealthyReason)
          continue
        }
        let at = now.monotonic - .milliseconds(observed.silence)
        roleReconciler.workerContacts[observed.node] = max(
          roleReconciler.workerContacts[observed.node] ?? .zero, at)
      }
    } else if node == leader {
      lastLeaderReport = (observations, now.monotonic, cluster.lastIndex)
      for observed in observations {
        if observed.node == options.node {
          clockOffsets.adopt(skew: observed.skew.map { .milliseconds($0) })
        } else if let lag = observed.lag {
          // The leader's commit index is at least the one here.
          peerRecords.update(
            observed.node, committed: raft.commitIndex - min(raft.commitIndex, lag))
        }
      }
    }
  }
}
