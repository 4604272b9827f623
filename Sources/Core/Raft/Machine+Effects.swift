// What the core asks of its host, and how the host reports back.

extension Machine {
  private var hardState: HardState { HardState(term: term, vote: vote, commit: log.committed) }

  /// Whether `takeEffects` would return anything.
  public var hasEffects: Bool {
    haltReason != nil || !outbox.isEmpty || hasAppendJob || dueToApply != nil || readsNeedHeartbeats
  }

  private var hasAppendJob: Bool {
    hardState != handedOutState || log.writes.owesHost || outbox.needsAppendJob
  }

  private var readsNeedHeartbeats: Bool {
    if case .leader(let box) = roleState { box.state.reads.needsRound } else { false }
  }

  /// The indexes that the host may apply next; nil if it has to wait.
  private var dueToApply: Range<Index>? {
    guard !log.awaitsSnapshot else { return nil }
    let stored = options.asyncStorageWrites ? log.durableIndex : .max
    return backlog.due(applied: log.applied, available: min(log.committed, stored))
  }

  /// Returns everything to be done since the last call. All appended entries are in one job.
  public mutating func takeEffects() -> Effects {
    guard haltReason == nil else { return Effects(halt: haltReason) }
    if readsNeedHeartbeats {
      roleState.withLeader { $0.sendHeartbeats(commit: log.committed, outbox: &outbox) }
    }
    guard let committed = takeCommitted() else { return Effects(halt: haltReason) }
    return Effects(
      messages: outbox.immediate.drain(), append: hasAppendJob ? takeAppendJob() : nil,
      committed: committed, reads: outbox.reads.drain())
  }

  /// Returns the next batch to apply, which may be empty; nil if the node halts.
  private mutating func takeCommitted() -> [Entry]? {
    guard let due = dueToApply else { return [] }
    guard let batch = readCommitted(due, maxSize: backlog.room) else { return nil }
    backlog.record(batch, of: due)
    return batch
  }

  /// Returns the first entries of a committed range. Halts and returns nil if they are lost.
  mutating func readCommitted(_ range: Range<Index>, maxSize: Int) -> [Entry]? {
    let entries = log.entries(from: range.lowerBound, to: range.upperBound, maxSize: maxSize)
    if let entries, !entries.isEmpty { return entries }
    halt("committed entry \(range.lowerBound) can not be read")
    return nil
  }

  private mutating func takeAppendJob() -> AppendJob {
    let old = handedOutState
    let new = hardState
    handedOutState = new
    let (snapshot, entries) = log.takeWrites()
    // A node can learn the commit index again after a crash. It must not lose anything else.
    let mustSync = (old.term, old.vote) != (term, vote) || !entries.isEmpty || snapshot != nil
    return AppendJob(
      entries: entries, hardState: new == old ? nil : new, snapshot: snapshot, mustSync: mustSync,
      released: outbox.held.drain(),
      ack: AppendAck(state: new, log: log, snapshotIndex: snapshot?.index ?? 0, outbox: &outbox))
  }

  /// Records that an append job is durable.
  mutating func appended(_ ack: AppendAck) throws(Rejection) {
    noteStoredVote(of: ack)
    // The node's own pre-vote can begin a new term, which voids the ack's entry.
    for message in ack.toSelf { try deliver(message) }
    log.markDurable(by: ack, in: term)
    if ack.snapshotIndex > 0 { applied(ack.snapshotIndex) }
  }

  /// Records that the host applied everything up to `index`.
  mutating func applied(_ index: Index) {
    guard index <= log.committed else {
      return halt("the host applied \(index), but only \(log.committed) is committed")
    }
    let bytes = index > log.applied ? backlog.complete(through: index) : 0
    log.applied = max(log.applied, index)
    leaveJointAutomatically()
    roleState.withLeader { $0.uncommittedBytes = max(0, $0.uncommittedBytes - bytes) }
  }

  private mutating func leaveJointAutomatically() {
    guard configuration.autoLeave, case .leader(let box) = roleState,
      box.state.mayCreateChange(applied: log.applied)
    else { return }
    let entry = makeEntry(.change)
    roleState.withLeader { $0.publish([entry], log: &log, outbox: &outbox) }
  }

  // MARK: What a leader knows

  /// What this leader knows about all members, including itself, sorted by id; empty if it does not
  /// lead.
  public var progress: [Progress] {
    if case .leader(let box) = roleState { box.state.group.progress(under: options) } else { [] }
  }

  /// Returns what this leader knows about a member; nil without a leader's role or for other nodes.
  public func progress(of peer: PeerID) -> Progress? {
    guard case .leader(let box) = roleState, let member = box.state.group[peer] else { return nil }
    return Progress(member, in: configuration, options: options)
  }

  /// Returns when the member's last message arrived, in nanoseconds of `Time.monotonic`; nil if
  /// none did while this node led.
  public func lastContact(of peer: PeerID) -> UInt64? { progress(of: peer)?.lastContact }

  /// The target of a leadership transfer.
  public var transferTarget: PeerID? {
    if case .leader(let box) = roleState { box.state.transferTarget } else { nil }
  }

  /// The index that must be applied before the next configuration change; 0 if this node does not
  /// lead.
  package var pendingChangeIndex: Index {
    if case .leader(let box) = roleState { box.state.changeBarrier } else { 0 }
  }

  /// The payload proposed in this term and not yet applied, in bytes.
  public var uncommittedBytes: Int {
    if case .leader(let box) = roleState { box.state.uncommittedBytes } else { 0 }
  }
}

extension AppendAck {
  /// Creates the ack of the newest job, and moves the node's messages to itself into it.
  ///
  /// The host stores jobs in order, so this ack vouches for the entries of earlier jobs, too. Their
  /// own acks may be void by the time they return.
  fileprivate init(
    state: HardState, log: borrowing LogView, snapshotIndex: Index, outbox: inout Outbox
  ) {
    let isDurable = log.durableIndex == log.lastIndex
    self.init(
      term: state.term, vote: state.vote, lastIndex: isDurable ? 0 : log.lastIndex,
      lastTerm: isDurable ? 0 : log.lastTerm,
      snapshotIndex: snapshotIndex, toSelf: outbox.toSelf.drain(),
      positions: outbox.positions.drain())
  }
}
