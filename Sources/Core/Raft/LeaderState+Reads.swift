// Linearizable reads (dissertation §6.4). See "Reads" in Rules.md.

/// A read, and the node whose host asked for it.
struct QueuedRead: Sendable {
  let origin: PeerID
  let context: UInt64
}

/// The admitted reads that wait for a quorum, oldest first.
///
/// Their numbers are consecutive, so one range holds them all. The range slides: a new read raises
/// its upper bound, and an answer raises its lower bound.
struct ReadWindow: Sendable {
  typealias Answer = (read: QueuedRead, index: Index)
  /// A member's word that it still followed this leader after the read with that number arrived.
  typealias Confirmation = (peer: PeerID, number: UInt64)

  private(set) var numbers: Range<UInt64> = 1..<1
  /// Whether no heartbeat has carried the number of the newest read in the window.
  var needsRound = false
  /// One for each of `numbers`.
  private var answers: [Answer] = []
  /// The confirmations that name a read in the window. No other can matter again.
  private var confirmations: [Confirmation] = []

  mutating func append(_ answer: Answer) {
    answers.append(answer)
    numbers = numbers.lowerBound..<numbers.upperBound + 1
    needsRound = true
  }

  /// Slides past the reads that a quorum has confirmed, now that another confirmation has arrived.
  /// Passes their answers to `send`.
  mutating func slide(
    after new: Confirmation, in configuration: Configuration, leader: PeerID, send: (Answer) -> Void
  ) {
    if numbers.contains(new.number), !hasConfirmed(new.peer, new.number) {
      confirmations.removeAll { $0.peer == new.peer }
      confirmations.append(new)
    }
    // Reads between two confirmations have the same supporters, so they leave together.
    while !numbers.isEmpty {
      let oldest = numbers.lowerBound
      guard Quorum.exists(in: configuration, where: { $0 == leader || hasConfirmed($0, oldest) })
      else { return }
      let last = confirmations.reduce(numbers.upperBound - 1) { min($0, $1.number) }
      let count = Int(last - oldest) + 1
      for answer in answers[..<count] { send(answer) }
      answers.removeFirst(count)
      confirmations.removeAll { $0.number == last }
      numbers = last + 1..<numbers.upperBound
    }
    needsRound = false
  }

  private func hasConfirmed(_ peer: PeerID, _ number: UInt64) -> Bool {
    confirmations.contains { $0.peer == peer && $0.number >= number }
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
    guard log.matches(log.committed, term) else { return earlyReads.append(read) }
    if confirmsTerm, Quorum.exists(in: group.configuration, where: [id, read.origin].contains) {
      outbox.answer(read, with: log.committed, term: term)
    } else {
      admit(read, at: log.committed, outbox: &outbox)
    }
  }

  mutating func admitWaitingReads(at commit: Index, outbox: inout Outbox) {
    for read in earlyReads.drain() { admit(read, at: commit, outbox: &outbox) }
  }

  private mutating func admit(_ read: QueuedRead, at commit: Index, outbox: inout Outbox) {
    guard isUnrivalled else { return reads.append((read, commit)) }
    outbox.answer(read, with: commit, term: term)
  }

  mutating func confirmReads(through number: UInt64, by peer: PeerID, outbox: inout Outbox) {
    reads.slide(after: (peer, number), in: group.configuration, leader: id) { [term] answer in
      outbox.answer(answer.read, with: answer.index, term: term)
    }
  }
}
