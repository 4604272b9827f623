// The one place that judges the fitness of nodes. A leader judges by its contacts and by what each
// node reports of itself. Any other node repeats the leader's last report.

import Basics
package import Membership
import Raft

extension Replica {
  /// How many events a node may lack, and still count as caught up.
  private static let caughtUpLag: UInt64 = 256

  /// What the leader observes, as far as this node knows.
  package var observation: Observation {
    isLeader ? leaderObservation(workers: true) : followerObservation
  }

  // MARK: This node

  /// Whether the log's disk is full, or a write takes an election timeout longer than is usual for
  /// it. Under overload the limit grows: all nodes write slowly then, and a handover would fail.
  var isDiskStalled: Bool {
    let usual = slowDiskDetector.lastSync * 2 + .nanoseconds(4 * raft.extraTimeout)
    let limit = options.electionTimeout + min(usual, SlowDiskDetector.limit)
    return diskFull || slowDiskDetector.waitingTime(at: now.monotonic) > limit
  }

  /// The condition of this node's datastore. A slow disk below the log makes a fit one slow.
  var ownCondition: DatastoreProgress.Condition {
    // A node that stops must get no vote.
    if isStopping, !isLeader, !raft.configuration.isVoter(options.node.rawValue) { return .unfit }
    let condition = datastoreCondition(of: options.node)
    return condition == .fit && slowDiskDetector.isTooSlow(at: now.monotonic) ? .slow : condition
  }

  private var ownFitness: Fitness { isDiskStalled ? .stalled : Fitness(ownCondition) }

  // MARK: A leader

  /// Returns what this leader observes.
  /// - Parameter workers: Whether to include workers, of which there may be thousands.
  func leaderObservation(workers: Bool = false) -> Observation {
    var observation = Observation(
      fitness: [options.node: ownFitness], alive: [options.node], formats: eventFormats,
      clock: now.wall)
    observation.troubled = roleReconciler.troubles.troubled
    observation.isLeaderStopping = isStopping
    observation.isCommitting = datastores.own(at: now.monotonic)?.isCommitting == true
    for id in cluster.controlPlane.map(\.id) where id != options.node {
      guard let progress = raft.progress(of: id.rawValue), progress.lastContact != nil else {
        observation[id] = fitness(ofUnheard: id)
        continue
      }
      observation[id] = fitness(of: id, progress)
      if isRecent(progress.contactTime) { observation.alive.insert(id) }
    }
    guard workers else { return observation }
    for (id, contact) in roleReconciler.workerContacts where isRecent(contact) {
      observation.alive.insert(id)
    }
    return observation
  }

  private func isRecent(_ contact: Instant) -> Bool {
    now.monotonic.elapsed(since: contact) < options.livenessWindow
  }

  private func fitness(of peer: NodeID, _ progress: Progress) -> Fitness {
    if now.monotonic >= progress.contactTime + options.electionTimeout { return .silent }
    if progress.abstains { return .abstaining }
    if roleReconciler.stalledPeers.contains(peer) { return .stalled }
    if progress.state != .replicate { return .unlinked }
    if progress.match + Self.caughtUpLag < raft.lastIndex { return .behind }
    // If this node leads the datastore, too, it knows better than the peer what that one lacks.
    let caughtUp = datastores.own(at: now.monotonic)?.caughtUp
    if caughtUp?.contains(peer.rawValue) == false { return .noDatastore }
    return Fitness(datastoreCondition(of: peer))
  }

  /// Returns the fitness of a node that the leader has not heard from: unknown during a grace
  /// period after an election or the node's promotion, and then silent.
  private func fitness(ofUnheard node: NodeID) -> Fitness {
    let isEarly = now.monotonic < leaderSince + options.electionTimeout + .seconds(1)
    return isEarly || promotions[node].map(isRecent) == true ? .unknown : .silent
  }

  /// The newest event schema that this node and its peers read.
  private var eventFormats: [NodeID: UInt32] {
    var formats = peerRecords.formats
    formats[options.node] = UInt32(EventType.newestFormat)
    return formats
  }

  // MARK: Any other node

  /// Whether the leader has reported a change of roles that this node has not applied, as when its
  /// disk hangs. The voters that it knows are then no basis for a verdict.
  var lacksRoles: Bool {
    lastLeaderReport?.observations.contains { $0.rolesIndex > cluster.lastIndex } ?? false
  }

  private var followerObservation: Observation {
    let own = options.node
    var observation = Observation(
      fitness: [own: ownFitness], alive: [own], formats: eventFormats, clock: now.wall)
    guard let leader, !raft.isLeaderOverdue else {
      observation.hasLeader = false
      return observation
    }
    let peers = cluster.controlPlane.map(\.id).filter { $0 != own }
    guard let report = lastLeaderReport else {
      for peer in peers { observation[peer] = peer == leader ? .fit : .unknown }
      observation.alive.insert(leader)
      return observation
    }
    for peer in peers { observation[peer] = fitness(ofUnheard: peer) }
    // A new leader gives every node the full time, whether it has heard from it or not.
    if isRecent(leaderSince) { observation.alive.formUnion(peers) }
    for observed in report.observations {
      let id = observed.node
      if isRecent(report.at - .milliseconds(observed.silence)) { observation.alive.insert(id) }
      if observed.isTroubled { observation.troubled.insert(id) }
      guard cluster.node(id)?.isControlPlane == true else { continue }
      observation[id] = Fitness(observed, timeout: options.electionTimeout)
    }
    if lacksRoles { for peer in peers { observation[peer] = .unknown } }
    return observation
  }
}

extension Fitness {
  /// Creates the fitness of a node whose part in the membership is well.
  fileprivate init(_ condition: DatastoreProgress.Condition) {
    self = condition == .fit ? .fit : condition == .slow ? .slow : .noDatastore
  }

  /// Reads a leader's report on a node.
  fileprivate init(_ observed: PeerObservation, timeout: Duration) {
    self =
      switch observed.unhealthyReason {
      case _ where observed.isHealthy: .fit
      case _ where .milliseconds(observed.silence) >= timeout: .silent
      case .forgotten: .abstaining
      case .disk: .stalled
      case .link: .unlinked
      case .datastore: observed.isSlow ? .slow : .noDatastore
      case nil: .behind
      }
  }

  /// How a leader's report names it.
  var reportedReason: UnhealthyReason? {
    switch self {
    case .slow, .noDatastore: .datastore
    case .unlinked: .link
    case .stalled: .disk
    case .abstaining: .forgotten
    case .fit, .behind, .silent, .unknown: nil
    }
  }
}
