// What the core asks of its host, and how the host reports back.

extension Machine {
  private var hardState: HardState { HardState(term: term, vote: vote, commit: log.committed) }

  /// Whether `takeEffects` would return anything.
  public var hasEffects: Bool {
    if haltReason != nil { return true }
    if !outbox.isEmpty || !afterAppend.isEmpty || !confirmedReads.isEmpty { return true }
    if hardState != handedOutState || log.hasUnstableToHandOut { return true }
    if log.snapshotToHandOut != nil { return true }
    if log.hasCommittedToHandOut(onlyStable: options.asyncStorageWrites) { return true }
    if case .leader(let state) = roleState { return state.reads.isUnannounced }
    return false
  }

  /// Returns everything to be done since the last call. All appended entries are in one job.
  public mutating func takeEffects() -> Effects {
    var effects = Effects()
    guard haltReason == nil else {
      effects.halt = haltReason
      return effects
    }
    announceReads()
    guard let committed = log.handOutCommitted(onlyStable: options.asyncStorageWrites) else {
      halt("committed entry \(log.applying + 1) can not be read")
      effects.halt = haltReason
      return effects
    }
    effects.committed = committed
    effects.append = takeAppendJob()
    swap(&effects.messages, &outbox)
    swap(&effects.reads, &confirmedReads)
    return effects
  }

  private mutating func takeAppendJob() -> AppendJob? {
    let state = hardState
    let changed = state != handedOutState
    let snapshot = log.snapshotToHandOut
    guard changed || snapshot != nil || log.hasUnstableToHandOut || !afterAppend.isEmpty else {
      return nil
    }
    // Set even without entries in this job: if the term changed, the ack of an earlier job was
    // dropped, and this one proves its entries durable.
    let durableIndex = log.hasUnstable ? log.lastIndex : 0
    let durableTerm = log.hasUnstable ? log.lastTerm : 0
    let entries = log.handOutUnstable()
    var released: [Message] = []
    var toSelf: [Message] = []
    var positions: [Int] = []
    for (position, message) in afterAppend.enumerated() {
      if message.to == id {
        toSelf.append(message)
        positions.append(position)
      } else {
        released.append(message)
      }
    }
    let job = AppendJob(
      entries: entries, hardState: changed ? state : nil, snapshot: snapshot,
      mustSync: !entries.isEmpty || snapshot != nil || state.term != handedOutState.term
        || state.vote != handedOutState.vote,
      released: released,
      ack: AppendAck(
        term: term, lastIndex: durableIndex, lastTerm: durableTerm,
        snapshotIndex: snapshot?.index ?? 0, commit: state.commit, toSelf: toSelf,
        positions: positions))
    afterAppend.removeAll(keepingCapacity: true)
    handedOutState = state
    return job
  }

  /// Records that an append job is durable.
  mutating func appended(_ ack: AppendAck) {
    durableCommit = max(durableCommit, ack.commit)
    for message in ack.toSelf { process(message) }
    // After a change of term, those entries may have been replaced twice, in the end by equal ones
    // that are not yet durable. The ack of a later job covers them.
    if ack.term == term, ack.lastIndex > 0 {
      log.becameStable(index: ack.lastIndex, term: ack.lastTerm)
    }
    // A snapshot holds committed state, so its term does not matter.
    if ack.snapshotIndex > 0 {
      log.becameStable(snapshot: ack.snapshotIndex)
      applied(max(ack.snapshotIndex, log.applied))
    }
  }

  /// Records that the host applied everything up to `index`.
  mutating func applied(_ index: Index) {
    guard let bytes = log.applied(to: index) else {
      return halt("the host applied \(index), but only \(log.committed) is committed")
    }
    leaveJointIfDue()
    if roleState.isLeader {
      leaderState.uncommittedBytes = max(0, leaderState.uncommittedBytes - bytes)
    }
  }

  // MARK: What a leader knows

  /// What this leader knows about all members, including itself, sorted by id; empty if it does not
  /// lead.
  public var progress: [Progress] {
    if case .leader(let state) = roleState { state.members } else { [] }
  }

  /// Returns what this leader knows about a member; nil without a leader's role or for other nodes.
  public func progress(of peer: PeerID) -> Progress? {
    if case .leader(let state) = roleState { state.members.member(peer) } else { nil }
  }

  /// Returns when the member's last message arrived, in nanoseconds of `Time.monotonic`; nil if
  /// none did while this node led.
  public func lastContact(of peer: PeerID) -> UInt64? { progress(of: peer)?.lastContact }

  /// The target of a leadership transfer.
  public var transferTarget: PeerID? {
    if case .leader(let state) = roleState { state.transferee } else { nil }
  }

  /// The index that must be applied before the next configuration change; 0 if this node does not
  /// lead.
  package var pendingChangeIndex: Index {
    if case .leader(let state) = roleState { state.pendingChange } else { 0 }
  }

  /// The payload proposed in this term and not yet applied, in bytes.
  public var uncommittedBytes: Int {
    if case .leader(let state) = roleState { state.uncommittedBytes } else { 0 }
  }
}
