// Reconciles the nodes' roles and health with what the leader observes. The leader also hands over
// here if its disk or clock is unfit, and sends its report to the other nodes.
//
// The leader requests one change at a time, like any other client, so the events record what it did
// and why.
//
// Contacts are damped. By default a node is suspected after ten seconds without contact and
// recovers after ten seconds of contact. A new leader suspects no node sooner than that. It
// suspects a node three times an hour at most, and the rules allow six suspicions in an hour across
// leaders; recovery is not limited. A suspected node that becomes leader recovers at once: a
// majority was in contact with it.

import Basics
package import Membership
import Raft
import Schema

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
  /// When each node was suspected within the last hour.
  private var suspicions: [NodeID: [Instant]] = [:]
  /// When this leader first offered to hand over before leaving a joint configuration.
  var handoverOffered: Instant?
  /// When `retryHandOver` last tried to hand over.
  var lastHandover: Instant?
  /// Peers that reported that their disk is full or too slow.
  var unfitDisks: Set<NodeID> = []
  /// What the last report said about datastores, and who led then.
  var reportedDatastores: (leader: NodeID?, fit: Set<NodeID>) = (nil, [])

  /// How many entries a node may lag behind and still count as caught up.
  static let caughtUpLag: UInt64 = 256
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
    suspicions = [:]
    handoverOffered = nil
    lastHandover = nil
    nextCheck = now
    lastReport = .zero
    arrivals = []
    // Contacts from an earlier term as leader are outdated, so all nodes get the full time again.
    for peer in nodes { workerContacts[peer] = now }
  }

  /// Notes an applied event. A check of the roles is due if they may depend on what it changed.
  mutating func noteApplied(_ event: Event) {
    guard !event.type.changes.isEmpty else { return }
    switch event {
    case .nodeJoined(let joined) where joined.node.role == .worker: return
    case .nodeLeft(let left): workerContacts[left.node] = nil
    case .nodeRemoved(let removed): workerContacts[removed.node] = nil
    case .nodeReplaced(let replaced): workerContacts[replaced.node] = nil
    default: break
    }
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

  /// Returns what this leader observes of the other nodes.
  /// - Parameter workers: Whether to include workers, of which there may be thousands.
  func observation(of replica: Replica, workers: Bool = false) -> Observation {
    let now = replica.now.monotonic
    let own = replica.options.node
    var reachable: Set<NodeID> = [own]
    var caughtUp: Set<NodeID> = [own]
    var alive: Set<NodeID> = [own]
    for id in replica.cluster.controlPlane.map(\.id) where id != own {
      guard let contact = replica.raft.contactTime(of: id.rawValue) else { continue }
      let silence = now.elapsed(since: contact)
      let progress = replica.raft.progress(of: id.rawValue)
      // A node that abstains does not count as reachable, because no majority may depend on it.
      let counts = progress?.abstains != true
      if silence < replica.options.electionTimeout, counts { reachable.insert(id) }
      if silence < replica.options.livenessWindow { alive.insert(id) }
      if reachable.contains(id), let progress, progress.state == .replicate,
        !unfitDisks.contains(id),
        progress.match + Self.caughtUpLag >= replica.raft.lastIndex
      {
        caughtUp.insert(id)
      }
    }
    if workers {
      for (id, contact) in workerContacts
      where now.elapsed(since: contact) < replica.options.livenessWindow {
        alive.insert(id)
      }
    }
    return Observation(
      reachable: reachable, caughtUp: caughtUp, alive: alive, formats: replica.eventFormats)
  }

  /// Returns the next suspicion or recovery that is due; nil if there is none.
  mutating func nextHealthChange(in replica: Replica) -> Command? {
    let own = replica.options.node
    if replica.cluster.node(own)?.isSuspected == true { return .recover(own) }
    let now = replica.now.monotonic
    let policy = replica.cluster.policy
    func time(_ milliseconds: UInt32?) -> Duration {
      milliseconds.map { .milliseconds($0) } ?? replica.options.damping
    }
    let suspectAfter = time(policy.suspectAfter)
    let controlPlane = Set(replica.cluster.controlPlane.map(\.id))
    expectedSince = expectedSince.filter { controlPlane.contains($0.key) }
    contactSince = contactSince.filter { controlPlane.contains($0.key) }
    let peers = replica.cluster.controlPlane.filter {
      $0.id != own && $0.datastoreRole != nil
    }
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
        if now - since >= time(policy.recoverAfter) { return .recover(id) }
      } else if silence >= suspectAfter, recordSuspicionIfAllowed(id, at: now) {
        return .suspect(id)
      }
    }
    return nil
  }

  private mutating func recordSuspicionIfAllowed(_ node: NodeID, at now: Instant) -> Bool {
    let hour: Duration = .seconds(3600)
    var recent = (suspicions[node] ?? []).filter { $0 + hour > now }
    guard recent.count < 3 else { return false }
    recent.append(now)
    suspicions[node] = recent
    return true
  }
}

extension Replica {
  /// Requests the next change that the roles need, if this node leads.
  mutating func reconcileRoles() {
    sendReport()
    guard isLeader, roleReconciler.isCheckDue || now.monotonic >= roleReconciler.nextCheck else {
      return
    }
    roleReconciler.didCheck(at: now.monotonic)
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
    let observation = roleReconciler.observation(of: self)
    if state.joint != nil || state.departure != nil {
      finishChange(state, observation)
    } else if let command = roleReconciler.nextHealthChange(in: self) {
      ask(command)
    } else if let member = state.memberWithExpiredMaintenance(at: now.wall) {
      ask(.exitMaintenance(member.id.description))
    } else if let roles = RolePolicy.next(
      state, leader: options.node, observation: includingDatastore(observation)),
      LastCopyGuard(of: self, in: state).refusal(of: .roleAssigned(roles)) == nil
    {
      ask(.assignRoles(roles))
    } else if RolePolicy.shouldTransferLeadership(
      state, leader: options.node, observation: observation),
      let target = successor(), state.node(target)?.maintenance == nil
    {
      retryHandOver()
    }
  }

  /// Leaves the joint configuration, or completes a departure. A leader that loses its vote this
  /// way first tries to hand over to a caught-up voter: for three election timeouts, and for as
  /// long as it does not see the new voters in the datastore.
  private mutating func finishChange(_ state: Cluster, _ observation: Observation) {
    // Wait until the applied state has caught up with the tail.
    guard (cluster.joint != nil) == (state.joint != nil) else { return }
    let own = options.node
    if state.joint != nil, state.node(own)?.datastoreRole != .voter {
      let candidates = state.nodes(.voter).filter { observation.caughtUp.contains($0.id) }
      let waited = now.monotonic.elapsed(since: roleReconciler.handoverOffered ?? .zero)
      if let target = candidates.first,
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

  /// When the next report is due.
  var nextReport: Instant { roleReconciler.lastReport.nextMultiple(of: .seconds(1)) }

  /// Sends a report once a second. A leader tells all control-plane nodes what it observes. Others
  /// tell the leader of their own health and of workers in contact.
  private mutating func sendReport() {
    let hasNews = takeDatastoreNews()
    guard takeCaughtUpArrivals() || hasNews || now.monotonic >= nextReport else { return }
    if isLeader {
      roleReconciler.lastReport = now.monotonic
      guard cluster.activeCount > 1 else { return }
      let observations = leaderObservations
      for node in cluster.controlPlane where node.id != options.node {
        effects.frames.append(.init(to: node.id, frame: .observed(observations, clock: ownWall)))
      }
    } else if let leader {
      roleReconciler.lastReport = now.monotonic
      var observations = roleReconciler.unreportedWorkers.sorted().map {
        PeerObservation(node: $0, silence: 0)
      }
      observations.append(
        PeerObservation(
          node: options.node, silence: 0, isHealthy: !isDiskUnfit,
          unhealthyReason: datastoreCondition(of: options.node).reportedReason))
      effects.frames.append(.init(to: leader, frame: .observed(observations, clock: ownWall)))
      roleReconciler.unreportedWorkers = []
    }
  }

  /// Returns whether the last report is outdated about datastores, or went to another leader.
  private mutating func takeDatastoreNews() -> Bool {
    guard cluster.datastore != nil else { return false }
    var fit = isLeader ? Set(datastores.peers.keys.filter(countsInDatastore)) : []
    if countsInDatastore(options.node) { fit.insert(options.node) }
    defer { roleReconciler.reportedDatastores = (leader, fit) }
    return roleReconciler.reportedDatastores != (leader, fit)
  }

  /// Returns whether a peer has caught up since it connected. Its `status` waits for a report.
  private mutating func takeCaughtUpArrivals() -> Bool {
    guard isLeader, !roleReconciler.arrivals.isEmpty else { return false }
    let caughtUp = roleReconciler.observation(of: self).caughtUp
    defer { roleReconciler.arrivals.subtract(caughtUp) }
    return !roleReconciler.arrivals.isDisjoint(with: caughtUp)
  }

  /// Whether the disk is full, or has not finished a write for an election timeout. Under
  /// overload it gets longer: all nodes write slowly then, and a handover would fail.
  var isDiskUnfit: Bool {
    guard !diskFull, let oldest = pendingWriteTimes.first else { return diskFull }
    let limit = options.electionTimeout + .nanoseconds(4 * raft.extraTimeout)
    return now.monotonic.elapsed(since: oldest) > limit
  }

  /// Hands over if this node's disk or clock is unfit, or its datastore is broken or slow and the
  /// successor's is fit. Attempts are spaced out, since a failed one blocks writes for an election
  /// timeout.
  private mutating func handOverIfUnfit() {
    let hasFitterPeer =
      datastores.shouldHandOver(at: now.monotonic) && successor().map(countsInDatastore) == true
    guard isDiskUnfit || clockOffsets.isWrong || hasFitterPeer, raft.transferTarget == nil else {
      return
    }
    retryHandOver()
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

  /// Returns the voter that should lead next: reachable, fit to lead, and with the newest log.
  package func successor() -> NodeID? {
    guard isLeader else { return nil }
    let reachable = roleReconciler.observation(of: self).reachable
    return cluster.nodes(.voter)
      .filter {
        $0.id != options.node && reachable.contains($0.id)
          && !roleReconciler.unfitDisks.contains($0.id)
          && !clockOffsets.isWrong(of: $0.id)
      }
      .max { rank($0) < rank($1) }?.id
  }

  /// Ranks a voter as a successor. The lowest do not count in the datastore, the next are in
  /// maintenance, the next have a borrowed vote; among equals the longer log wins.
  private func rank(_ member: Member) -> (Int, Int, UInt64) {
    let borrowed = cluster.controlPlane.contains { $0.voteLentTo == member.id }
    let stays = member.maintenance != nil ? 0 : borrowed ? 1 : 2
    let match = raft.progress(of: member.id.rawValue)?.match ?? 0
    return (countsInDatastore(member.id) ? 1 : 0, stays, match)
  }
}
