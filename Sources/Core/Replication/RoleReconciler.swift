// Reconciles the nodes' roles and health with what the leader observes. The leader also hands over
// here if it is unfit, or its clock is wrong.
//
// The leader requests one change at a time, like any other client, so the events record what it did
// and why.
//
// Contacts are damped. By default a node is suspected after ten seconds without contact and
// recovers after ten seconds of contact. A new leader suspects no node sooner than that. A node
// that flaps needs longer to recover (`Member.recoveryFactor`), but is suspected as soon as any
// other. A suspected node that becomes leader recovers at once: a majority was in contact with it.

import Basics
package import Membership
import Raft

struct RoleReconciler: Sendable {
  var observedLeadership = ObservedLeadership()
  var isCheckDue = false
  /// When workers were last in contact with any control-plane node.
  var workerContacts: [NodeID: Instant] = [:]
  /// Workers in contact with this node that the leader does not know of.
  var unreportedWorkers: Set<NodeID> = []
  var lastReport: Instant = .zero
  /// Peers that connected to this leader, and have not been reported as caught up since.
  var arrivals: Set<NodeID> = []
  private var leadingSince: Instant = .zero
  /// The last index of the log when this node became leader.
  private var lastIndexAtElection: UInt64 = 0
  /// Since when this leader expects contact from a node.
  private var expectedSince: [NodeID: Instant] = [:]
  /// Since when a suspected node has been in contact without interruption.
  private var contactSince: [NodeID: Instant] = [:]
  private(set) var troubles = UnfitNodeDetector()
  /// The last applied event on which the roles may depend.
  private(set) var causeIndex: UInt64 = 0
  /// When this leader first offered to hand over before leaving a joint configuration.
  var handoverOffered: Instant?
  /// When `retryHandOver` last tried to hand over.
  var lastHandover: Instant?
  /// Peers that reported that the disk of their log takes no writes.
  var stalledPeers: Set<NodeID> = []
  /// What the last report said about datastores, and who led then.
  var reportedDatastores: (leader: NodeID?, fit: Set<NodeID>) = (nil, [])

  /// The last state and observation in which no role and no leadership had to move.
  fileprivate var settled: (index: UInt64, observation: Observation)?

  /// The time between two checks.
  static let interval: Duration = .milliseconds(250)
  private(set) var nextCheck: Instant = .zero

  /// When the next check is due.
  var deadline: Instant? { nextCheck == .zero ? nil : nextCheck }

  mutating func begin(at now: Instant, after index: UInt64, nodes: [NodeID]) {
    leadingSince = now
    lastIndexAtElection = index
    expectedSince = [:]
    contactSince = [:]
    troubles = UnfitNodeDetector()
    handoverOffered = nil
    lastHandover = nil
    nextCheck = now
    lastReport = .zero
    arrivals = []
    settled = nil
    // Contacts from an earlier term as leader are outdated, so all nodes get the full time again.
    for peer in nodes { workerContacts[peer] = now }
  }

  /// Notes an applied event. A check of the roles is due if they may depend on what it changed.
  mutating func noteApplied(_ recorded: RecordedEvent) {
    let event = recorded.envelope.event
    guard !event.type.changes.isEmpty else { return }
    switch event {
    case .nodeJoined(let joined) where joined.node.role == .worker: return
    case .nodeLeft(let left): workerContacts[left.node] = nil
    case .nodeRemoved(let removed): workerContacts[removed.node] = nil
    case .nodeReplaced(let replaced): workerContacts[replaced.node] = nil
    default: break
    }
    causeIndex = recorded.index
    isCheckDue = true
  }

  mutating func didCheck(at now: Instant) {
    isCheckDue = false
    nextCheck = now.nextMultiple(of: Self.interval)
  }

  /// Returns when a node was last in contact, or since when this leader expects contact.
  func lastContact(of node: NodeID, in replica: Replica) -> Instant {
    if node == replica.options.node { return replica.now.monotonic }
    return max(
      replica.raft.contactTime(of: node.rawValue) ?? .zero, expectedSince[node] ?? leadingSince)
  }

  /// Finds out which nodes are troubled.
  mutating func detectTroubles(in replica: Replica, _ observation: Observation) {
    // If all disks turn slow, all nodes must have time to notice that before a vote moves.
    let onset = max(replica.suspectDelay, SlowDiskDetector.limit)
    troubles.update(
      observation.fitness, takesWrites: Verdict(replica.cluster, observation).acknowledgesWrites,
      at: replica.now.monotonic, onset: onset, recovery: max(replica.recoverDelay, onset))
  }

  /// Returns the next suspicion or recovery that is due; nil if there is none.
  mutating func nextHealthChange(in replica: Replica) -> Command? {
    let own = replica.options.node
    if replica.cluster.node(own)?.isSuspected == true { return .recover(own) }
    let now = replica.now.monotonic
    let servers = replica.cluster.controlPlane
    let ids = servers.map(\.id)
    expectedSince = expectedSince.filter { ids.contains($0.key) }
    contactSince = contactSince.filter { ids.contains($0.key) }
    let peers = servers.filter { $0.id != own && $0.datastoreRole != nil }
    for node in peers where expectedSince[node.id] == nil {
      expectedSince[node.id] = node.roleIndex > lastIndexAtElection ? now : leadingSince
    }
    for node in peers {
      let id = node.id
      // Silence counts only from the time at which this leader began to expect contact.
      let silence = now.elapsed(since: lastContact(of: id, in: replica))
      if silence >= replica.options.electionTimeout { contactSince[id] = nil }
      if node.isSuspected {
        guard replica.raft.contactTime(of: id.rawValue) != nil,
          silence < replica.options.electionTimeout
        else { continue }
        let since = contactSince[id] ?? now
        contactSince[id] = since
        if now - since >= replica.recoverDelay * node.recoveryFactor { return .recover(id) }
      } else if silence >= replica.suspectDelay {
        return .suspect(id)
      }
    }
    return nil
  }

}

extension Replica {
  fileprivate var suspectDelay: Duration {
    cluster.policy.suspectAfter == nil ? options.damping : cluster.policy.suspectDelay
  }

  fileprivate var recoverDelay: Duration {
    cluster.policy.recoverAfter == nil ? options.damping : cluster.policy.recoverDelay
  }

  /// Requests the next change that the roles need, if this node leads.
  mutating func reconcileRoles() {
    sendReport()
    guard isLeader, roleReconciler.isCheckDue || now.monotonic >= roleReconciler.nextCheck else {
      return
    }
    roleReconciler.didCheck(at: now.monotonic)
    var observation = leaderObservation()
    roleReconciler.detectTroubles(in: self, observation)
    observation.troubled = roleReconciler.troubles.troubled
    // The policy needs no clock, and without it two checks can have the same observation.
    observation.clock = nil
    handOverIfUnfit()
    // A unanimous election can make a node without a vote the leader, because it has the newest
    // log.
    guard raft.configuration.isVoter(options.node.rawValue) else {
      if successor() != nil, raft.transferTarget == nil { retryHandOver() }
      return
    }
    guard let state = tail, cluster.leader == options.node, cluster.term == raft.term, !diskFull,
      !changeInFlight, raft.transferTarget == nil,
      !requests.queue.contains(where: { $0.origin == .roleReconciler })
    else { return }
    // Health comes first, since a change of voters may wait for the very node that has died.
    if let command = roleReconciler.nextHealthChange(in: self) {
      ask(command)
    } else if state.joint != nil || state.departure != nil {
      finishChange(state, observation)
    } else if let member = state.memberWithExpiredMaintenance(at: now.wall) {
      ask(.exitMaintenance(member.id.description))
    } else if roleReconciler.settled.map({ $0 == (state.lastIndex, observation) }) != true {
      followPolicy(state, observation)
    }
  }

  /// Moves a role or the leadership if the policy says so.
  private mutating func followPolicy(_ state: Cluster, _ observation: Observation) {
    if let roles = RolePolicy.next(state, leader: options.node, observation: observation) {
      guard newVotersHaveWritten(roles), !awaitsBetterStandby(than: roles, state, observation)
      else { return }
      return ask(.assignRoles(roles))
    }
    let better = state.voters.filter {
      RolePolicy.shouldTransferLeadership(
        state, leader: options.node, to: $0, observation: observation)
    }
    if better.isEmpty {
      roleReconciler.settled = (state.lastIndex, observation)
    } else if successor().map(better.contains) == true {
      retryHandOver()
    }
  }

  /// Returns whether each node that gets a vote has stored the event that led to the change. A disk
  /// that hangs is noticed only at a write, and the change could not be finished without it.
  private func newVotersHaveWritten(_ roles: RoleAssigned) -> Bool {
    roles.assignments.allSatisfy {
      $0.role != .voter
        || raft.progress(of: $0.node.rawValue)?.match ?? 0 >= roleReconciler.causeIndex
    }
  }

  /// Returns whether this leader is new, and would move a vote elsewhere once all standbys count
  /// again. The first one to answer after an election need not be in the best failure domain.
  private func awaitsBetterStandby(
    than roles: RoleAssigned, _ state: Cluster, _ observation: Observation
  ) -> Bool {
    guard roles.cause == .maintenance || roles.cause == .replaced, !isStopping,
      now.monotonic < leaderSince + .seconds(5)
    else { return false }
    let recorded = Observation(recorded: state)
    var expected = observation
    for id in state.controlPlane.filter({ $0.datastoreRole != .voter }).map(\.id)
    where recorded[id] == .fit && [.unknown, .unlinked, .noDatastore].contains(observation[id]) {
      expected[id] = .fit
    }
    return RolePolicy.next(state, leader: options.node, observation: expected) != roles
  }

  /// Leaves the joint configuration, or completes a departure. A leader that loses its vote this
  /// way first tries to hand over to a caught-up voter: for three election timeouts, and for as
  /// long as it does not see the new voters in the datastore.
  private mutating func finishChange(_ state: Cluster, _ observation: Observation) {
    // Wait until the applied state has caught up with the tail.
    guard (cluster.joint != nil) == (state.joint != nil) else { return }
    let own = options.node
    if state.joint != nil, state.node(own)?.datastoreRole != .voter {
      let candidates = state.nodes(.voter).filter { observation[$0.id].hasEvents }
      let waited = now.monotonic.elapsed(since: roleReconciler.handoverOffered ?? .zero)
      if let target = candidates.min(by: { observation[$0.id] < observation[$1.id] }),
        roleReconciler.handoverOffered == nil || waited < options.electionTimeout * 3
          || !datastoreHasNewVoters
      {
        if roleReconciler.handoverOffered == nil { roleReconciler.handoverOffered = now.monotonic }
        return stepRaft(.transferLeader(to: target.id.rawValue))
      }
      if candidates.isEmpty { return }
    }
    // Otherwise a node could depart with the only copy of the objects.
    guard state.joint == nil || datastoreHasNewVoters else { return }
    ask(.settle)
  }

  private mutating func ask(_ command: Command) {
    // Created now: the cluster refuses ids older than the commands it remembers.
    let id = CommandID(
      at: max(now.wall, tail?.lastTime ?? now.wall), random: (raft.term, raft.lastIndex + 1))
    requests.queue.append(
      .init(
        origin: .roleReconciler,
        request: Request(id: id, command: command, actor: cluster.name(of: options.node))))
  }

  /// Records contact with a worker. The leader learns of it within a second.
  mutating func noteContact(_ node: NodeID) {
    roleReconciler.workerContacts[node] = now.monotonic
    if !isLeader { roleReconciler.unreportedWorkers.insert(node) }
  }

  /// Hands over at once if this node's clock is wrong, its disk stalls, or its datastore is broken
  /// and the successor is fit. Attempts are spaced out, since a failed one blocks writes for an
  /// election timeout.
  private mutating func handOverIfUnfit() {
    let isBroken = ownCondition == .broken
    guard isDiskStalled || clockOffsets.isWrong || isBroken, raft.transferTarget == nil,
      let successor = successor()
    else { return }
    func match(_ node: NodeID) -> Index { raft.progress(of: node.rawValue)?.match ?? 0 }
    // If the successor has not stored more than this node, its disk is no quicker.
    let isOvertaken =
      diskFull || isDiskHanging || isDiskStalled && match(successor) > match(options.node)
    if clockOffsets.isWrong || isOvertaken || isBroken && leaderObservation()[successor] == .fit {
      retryHandOver()
    }
  }

  /// Hands over, unless the last attempt was less than three election timeouts ago.
  private mutating func retryHandOver() {
    if let last = roleReconciler.lastHandover,
      now.monotonic < last + options.electionTimeout * 3
    {
      return
    }
    roleReconciler.lastHandover = now.monotonic
    handOver()
  }

  /// Hands leadership to the best voter that is fit to lead, if there is one.
  mutating func handOver() {
    if let target = successor() { stepRaft(.transferLeader(to: target.rawValue)) }
  }

  /// Returns the voter that should lead next; nil if there is none, or this node does not lead.
  package func successor() -> NodeID? {
    guard isLeader else { return nil }
    return RolePolicy.successor(cluster, leader: options.node, observation: leaderObservation()) {
      clockOffsets.isWrong(of: $0) ? nil : raft.progress(of: $0.rawValue)?.match
    }
  }

  /// Whether this node should not stop yet: it has the only vote and could give it away, or that
  /// vote is moving from or to it.
  package var isNeededToMoveOnlyVote: Bool {
    if cluster.outgoingVoters.count == 1 {
      return raft.configuration.isVoter(options.node.rawValue)
    }
    guard isOnlyVoter, let tail else { return false }
    var observation = leaderObservation()
    observation.isLeaderStopping = true
    let next = RolePolicy.next(tail, leader: options.node, observation: observation)
    return tail.joint != nil || next?.joint == true
  }
}
