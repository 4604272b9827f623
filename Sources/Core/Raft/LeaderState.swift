// A leader's state, and its rules for proposals, configurations and transfers.

/// Everything that lasts for one leadership.
///
/// Its methods get the node's log and outbox. They cannot reach the term, the vote or the timers,
/// so only `Machine` changes roles.
struct LeaderState: Sendable {
  let options: Machine.Options
  let term: Term
  /// The index of the first entry of this term.
  let termStart: Index
  var group: TrackedGroup
  /// The reads that wait for the first commit of this term.
  var earlyReads: [QueuedRead] = []
  var reads = ReadWindow()
  var transferTarget: PeerID?
  /// The index that must be applied before the next change of configuration is accepted.
  var changeBarrier: Index
  /// The payload appended in this term and not yet applied, in bytes.
  var uncommittedBytes = 0
  /// When the last periodic heartbeat was sent, in nanoseconds of `Time.monotonic`.
  var lastHeartbeat: UInt64

  init(
    options: Machine.Options, term: Term, configuration: Configuration, lastIndex: Index,
    now: UInt64
  ) {
    self.options = options
    self.term = term
    termStart = lastIndex + 1
    group = TrackedGroup(configuration, leader: options.id, lastIndex: lastIndex)
    // Any inherited entry may be a change.
    changeBarrier = lastIndex
    lastHeartbeat = now
  }

  var id: PeerID { options.id }

  // MARK: Proposals

  /// Why this leader appends nothing at the moment; nil if it does.
  private var writeRejection: Rejection? {
    group.slot(of: id) == nil ? .notMember : transferTarget.map { .transferring(to: $0) }
  }

  /// Returns why the proposal cannot be appended; nil if it can.
  func rejection(of entries: [Entry], log: borrowing LogView) -> Rejection? {
    if let writeRejection { return writeRejection }
    var barrier = changeBarrier
    for (index, entry) in zip((log.lastIndex + 1)..., entries) {
      guard entry.kind == (entry.change == nil ? .normal : .change) else {
        return .invalidChange("a proposed entry must be normal, or a change of the kind `change`")
      }
      guard let change = entry.change, options.validatesChanges else { continue }
      if barrier > log.applied { return .changeInFlight(barrier) }
      if let rejection = group.configuration.rejection(of: change) { return rejection }
      barrier = index
    }
    // A proposal above the limit must pass at some time, so it passes when it is alone.
    let bytes = entries.payloadBytes
    let limit = options.maxUncommittedBytes
    let fits = min(bytes, uncommittedBytes) == 0 || uncommittedBytes.addingSaturated(bytes) <= limit
    return fits ? nil : .tailFull(limit: limit)
  }

  /// Appends entries without any check, and starts to store and replicate them.
  mutating func publish(_ entries: [Entry], log: inout LogView, outbox: inout Outbox) {
    guard !entries.isEmpty else { return }
    if let offset = entries.lastIndex(where: { $0.kind == .change }) {
      changeBarrier = log.lastIndex + 1 + Index(offset)
    }
    uncommittedBytes = uncommittedBytes.addingSaturated(entries.payloadBytes)
    log.append(entries, term: term)
    outbox.post(.appendResponse(.init(index: log.lastIndex)), to: id, term: term)
    offerToOthers(.append, log: log, outbox: &outbox)
  }

  // MARK: Changes of configuration

  /// Returns whether the leader may now append a change of its own.
  func mayCreateChange(applied: Index) -> Bool { changeBarrier <= applied && writeRejection == nil }

  /// Continues with the configuration that an applied change yielded.
  mutating func adopt(
    _ result: Configuration, of change: ConfigurationChange, log: inout LogView,
    outbox: inout Outbox
  ) {
    group.adopt(result, of: change.steps, lastIndex: log.lastIndex)
    guard result.isVoter(id) else { return }
    // The new quorum may already have more entries, and new members wait for their first probe.
    if !commitReplicated(log: &log, outbox: &outbox) {
      offerToOthers(.entries, log: log, outbox: &outbox)
    }
    // Only now, so that the reads which that commit admits do not rely on the lease.
    transferTarget = transferTarget.flatMap { result.isVoter($0) ? $0 : nil }
  }

  // MARK: Keeping and giving up leadership

  /// Ends one period of the leader's timer. Returns whether the node may lead for another.
  mutating func renew() -> Bool {
    transferTarget = nil
    guard options.checkQuorum else { return true }
    let supporters = group.members.filter { $0.supportsLeader(termStart: termStart) }.map(\.id)
    for slot in group.members.indices where group.members[slot].id != id {
      group.members[slot].resetActivity()
    }
    return Quorum.exists(in: group.configuration, where: supporters.contains)
  }

  /// Makes `target` the successor; the leader's own id means none.
  /// Returns whether a transfer began.
  mutating func chooseSuccessor(
    _ target: PeerID, log: borrowing LogView, outbox: inout Outbox
  ) throws(Rejection) -> Bool {
    guard group.configuration.isVoter(target), let slot = group.slot(of: target),
      !group.members[slot].abstains
    else { throw .unknownPeer(target) }
    let previous = transferTarget
    transferTarget = target == id ? nil : target
    guard target != id, target != previous else { return false }
    if isReadySuccessor(slot, lastIndex: log.lastIndex) {
      send(.timeoutNow, to: slot, outbox: &outbox)
    } else {
      offer(.append, to: slot, log: log, outbox: &outbox)
    }
    return true
  }

  /// Returns whether the member is the chosen successor, and has the log that it needs to win.
  func isReadySuccessor(_ slot: Int, lastIndex: Index) -> Bool {
    group.members[slot].id == transferTarget && group.members[slot].match == lastIndex
  }
}
