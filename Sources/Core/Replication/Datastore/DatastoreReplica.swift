// One node's part of the replicated datastore, as a value without I/O.
//
// The datastore has a Raft group of its own. Its log has requests, which each node evaluates when
// it applies them. The members are those of the cluster: the leader changes the group's
// configuration after each change of the datastore roles.

package import Basics
package import Datastore
package import Raft

/// An input of the datastore's replica.
package enum DatastoreInput: Sendable {
  /// Time passed. Due at `DatastoreReplica.deadline` at the latest.
  case tick
  /// A message arrived from a peer whose key was verified.
  case message(Message)
  /// A note arrived from that peer.
  case note(DatastoreNote, from: PeerID)
  /// A client's request, which changes the store. It is answered exactly once.
  case submit(Caller, RequestKind, ArraySlice<UInt8>)
  /// Asks whether the state here is current.
  case read(Caller)
  /// An append job is durable. Jobs complete in the order in which they were handed out.
  case appended(AppendAck)
  /// The link to a peer closed.
  case linkClosed(PeerID)
  /// The datastore roles, as the log of events has them.
  case roles(DatastoreRoles)
  /// Further nodes that may be members, whose notes this start waits for.
  case awaitNotes([PeerID])
  /// A snapshot arrived at a peer, or failed to.
  case snapshotReported(PeerID, failed: Bool)
  /// Start an election if no leader is known.
  case campaign
  /// Hand leadership to another voter. The host sends this before it stops.
  case handOver
  /// Hand leadership to that voter.
  case transferLeadership(PeerID)
  /// The membership's leader. It should lead the datastore as well, because it has to know which
  /// nodes are caught up before it changes their roles. The membership's heartbeats then show that
  /// it is alive, also while it applies a large request.
  case preferLeader(PeerID?)
  /// The disk is full, or has space again.
  case disk(full: Bool)
  /// Whether the membership trusts this node's disk, or takes it for an old copy.
  case trust(Bool)
  /// This node's files were damaged or lost, and it begins without objects.
  case lostObjects
}

/// Who has which datastore role.
package struct DatastoreRoles: Hashable, Sendable {
  /// The index of an event after which the cluster had these roles.
  package var index: UInt64
  package var voters: [PeerID]
  /// Standbys and spares.
  package var learners: [PeerID]

  package init(index: UInt64, voters: [PeerID], learners: [PeerID]) {
    self.index = index
    self.voters = voters
    self.learners = learners
  }
}

/// What the host must do for the replica.
package struct DatastoreEffects: Sendable {
  /// To be sent before `messages`.
  package var notes: [(to: PeerID, note: DatastoreNote)] = []
  package var messages: [Message] = []
  /// To be made durable in this order. The state of a job's snapshot goes to
  /// `DatastoreReplica.restore`. A job that does not ask for a sync need not be written: the next
  /// one includes its hard state.
  package var appends: [AppendJob] = []
  package var answers: [(caller: Caller, outcome: StoreAnswer)] = []
  /// Reads, and whether the state is current. False if there was no leader to ask.
  package var reads: [(caller: Caller, isCurrent: Bool)] = []
  package var leadershipChanged = false
  /// Whether to flush the records now: a member needs a snapshot, and the flushed state is older
  /// than its membership.
  package var needsFlush = false
  /// When `tick` is due at the latest.
  package var deadline: Instant = .distantFuture
  /// Why this replica must stop; nil if all is well.
  package var halt: String?
  /// With `halt`: whether the objects here differ from those of a majority. The host sets them
  /// aside, and starts again without them.
  package var isOutvoted = false
  /// Whether this node has just learned that it lacks entries which it had acknowledged.
  package var hasForgotten = false
  /// Peers whose objects have just been found to differ from those here.
  package var newDifferences: [PeerID] = []
}

package struct DatastoreReplica: Sendable {
  package let node: PeerID
  package internal(set) var raft: Machine
  package internal(set) var store: Store
  package internal(set) var position: DatastorePosition

  var now: Instant
  let nonce: UInt64
  var effects = DatastoreEffects()
  var submissions = Submissions()
  var reads: DatastoreReads
  package private(set) var roles: DatastoreRoles?
  /// When each lease was granted or renewed, as far as this node knows.
  var leaseStarts: [LeaseID: Instant] = [:]
  /// Leases whose end is on its way into the log.
  var endingLeases: Set<LeaseID> = []
  var nextLeaseCheck: Instant = .zero
  /// The newest hard state that the host was given.
  private var hardState: HardState?
  var knownLeadership = ObservedLeadership()
  /// Since when the current leader is known, or none is.
  package internal(set) var leaderSince: Instant
  var hadLeader = false
  var preferredLeader: PeerID?
  var nextHandOver: Instant = .zero
  /// How often the current transfer of leadership has been renewed.
  var transferRenewals = 0
  var isDiskFull = false
  /// An entry that is not committed yet, and since when it waits.
  var awaitedCommit: (index: Index, since: Instant) = (0, .zero)
  var slowDiskDetector = SlowDiskDetector()
  var abstention = DatastoreAbstention()
  var peers: DatastorePeers
  var comparison = ObjectComparison()
  var nextRolesCheck: Instant = .zero
  var nextExpiry: Instant = .zero
  let electionTimeout: Duration
  var haltReason: String?
  /// When each member's answer to a heartbeat last made this leader repeat a probe.
  private var lastProbes: [PeerID: Instant] = [:]

  /// How long a request or a read may take. etcd's clients expect about that.
  package static let timeLimit: Duration = .seconds(7)
  static let retryDelay: Duration = .milliseconds(20)

  /// Creates a replica.
  /// - Parameters:
  ///   - store: The state at `position`.
  ///   - log: The durable log. It may begin before `position`.
  package init(
    raft options: Machine.Options, store: Store, position: DatastorePosition, hardState: HardState,
    log: any StableLog, at now: Instant
  ) {
    var options = options
    options.forwardsProposals = true
    options.savesMessages = true
    options.useReplicaTimers()
    node = options.id
    electionTimeout = .nanoseconds(options.electionTimeout)
    nonce = options.seed
    reads = DatastoreReads(firstContext: options.seed | 1)
    self.store = store
    self.position = position
    self.position.promises = [:]
    self.now = now
    leaderSince = now
    raft = Machine(
      options: options, configuration: position.configuration, hardState: hardState,
      applied: position.index, log: log, payload: { _, _, _, _ in [] },
      at: Time(monotonic: now.nanoseconds, stamp: 0))
    peers = DatastorePeers(
      promises: position.promises,
      ownPromise: LogRank(term: max(hardState.term, position.term), index: log.lastIndex),
      waitEnd: now + electionTimeout * 2)
    for id in store.leases.keys { leaseStarts[id] = now }
    comparison.record(appliedObjects)
  }

  package var isLeader: Bool { raft.role == .leader }
  package var leader: PeerID? { raft.leader }
  /// Whether this node's files were damaged, lost or old, and it has not fetched everything again.
  package var hasLostObjects: Bool { abstention.hasLostObjects || abstention.hasForgotten }

  /// When `tick` is due at the latest.
  package var deadline: Instant {
    // A follower's note usually leaves with its answer to a heartbeat.
    let notesDue = peers.nextNotes + (raft.leader == nil || isLeader ? .zero : electionTimeout)
    var due = min(peers.waitEnd ?? raft.nextTick, notesDue)
    if !submissions.isEmpty || !reads.isEmpty { due = min(due, nextRetry) }
    if raft.leader == nil, abstention.leaderlessSince != nil {
      due = min(due, abstention.nextElection)
    }
    if abstention.abstainingSince != nil, abstention.isTrusted, raft.leader != nil {
      due = min(due, abstention.nextCheck)
    }
    if isLeader {
      if !store.leases.isEmpty { due = min(due, nextLeaseCheck) }
      if roles != nil { due = min(due, nextRolesCheck) }
    }
    return due
  }

  /// When to look whether requests must be sent again or have expired. Most are answered long
  /// before, so they share the heartbeats' timer.
  private var nextRetry: Instant {
    let isHeldUp = raft.leader == nil || submissions.retryAt > now || reads.mustAsk
    return isHeldUp ? now + Self.retryDelay : now.nextMultiple(of: electionTimeout / 2)
  }

  /// Handles one input. Inputs before one call of `takeEffects` share one append job.
  package mutating func step(_ input: DatastoreInput, at time: Instant) {
    guard haltReason == nil else { return }
    now = max(now, time)
    switch input {
    case .tick: if peers.waitEnd == nil { tickRaft() }
    case .message(let message):
      noteAbstention(of: message)
      guard admits(message), !mustIgnore(message), !repeatsProbe(message) else { return }
      stepRaft(.receive(message))
    case .note(let note, let peer): receive(note, from: peer)
    case .submit(let caller, let kind, let bytes):
      guard !submissions.isFull else {
        effects.answers.append((caller, .tooMany))
        return
      }
      submissions.add(
        .init(
          caller: caller, request: .init(kind: kind, bytes: bytes),
          deadline: now + Self.timeLimit))
    case .read(let caller): reads.add(.init(caller: caller, deadline: now + Self.timeLimit))
    case .appended(let ack):
      confirmPromise()
      slowDiskDetector.finishedOldest(at: now)
      stepRaft(.appended(ack))
    case .linkClosed(let peer):
      peers.connected.remove(peer)
      stepRaft(.unreachable(peer))
      if raft.leader == peer { stepRaft(.forgetLeader) }
    case .roles(let roles):
      guard roles.index >= self.roles?.index ?? 0 else { return }
      self.roles = roles
      nextRolesCheck = now
    case .awaitNotes(let members): peers.awaited = members
    case .snapshotReported(let peer, let failed):
      stepRaft(.snapshotReported(peer, failed: failed))
    case .campaign: if raft.leader == nil, peers.waitEnd == nil { stepRaft(.campaign) }
    case .handOver: handOver()
    case .transferLeadership(let target): stepRaft(.transferLeader(to: target))
    case .preferLeader(let leader):
      preferredLeader = leader
      raft.rely(onWatchOf: leader, at: Time(monotonic: now.nanoseconds, stamp: 0))
    case .disk(let isFull):
      if isFull != isDiskFull { peers.nextNotes = now }
      isDiskFull = isFull
    case .trust(let isTrusted): trust(isTrusted)
    case .lostObjects:
      abstention.hasLostObjects = true
      trust(false)
    }
  }

  /// Returns everything to be done since the last call.
  package mutating func takeEffects() -> DatastoreEffects {
    var rounds = 0
    repeat {
      followLeadership()
      expire()
      checkTrust()
      sendRequests()
      askForReads()
      endLeases()
      followRoles()
      handOverIfDue()
      drainRaft()
      endWaitForNotes()
      comparePending()
      answerReads()
      rounds += 1
    } while haltReason == nil && rounds < 64
      && (raft.hasEffects || raft.leader != nil && submissions.canSend(at: now))
    followLeadership()
    if !isLeader || raft.commitIndex >= awaitedCommit.index {
      awaitedCommit = (raft.lastIndex, now)
    }
    sendNotes()
    defer { effects = DatastoreEffects() }
    effects.halt = haltReason
    effects.deadline = deadline
    return effects
  }

  private mutating func answerReads() {
    guard !areObjectsInDoubt else { return }
    for caller in reads.take(through: position.index) {
      if caller == Self.ownCaller { hasCaughtUp() } else { effects.reads.append((caller, true)) }
    }
  }

  /// Passes an input to the Raft core. A rejection is no error here, because the replica tries
  /// again.
  @discardableResult
  mutating func stepRaft(_ input: Input) -> Bool {
    do throws(Rejection) {
      try raft.step(input, at: Time(monotonic: now.nanoseconds, stamp: 0))
      return true
    } catch {
      return false
    }
  }

  /// Returns whether a message would make this leader send the same probe again too soon.
  ///
  /// Reads cause heartbeats, so a member that was paused answers thousands at once. Raft repeats
  /// its probe for each answer, with all the entries that the member lacks.
  private mutating func repeatsProbe(_ message: Message) -> Bool {
    guard case .heartbeatResponse = message.body, let progress = raft.progress(of: message.from),
      progress.state == .probe, progress.isPaused
    else { return false }
    if let last = lastProbes[message.from], now < last + electionTimeout / 20 { return true }
    lastProbes[message.from] = now
    return false
  }

  private mutating func drainRaft() {
    while raft.hasEffects, haltReason == nil {
      let out = raft.takeEffects()
      if let reason = out.halt { return halt(reason) }
      for message in out.messages { send(message) }
      for read in out.reads { reads.confirmed(read) }
      if var job = out.append {
        hardState = job.hardState ?? hardState
        if job.mustSync { job.hardState = hardState }
        notePromises(in: job)
        slowDiskDetector.handedOut(job, at: now)
        effects.appends.append(job)
      }
      apply(out.committed)
    }
  }

  private mutating func send(_ message: Message) {
    if case .snapshot(let snapshot) = message.body, !snapshot.configuration.contains(message.to) {
      // The receiver would reject it, after a copy of all records. The core tries again soon.
      effects.needsFlush = true
      stepRaft(.snapshotReported(message.to, failed: true))
    } else {
      if case .vote = message.body { peers.due.insert(message.to) }
      effects.messages.append(message)
    }
  }

  mutating func halt(_ reason: String) { if haltReason == nil { haltReason = reason } }

  // MARK: The disk

  /// Returns everything that the disk lacks up to `position`. `flushed` or `retryFlush` must follow
  /// before the next call.
  package mutating func takeFlush() -> Store.Flush { store.takeFlush() }

  /// Records that the disk has everything up to a flush.
  package mutating func flushed(_ flush: Store.Flush) { store.flushed(flush) }

  /// Records that a flush failed and has to be repeated.
  package mutating func retryFlush(_ flush: Store.Flush) { store.retry(flush) }

  /// Goes on with another disk that has the same records.
  package mutating func moveRecords(to disk: any DurableRecords) { store.move(to: disk) }

  /// Replaces the state with that of a snapshot, which the disk has now. Call this before the
  /// append job with that snapshot is reported.
  package mutating func restore(_ store: Store, at position: DatastorePosition) {
    self.store = store
    self.position = position
    self.position.promises = [:]
    comparison.record(appliedObjects)
    leaseStarts = [:]
    for id in store.leases.keys { leaseStarts[id] = now }
    // The snapshot has the effects of requests, but not their results.
    guard let session = submissions.session else { return }
    let applied = position.sessions[node].flatMap { $0.id == session ? $0.last : nil }
    if applied == nil { submissions.close() }
    for caller in submissions.skip(through: applied ?? .max) {
      effects.answers.append((caller, .timedOut))
    }
  }
}
