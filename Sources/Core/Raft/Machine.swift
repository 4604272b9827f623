// The Raft state machine of one node.

/// The consensus core, as a value.
///
/// The host passes inputs with their time to `step`, and collects the results with `takeEffects`.
/// The core has no clock, thread or disk, and its random numbers are seeded: the same inputs always
/// give the same effects.
///
/// The protocol is that of etcd-io/raft: Raft (Ongaro and Ousterhout, 2014) with pre-vote,
/// check-quorum and leader stickiness, joint configurations that take effect when applied, read
/// index, leadership transfer, pipelined replication and asynchronous storage writes.
///
/// Messages leave in two ways. Votes, acknowledgements and a candidate's vote requests depend on
/// data that is not durable yet, so they leave with the append job that makes it durable
/// (`AppendJob.released`). All others may leave at once. A leader's acknowledgement of its own
/// entries also waits for the append job.
///
/// The host:
/// - stores append jobs in order, each in one transaction, then sends `released`, then returns the
///   job's ack (`Input.appended`). `messages` may leave at any time.
/// - applies `committed` in order, calls `apply` for each configuration change, and reports its
///   progress (`Input.applied`).
/// - checks `deadline` after every step.
/// - delivers a peer's messages in order of incarnation and `Message.standing`, and drops older
///   ones. Otherwise an acknowledgement from before a disk was restored would count.
/// - reports the result of every snapshot that it sent (`Input.snapshotReported`). Until then the
///   leader sends nothing else to that member.
/// - transfers leadership before the leader is removed or demoted. Otherwise only that leader may
///   know that its removal is committed, and the others keep waiting for it.
public struct Machine: Sendable {
  /// This node's id.
  public let id: PeerID
  let options: Options
  /// A host in this package may replace it, to say why it campaigns.
  package var payload: @Sendable (Entry.Kind, Term, Index, Time) -> [UInt8]

  var log: LogView
  /// The current term.
  public internal(set) var term: Term
  /// The node that got this node's vote in `term`; 0 for none.
  public internal(set) var vote: PeerID
  /// The current leader, as far as this node knows.
  public internal(set) var leader: PeerID?
  /// The configuration in force, set by the last applied change.
  public internal(set) var configuration: Configuration
  var roleState: RoleState = .follower

  var now: Time
  /// When this node last heard from the leader or last started an election.
  var electionTimerStart: UInt64
  /// The time from `electionTimerStart` to the next election: random, between one and two
  /// `options.electionTimeout`.
  var campaignWait: UInt64
  /// The next campaign that does not wait for the election timeout, after a start or the loss of
  /// the leader.
  var campaignSchedule: CampaignSchedule?
  var timeoutExtension: TimeoutExtension
  /// What `timeoutExtension` adds to the current timeout.
  package internal(set) var extraTimeout: UInt64 = 0
  /// Until when this node waits because it was not running at the end of the current timeout.
  var graceEnd: UInt64?
  var lastLeaderContact: (term: Term, time: UInt64)?
  /// See `rely(onWatchOf:at:)`.
  var watchedNode: PeerID?
  var random: SplitMix64
  /// Whether this node may have forgotten votes or acknowledgements. It then neither votes nor
  /// campaigns, and its messages say so.
  public var abstains: Bool { outbox.abstains }
  /// The last vote that this node granted in a unanimous election.
  var unanimousVote: UnanimousVote?
  /// The last of those promises that became a real vote. A later pre-vote does not replace it.
  var castUnanimousVote: UnanimousVote?
  /// This node's open election, with `Options.toleratesSlowDisks`.
  var candidacy: Candidacy?
  /// The durable term and vote, with that option.
  var storedVote: (term: Term, vote: PeerID)
  /// The peer whose committed entries contradict this log, found by the last unanimous election.
  public internal(set) var contradictedBy: PeerID?

  var outbox: Outbox
  var backlog: ApplyBacklog
  /// The hard state that was last handed out.
  var handedOutState: HardState
  var haltReason: String?

  /// Creates a node from its durable state.
  ///
  /// - Parameters:
  ///   - options: The node's id, timeouts and limits.
  ///   - configuration: The configuration as of `applied`.
  ///   - hardState: The stored hard state; all zero for a new node.
  ///   - applied: The last index that the host has durably applied.
  ///   - stable: The durable log.
  ///   - payload: Returns the payload of an entry that the core creates: the first entry of a term
  ///     (`.newTerm`) or the change that leaves a joint configuration (`.change`). Must be a pure
  ///     function.
  ///   - time: The current time. The first election is due one timeout later.
  public init(
    options: Options, configuration: Configuration, hardState: HardState, applied: Index,
    log stable: any StableLog,
    payload: @escaping @Sendable (Entry.Kind, Term, Index, Time) -> [UInt8] = { _, _, _, _ in [] },
    at time: Time
  ) {
    id = options.id
    self.options = options
    self.payload = payload
    self.configuration = configuration
    term = hardState.term
    vote = hardState.vote
    storedVote = (hardState.term, hardState.vote)
    log = LogView(stable: stable, commit: hardState.commit, applied: applied)
    outbox = Outbox(options: options)
    backlog = ApplyBacklog(limit: options.maxCommittedBytes)
    now = time
    electionTimerStart = time.monotonic
    campaignWait = options.electionTimeout
    timeoutExtension = TimeoutExtension(timeout: options.electionTimeout)
    random = SplitMix64(seed: options.seed)
    handedOutState = HardState(term: term, vote: vote, commit: log.committed)
    drawCampaignWait()
    if let span = options.firstElectionDelay { scheduleCampaign(without: nil, span: span) }
    if log.committed > log.lastIndex {
      halt("the log ends at \(log.lastIndex), but \(log.committed) is committed")
    } else if let problem = configuration.inconsistency {
      halt("illegal configuration \(configuration): \(problem)")
    }
  }

  // MARK: Input

  /// Processes one input. Its time is never before that of an earlier one.
  ///
  /// - Throws: Why the request was rejected. Nothing has changed then, except that a message with a
  ///   higher term may have ended an election.
  public mutating func step(_ input: Input, at time: Time) throws(Rejection) {
    guard haltReason == nil else { return }
    advanceClock(to: time)
    switch input {
    case .tick: tick()
    case .receive(let message): try receive(message)
    case .propose(let entries): _ = try submit(entries, from: id)
    case .appended(let ack): try appended(ack)
    case .applied(let index): applied(index)
    case .campaign: seekLeadership()
    case .transferLeader(let target): try submit(transferTo: target)
    case .forgetLeader: forgetLeader()
    case .unreachable(let peer): try report(.unreachable, about: peer)
    case .snapshotReported(let peer, let failed):
      try report(.snapshotEnded(arrived: !failed), about: peer)
    case .abstain(let abstains): abstain(abstains)
    case .campaignUnanimously(let missing, let others):
      campaignUnanimously(missing: missing, others: others)
    case .adoptTerm(let seen): if seen > term { stepDown(into: seen) }
    case .readIndex(let context):
      try submit(QueuedRead(origin: id, context: context), confirmsTerm: false)
    }
  }

  /// Appends entries to the leader's log: all of them or none.
  ///
  /// - Parameters:
  ///   - entries: Entries of kind `.normal` or `.change`. The core sets index and term.
  ///   - time: The current time.
  /// - Returns: The indexes of the entries; empty if they were forwarded to the leader.
  /// - Throws: Why the proposal was rejected. Nothing was appended then.
  @discardableResult
  public mutating func propose(_ entries: [Entry], at time: Time) throws(Rejection) -> Range<Index>
  {
    guard haltReason == nil else { throw .notLeader(leader: nil) }
    advanceClock(to: time)
    return try submit(entries, from: id)
  }

  /// Applies a committed configuration change. The host calls this while it applies the entry,
  /// before `Input.applied`.
  ///
  /// - Returns: The configuration now in force. If a snapshot waits to be stored, this is the
  ///   snapshot's, and the change has no effect.
  /// - Throws: `Rejection.invalidChange` if the result would be illegal. The configuration then
  ///   stays. No correct leader proposes such a change.
  public mutating func apply(_ change: ConfigurationChange) throws(Rejection) -> Configuration {
    guard !log.awaitsSnapshot else { return configuration }
    configuration = try configuration.applying(change)
    if roleState.isLeader, options.stepDownOnRemoval, !configuration.isVoter(id) { stepDown() }
    roleState.withLeader { $0.adopt(configuration, of: change, log: &log, outbox: &outbox) }
    return configuration
  }

  mutating func advanceClock(to time: Time) {
    noteOwnDelay(until: time.monotonic)
    now.monotonic = max(now.monotonic, time.monotonic)
    now.stamp = time.stamp
  }

  /// Stops this node for good after an impossible state. Nothing it would say can be trusted.
  mutating func halt(_ reason: String) {
    if haltReason == nil { haltReason = reason }
  }

  // MARK: State to read

  /// This node's current role.
  public var role: Role { roleState.role }
  /// The last index known to be committed.
  public var commitIndex: Index { log.committed }
  /// The last index that the host reported as applied.
  public var appliedIndex: Index { log.applied }
  /// The index of the first entry that the log still has.
  public var firstIndex: Index { log.firstIndex }
  /// The index of the last entry, durable or not.
  public var lastIndex: Index { log.lastIndex }
  /// The term of the last entry; 0 for an empty log.
  public var lastTerm: Term { log.lastTerm }
  /// The first index that is not known to be durable here; `lastIndex + 1` if all are.
  package var firstUnsyncedIndex: Index { log.durableIndex + 1 }

  /// Returns the term of the entry at `index`, or nil if it is not in the log.
  public func term(at index: Index) -> Term? { log.term(at: index) }

  /// Returns the entries from `start` up to, but not including, `end`, durable or not. Returns at
  /// least one, then as many as fit into `maxBytes`; nil if the log does not hold the first.
  public func entries(from start: Index, to end: Index = .max, maxBytes: Int = .max) -> [Entry]? {
    log.entries(from: start, to: end, maxSize: maxBytes)
  }

  /// The reason why this node must stop; nil while it may continue.
  public var halted: String? { haltReason }

  /// The latest time for the next `Input.tick`, in nanoseconds of `Time.monotonic`; `UInt64.max` if
  /// nothing is due.
  public var deadline: UInt64 {
    if haltReason != nil { return .max }
    let due = timeoutEnd
    if roleState.isLeader {
      // The check of the quorum can wait for a heartbeat. A failed transfer holds up writes.
      let isUrgent = !options.alignsHeartbeats || transferTarget != nil
      return isUrgent ? min(nextHeartbeat, due) : nextHeartbeat
    }
    // A node that does not campaign still has to forget a silent leader.
    let nextRound = candidacy?.deadline ?? .max
    guard mayCampaign else { return leader != nil && options.checkQuorum ? due : nextRound }
    return min(due, campaignSchedule?.at ?? .max, nextRound)
  }
}

extension UInt64 {
  /// Returns the next larger multiple. Timers that end at such times share their wake-ups.
  package func nextMultiple(of step: UInt64) -> UInt64 {
    (self - self % step).addingSaturated(step)
  }

  /// Returns the sum, or `UInt64.max` on overflow.
  func addingSaturated(_ other: UInt64) -> UInt64 {
    let (sum, overflow) = addingReportingOverflow(other)
    return overflow ? .max : sum
  }
}

extension Int {
  /// Returns the sum, or `Int.max` on overflow.
  func addingSaturated(_ other: Int) -> Int {
    let (sum, overflow) = addingReportingOverflow(other)
    return overflow ? .max : sum
  }
}
