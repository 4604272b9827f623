// Linearizable reads (dissertation §6.4). See "Reads" in Rules.md.

/// A read, and the node whose host asked for it.
struct QueuedRead: Sendable {
  let origin: PeerID
  let context: UInt64
}

/// The reads that a leader has not answered.
///
/// Reads get rising numbers, and heartbeats carry the newest. So one response confirms many reads,
/// and a quorum confirms a number in the way that it commits an index.
struct ReadLedger: Sendable {
  /// Reads that arrived before the leader knew the cluster's commit index.
  var waiting: [QueuedRead] = []
  private var admitted: [(number: UInt64, read: QueuedRead, index: Index)] = []
  private var confirmed: [PeerID: UInt64] = [:]
  private var newest: UInt64 = 0
  private var announced: UInt64 = 0

  /// Whether a read is newer than all heartbeats.
  var needsRound: Bool { announced < newest && !admitted.isEmpty }
  var numberToConfirm: UInt64 { admitted.isEmpty ? 0 : newest }

  mutating func admit(_ read: QueuedRead, at index: Index) {
    newest += 1
    admitted.append((newest, read, index))
  }

  /// Returns the context for a round of heartbeats.
  mutating func startRound() -> UInt64 {
    announced = newest
    return numberToConfirm
  }

  /// Ignores a number that was never issued, because it would confirm future reads.
  mutating func confirm(through number: UInt64, by peer: PeerID) {
    if number <= newest { confirmed[peer] = max(confirmed[peer] ?? 0, number) }
  }

  /// Removes the reads that a quorum has confirmed, and passes them to `answer` in order.
  mutating func settle(
    in configuration: Configuration, leader: PeerID, answer: (QueuedRead, Index) -> Void
  ) {
    let number = Quorum.committed(configuration) { $0 == leader ? newest : confirmed[$0] }
    let count = admitted.firstIndex { $0.number > number } ?? admitted.count
    for (_, read, index) in admitted[..<count] { answer(read, index) }
    admitted.removeFirst(count)
  }
}

extension LeaderState {
  /// Whether no other node can have been elected, so that reads need no heartbeats.
  private var isUnrivalled: Bool {
    let isAlone = !group.configuration.isJoint && group.configuration.voters == [id]
    return isAlone || (options.readOnly == .leaseBased && transferTarget == nil)
  }

  /// Answers or queues a read. With `confirmsTerm`, the request itself proves that its origin was
  /// still in this term after the read began.
  mutating func serve(
    _ read: QueuedRead, confirmsTerm: Bool, log: borrowing LogView, outbox: inout Outbox
  ) {
    guard log.matches(log.committed, term) else { return reads.waiting.append(read) }
    if confirmsTerm, Quorum.exists(in: group.configuration, where: [id, read.origin].contains) {
      outbox.answer(read, with: log.committed, term: term)
    } else {
      admit(read, at: log.committed, outbox: &outbox)
    }
  }

  mutating func admitWaitingReads(at commit: Index, outbox: inout Outbox) {
    for read in reads.waiting.drain() { admit(read, at: commit, outbox: &outbox) }
  }

  private mutating func admit(_ read: QueuedRead, at commit: Index, outbox: inout Outbox) {
    guard isUnrivalled else { return reads.admit(read, at: commit) }
    outbox.answer(read, with: commit, term: term)
  }

  mutating func confirmReads(through number: UInt64, by peer: PeerID, outbox: inout Outbox) {
    reads.confirm(through: number, by: peer)
    reads.settle(in: group.configuration, leader: id) { [term] read, index in
      outbox.answer(read, with: index, term: term)
    }
  }
}
