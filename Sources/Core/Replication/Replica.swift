// One control-plane node as a value, without I/O.
//
// A replica connects Raft with the rules in Membership. It decides requests against the tail of the
// leader's log, folds committed events, assigns the datastore roles, answers each caller exactly
// once, and forwards requests to the leader. Inputs go in with the time, effects come out.
// Production and the simulator run the same code.
//
// Invariants: A request is decided on the tail and answered on commit. A refusal waits until the
// events that it rests on are committed and leadership is confirmed. Every entry is an event.
// Folding never refuses: an event that contradicts the state halts the replica.

package import Basics
package import Membership
package import Raft

package struct Replica: Sendable {
  package struct Options: Sendable {
    package var node: NodeID
    /// This node's name as the actor of events that it creates itself.
    package var name: String
    package var raft: Machine.Options
    /// How long a control-plane node is out of contact before it is suspected, and in contact
    /// before it recovers.
    package var damping: Duration = Policy.defaultDelay
    /// How long a node counts as alive after its last contact, for requests to remove it.
    package var livenessWindow: Duration = .seconds(30)
    /// The maximum number of requests decided in one batch.
    package var maxBatchSize = 512
    /// What identifies this start of the node to its peers.
    package var greeting = PeerGreeting(boot: 0, nonce: 0)
    /// The last index that the node had acknowledged, if its log is known to lack entries up to
    /// there; nil if the disk shows no loss.
    package var acknowledgedBeforeLoss: UInt64?
    /// What the previous start has stored; nil if it had a leader until it was killed.
    package var lastContact: LeaderContact?

    var electionTimeout: Duration { .nanoseconds(raft.electionTimeout) }
    var heartbeatInterval: Duration { .nanoseconds(raft.heartbeatInterval) }

    package init(node: NodeID, name: String, raft: Machine.Options) {
      self.node = node
      self.name = name
      self.raft = raft
      self.raft.useReplicaTimers()
    }
  }

  package let options: Options
  package internal(set) var raft: Machine
  /// The state after the last applied event.
  package internal(set) var cluster: Cluster
  /// The state after the last entry of the log, committed or not. Only set while this node leads.
  var tail: Cluster?
  let log: any StableLog

  package internal(set) var now = ClockReading(monotonic: .zero, wall: Timestamp(milliseconds: 0))
  var effects = ReplicaEffects()
  var requests = PendingRequests()
  var reads = ReadBatches()
  var roleReconciler = RoleReconciler()
  var troubleRecorder: TroubleRecorder
  var diskFull = false
  /// Events that this leader appended and has not applied yet, kept to save decoding them.
  var decided: ArraySlice<RecordedEvent> = []
  var haltReason: String?
  /// The number of peers' messages that were rejected, by reason.
  package private(set) var rejectedMessages: [String: UInt64] = [:]
  /// The leader's last report on the other nodes, when it arrived, and the index applied here then.
  var lastLeaderReport: (observations: [PeerObservation], at: Instant, index: UInt64)?
  /// No applied event after this index changed the voters or learners.
  var rolesIndex: UInt64
  var datastores = DatastoreFitness()
  /// When workers were promoted. They restart for it, so contact begins a moment later.
  var promotions: [NodeID: Instant] = [:]
  /// When the current leader became known here, or when contact to the last one was lost.
  var leaderSince: Instant = .zero
  var amnesiaCheck = AmnesiaCheck()
  var peerRecords: PeerRecords
  /// When the peer records were last handed to the host.
  var peerRecordsStoredAt: Instant
  var unanimousElection = UnanimousElection()
  var clockOffsets = ClockOffsets()
  /// This node's uncorrected wall clock at the last input; `now` is corrected.
  var ownWall = Timestamp(milliseconds: 0)
  var slowDiskDetector = SlowDiskDetector()
  /// Whether the host is about to stop this node.
  var isStopping = false

  /// Creates a replica over a log whose events up to `cluster.lastIndex` are folded into `cluster`.
  /// - Parameters:
  ///   - hardState: As read from the disk, with its commit index at or above the applied one.
  ///   - log: The durable log; reads are synchronous.
  ///   - records: The last stored `ReplicaEffects.peerRecords`.
  package init(
    options: Options, cluster: Cluster, hardState: HardState, log: any StableLog,
    peerRecords records: [PeerRecord] = [], at clock: ClockReading
  ) {
    self.options = options
    peerRecords = PeerRecords(records.filter { $0.node != options.node })
    peerRecordsStoredAt = clock.monotonic
    self.cluster = cluster
    rolesIndex = cluster.lastIndex
    now = clock
    self.log = log
    // Late answers to an earlier start's requests must match none of these numbers.
    requests.nextForward = options.raft.seed
    let node = options.node
    troubleRecorder = TroubleRecorder(
      contact: options.lastContact, at: clock.wall, after: cluster.lastTime)
    raft = Machine(
      options: options.raft, configuration: cluster.configuration, hardState: hardState,
      applied: cluster.lastIndex, log: log,
      payload: Self.payload(of: LeaderElected(node: node), actor: options.name),
      at: Time(monotonic: clock.monotonic.nanoseconds, stamp: clock.wall.milliseconds))
    // A node's own record is stored only while it abstains after a loss.
    if let own = records.first(where: { $0.node == node }) {
      amnesiaCheck.restore(own)
      startAbstaining(.lost(acknowledged: own.acknowledged))
    }
    if let index = options.acknowledgedBeforeLoss { startAbstaining(.lost(acknowledged: index)) }
    // The previous start may have caught up and ended before that was recorded.
    if amnesiaCheck.abstentionReason == nil, cluster.node(node)?.replicaLostSince != nil {
      amnesiaCheck.nextCheck = now.monotonic
    }
    awaitPeerRecords()
  }

  /// The cluster's current time. It never goes back, even if this node's clock is behind.
  package var time: Timestamp { max(now.wall, cluster.lastTime) }
  /// Whether this node is the only voter, so that it can campaign at once.
  package var isOnlyVoter: Bool { cluster.voters == [options.node] && cluster.joint == nil }
  /// Whether this node may have forgotten promises, so that its votes and acknowledgements do not
  /// count.
  package var abstains: Bool { raft.abstains }
  /// How far this node's clock is ahead of the median of the voters' clocks; nil
  /// if a majority has not told its time lately.
  package var clockOffset: Duration? { clockOffsets.skew }
  /// Whether this node leads.
  package var isLeader: Bool { raft.role == .leader }
  /// The leader, as far as this node knows.
  package var leader: NodeID? { raft.leader.map { NodeID($0) } }
  /// When `tick` is due at the latest.
  package var deadline: Instant {
    var due = min(
      raft.nextTick, requests.deadline ?? .distantFuture, reads.deadline ?? .distantFuture,
      unanimousElection.deadline)
    if isLeader, let checkDue = roleReconciler.deadline { due = min(due, checkDue) }
    // A follower's report usually leaves with its answer to a heartbeat.
    let reportDue = nextReport + (isLeader ? .zero : options.heartbeatInterval * 2)
    if raft.leader != nil { due = min(due, amnesiaCheck.nextCheck, reportDue) }
    // A standby without a leader has no other timer, and would seem to have stood still.
    if let look = troubleRecorder.lastLook?.time.monotonic {
      due = min(due, look + Trouble.delay / 2)
    }
    return due
  }

  /// Handles one input. Inputs passed before one call of `takeEffects` share one append and one
  /// message per peer.
  package mutating func step(_ input: ReplicaInput, at clock: ClockReading) {
    guard haltReason == nil else { return }
    ownWall = clock.wall
    clockOffsets.detectStep(clock)
    now = ClockReading(monotonic: clock.monotonic, wall: clockOffsets.corrected(clock.wall))
    switch input {
    case .tick:
      stepRaft(.tick)
    case .frame(let from, .raft(let message)):
      guard message.from == from.rawValue, message.to == options.node.rawValue else {
        rejectedMessages["misaddressed", default: 0] += 1
        return
      }
      guard !peerRecords.isOutdated(message.standing, of: from) else {
        rejectedMessages["void", default: 0] += 1
        return
      }
      updatePeerRecord(message)
      if case .timeoutNow = message.body { troubleRecorder.handoverRequest = now.monotonic }
      if let message = screen(message) { stepRaft(.receive(message)) }
    case .frame(let from, .forward(let id, let request)):
      // Without an origin, the peer that forwards the request counts as it.
      var request = request
      if request.origin == nil { request.origin = from }
      admit(request, from: .peer(from, id))
    case .frame(_, .answer(let id, let outcome)):
      answered(id, outcome)
    case .frame(let from, .observed(let observations, let time)):
      clockOffsets.record(time, of: from, at: clock)
      receiveReport(observations, from: from)
    case .frame(let from, .peerRecord(let record)):
      peerRecords.confirmStart(of: from)
      receiveRecord(record, from: from)
    case .greeted(let peer, let greeting):
      greeted(peer, greeting)
    case .request(let caller, let request, let deadline):
      requests.add(caller, request, deadline: deadline)
    case .withdraw(let command):
      withdraw(command)
    case .read(let caller, let deadline):
      startRead(caller, deadline: deadline)
    case .appended(let ack):
      slowDiskDetector.finishedOldest(at: now.monotonic)
      stepRaft(.appended(ack))
    case .disk(let full):
      diskFull = full
    case .linkClosed(let peer):
      linkClosed(peer)
    case .workerContact(let node):
      noteContact(node)
    case .campaign:
      if raft.leader == nil { stepRaft(.campaign) }
    case .handOver:
      handOver()
    case .prepareToStop:
      isStopping = true
      roleReconciler.isCheckDue = true
    case .datastore(let progress):
      if datastores.take(progress, at: now.monotonic) { roleReconciler.isCheckDue = true }
    case .alerts(let alerts):
      takeAlerts(alerts)
    case .acceptLoss:
      acceptLoss()
    }
  }

  /// Passes a `tick` if it is due. Call it after the replica's other inputs.
  package mutating func tickIfDue(at clock: ClockReading) {
    if clock.monotonic >= deadline { step(.tick, at: clock) }
  }

  /// Returns everything to be done since the last call. Repeats all steps until none causes
  /// another, at most 64 times, so that a mistake in a rule cannot keep the host waiting.
  package mutating func takeEffects() -> ReplicaEffects {
    var rounds = 0
    repeat {
      followLeadership()
      expire()
      dispatchRequests()
      checkAmnesia()
      requestUnanimousElection()
      reconcileRoles()
      recordTrouble()
      decideBatch()
      drainRaft()
      endAmnesiaAfterUnanimousElection()
      answerConfirmedReads()
      rounds += 1
    } while haltReason == nil && rounds < 64
      && (raft.hasEffects || requests.hasWork && isLeader && tail != nil)
    storePeerRecords()
    defer { effects = ReplicaEffects() }
    effects.halt = haltReason
    effects.deadline = deadline
    return effects
  }

  /// Passes an input to the Raft core. A rejection is no error here, because Raft repeats its
  /// messages. Rejected messages of peers are counted.
  mutating func stepRaft(_ input: Input) {
    if raft.role == .candidate || raft.role == .preCandidate { prepareElection() }
    do throws(Rejection) {
      try raft.step(input, at: Time(monotonic: now.monotonic.nanoseconds, stamp: stamp))
    } catch {
      guard case .receive = input else { return }
      rejectedMessages[error.reason, default: 0] += 1
    }
  }

  /// The timestamp for a new leader's first entry, never before that of the log's last one. Any
  /// input can bring the deciding vote, even the ack of an append job.
  private var stamp: Int64 {
    let wall = now.wall.milliseconds
    guard raft.role == .candidate || raft.role == .preCandidate else { return wall }
    guard let last = raft.entries(from: raft.lastIndex)?.first,
      let envelope = try? Envelope(decoding: last.payload)
    else { return max(wall, cluster.lastTime.milliseconds) }
    return max(wall, envelope.time.milliseconds)
  }

  /// Copies the Raft core's effects into this replica's, and folds committed entries.
  private mutating func drainRaft() {
    while raft.hasEffects {
      let out = raft.takeEffects()
      if let reason = out.halt { return halt(reason) }
      for message in out.messages {
        effects.frames.append(.init(to: NodeID(message.to), frame: .raft(message)))
      }
      for read in out.reads { reads.confirmed(read) }
      if let job = out.append {
        effects.appends.append(job)
        slowDiskDetector.handedOut(job, at: now.monotonic)
      }
      fold(out.committed)
      if haltReason != nil { return }
    }
  }

  mutating func halt(_ reason: String) {
    if haltReason == nil { haltReason = reason }
  }
}

extension Rejection {
  /// The key under which this rejection is counted.
  fileprivate var reason: String {
    switch self {
    case .notLeader: "not-leader"
    case .notMember: "not-member"
    case .transferring: "transferring"
    case .tailFull: "tail-full"
    case .changeInFlight: "change-in-flight"
    case .alreadyJoint, .notJoint, .invalidChange: "change-invalid"
    case .unknownPeer: "unknown-peer"
    case .impossible(let flaw): flaw.rawValue
    }
  }
}
