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
    let state = hardState
    let changed = state != handedOutState
    let (snapshot, entries) = log.takeWrites()
    // Set even without entries in this job: if the term changed, the ack of an earlier job was
    // dropped, and this one proves its entries durable.
    let (durableIndex, durableTerm) =
      log.durableIndex < log.lastIndex ? (log.lastIndex, log.lastTerm) : (0, 0)
    let job = AppendJob(
      entries: entries, hardState: changed ? state : nil, snapshot: snapshot,
      mustSync: !entries.isEmpty || snapshot != nil || state.term != handedOutState.term
        || state.vote != handedOutState.vote,
      released: outbox.held.drain(),
      ack: AppendAck(
        term: term, lastIndex: durableIndex, lastTerm: durableTerm,
        snapshotIndex: snapshot?.index ?? 0, commit: state.commit, toSelf: outbox.toSelf.drain(),
        positions: outbox.positions.drain()))
    handedOutState = state
    return job
  }

  /// Records that an append job is durable.
  mutating func appended(_ ack: AppendAck) throws(Rejection) {
    durableCommit = max(durableCommit, ack.commit)
    for message in ack.toSelf { try deliver(message) }
    // After a change of term, those entries may have been replaced twice, in the end by equal ones
    // that are not yet durable. The ack of a later job covers them.
    if ack.term == term, ack.lastIndex > 0 {
      log.markDurable(through: ack.lastIndex, term: ack.lastTerm)
    }
    // A snapshot holds committed state, so its term does not matter.
    if ack.snapshotIndex > 0 {
      log.markDurable(snapshot: ack.snapshotIndex)
      applied(max(ack.snapshotIndex, log.applied))
    }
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
