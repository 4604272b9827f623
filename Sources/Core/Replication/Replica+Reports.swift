// The reports between the leader and the other nodes, and the details that `status` takes from
// them. They are never recorded.

import Basics
import Membership
package import Projections
import Raft

extension Replica {
  /// The observation as of the last input, with each node's last contact and lag.
  package var observedHealth: ObservedHealth {
    let reportAge = lastLeaderReport.map { now.monotonic.elapsed(since: $0.at) } ?? .zero
    let age: Duration = isLeader ? .zero : .milliseconds(reportAge.wholeMilliseconds)
    let leaderOnly = leader.map { [PeerObservation(node: $0, silence: 0)] } ?? []
    var byNode: [NodeID: ObservedHealth.NodeObservation] = [:]
    for observed in isLeader ? leaderReport : lastLeaderReport?.observations ?? leaderOnly {
      guard observed.node != options.node, let node = cluster.node(observed.node) else { continue }
      let silence = Duration.milliseconds(observed.silence) + age
      let timeout = node.isControlPlane ? options.electionTimeout : options.livenessWindow
      byNode[observed.node] = ObservedHealth.NodeObservation(
        ready: silence < timeout + .seconds(1), contactAge: silence,
        index: observed.lag.map { cluster.lastIndex - min(cluster.lastIndex, $0) },
        isLinkClosed: observed.unhealthyReason == .link)
    }
    var health = ObservedHealth(
      observer: options.node, observation: observation, observations: byNode, age: age,
      stalledElection: stalledElection)
    health.lacksRoles = lacksRoles
    return health
  }

  /// Whether the leader has yet to report on all current voters. It does so within a second, except
  /// for voters that it has no contact with.
  package var awaitsLeaderReport: Bool {
    guard !isLeader, raft.leader != nil else { return false }
    guard let lastLeaderReport, lastLeaderReport.index >= rolesIndex else { return true }
    let observation = observation
    return cluster.voters.contains { observation[$0] == .unknown }
  }

  // MARK: Sending

  /// When the next report is due.
  var nextReport: Instant { roleReconciler.lastReport.nextMultiple(of: .seconds(1)) }

  /// Sends a report once a second, and when there is news. A leader tells all control-plane nodes
  /// what it observes. Others tell the leader of their own health and of workers in contact.
  mutating func sendReport() {
    let hasNews = takeDatastoreNews()
    guard takeCaughtUpArrivals() || hasNews || now.monotonic >= nextReport else { return }
    if isLeader {
      roleReconciler.lastReport = now.monotonic
      guard cluster.activeCount > 1 else { return }
      let report = leaderReport
      for node in cluster.controlPlane where node.id != options.node {
        effects.frames.append(.init(to: node.id, frame: .observed(report, clock: ownWall)))
      }
    } else if let leader {
      roleReconciler.lastReport = now.monotonic
      var report = roleReconciler.unreportedWorkers.sorted().map {
        PeerObservation(node: $0, silence: 0)
      }
      report.append(
        PeerObservation(
          node: options.node, silence: 0, isHealthy: !isDiskStalled,
          unhealthyReason: ownCondition.reportedReason))
      effects.frames.append(.init(to: leader, frame: .observed(report, clock: ownWall)))
      roleReconciler.unreportedWorkers = []
    }
  }

  /// Returns whether the last report is outdated about datastores, or went to another leader.
  private mutating func takeDatastoreNews() -> Bool {
    guard cluster.datastore != nil else { return false }
    var fit: Set<NodeID> = ownCondition == .fit ? [options.node] : []
    if isLeader {
      let caughtUp = datastores.own(at: now.monotonic)?.caughtUp
      for (peer, condition) in datastores.peers where condition == .fit {
        if caughtUp?.contains(peer.rawValue) != false { fit.insert(peer) }
      }
    }
    defer { roleReconciler.reportedDatastores = (leader, fit) }
    return roleReconciler.reportedDatastores != (leader, fit)
  }

  /// Returns whether a peer has caught up since it connected. Its `status` waits for a report.
  private mutating func takeCaughtUpArrivals() -> Bool {
    guard isLeader, !roleReconciler.arrivals.isEmpty else { return false }
    let caughtUp = leaderObservation().nodes(where: \.hasEvents)
    defer { roleReconciler.arrivals.subtract(caughtUp) }
    return !roleReconciler.arrivals.isDisjoint(with: caughtUp)
  }

  /// What this leader says about itself, and about all nodes that it has heard from.
  private var leaderReport: [PeerObservation] {
    let observation = leaderObservation()
    return cluster.nodes.compactMap { node in
      let isOwn = node.id == options.node
      let progress = raft.progress(of: node.id.rawValue)
      let peerContact =
        node.isControlPlane
        ? raft.contactTime(of: node.id.rawValue) : roleReconciler.workerContacts[node.id]
      guard let contact = isOwn ? now.monotonic : peerContact else { return nil }
      let fitness = observation[node.id]
      var observed = PeerObservation(
        node: node.id, silence: UInt64(now.monotonic.elapsed(since: contact).wholeMilliseconds),
        lag: progress.map { raft.commitIndex - min(raft.commitIndex, $0.match) },
        isHealthy: fitness == .fit,
        skew: (isOwn ? clockOffsets.skew : clockOffsets.skew(of: node.id))?.wholeMilliseconds,
        unhealthyReason: fitness == .silent && progress?.state == .probe
          ? .link : fitness.reportedReason)
      observed.isSlow = fitness == .slow
      observed.isTroubled = observation.troubled.contains(node.id)
      if isOwn { observed.rolesIndex = rolesIndex }
      return observed
    }
  }

  // MARK: Receiving

  /// Handles another node's report. A leader learns about workers from it, other nodes about all
  /// nodes.
  mutating func receiveReport(_ observations: [PeerObservation], from node: NodeID) {
    if isLeader {
      clockOffsets.computeSkew(voters: cluster.voters, own: options.node, at: now.monotonic)
      for observed in observations {
        if observed.node == node {
          if observed.isHealthy {
            roleReconciler.stalledPeers.remove(node)
          } else {
            roleReconciler.stalledPeers.insert(node)
          }
          let condition = DatastoreProgress.Condition(reportedAs: observed.unhealthyReason)
          if datastores.peers.updateValue(condition, forKey: node) != condition {
            roleReconciler.isCheckDue = true
          }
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
