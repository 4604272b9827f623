// How a leader spreads and commits its log. See "Flow control" in Rules.md.

extension LeaderState {
  // MARK: Sending

  mutating func send(_ body: consuming Message.Body, to slot: Int, outbox: inout Outbox) {
    group.members[slot].record(sent: body, options: options)
    outbox.post(body, to: group.members[slot].id, term: term)
  }

  /// Sends what the member's flow allows. Returns whether that was anything.
  @discardableResult
  mutating func offer(
    _ kind: TrackedMember.AppendOffer, to slot: Int, log: borrowing LogView, outbox: inout Outbox
  ) -> Bool {
    guard group.members[slot].id != id,
      let body = group.members[slot].message(for: kind, from: log, options: options)
    else { return false }
    send(body, to: slot, outbox: &outbox)
    return true
  }

  mutating func offerToOthers(
    _ kind: TrackedMember.AppendOffer, log: borrowing LogView, outbox: inout Outbox
  ) {
    for slot in group.members.indices { offer(kind, to: slot, log: log, outbox: &outbox) }
  }

  mutating func sendHeartbeats(commit: Index, outbox: inout Outbox) {
    let context = reads.numbers.last ?? 0
    reads.needsRound = false
    for slot in group.members.indices where group.members[slot].id != id {
      // Beyond `match`, the member may hold another leader's entries.
      let safe = min(commit, group.members[slot].match)
      send(.heartbeat(.init(commit: safe, context: context)), to: slot, outbox: &outbox)
    }
  }

  // MARK: Receiving

  /// Notes the time and the mark of a message. Returns when the sender's silence began, unless it
  /// is a learner: no quorum waits for those.
  mutating func noteContact(
    _ message: Message, at now: UInt64, log: inout LogView, outbox: inout Outbox
  ) -> UInt64? {
    guard let slot = group.slot(of: message.from) else { return nil }
    let previous = group.members[slot].lastContact
    let countsAgain = group.members[slot].abstains && !message.abstains
    group.members[slot].lastContact = now
    group.members[slot].note(abstains: message.abstains)
    if countsAgain { commitReplicated(log: &log, outbox: &outbox) }
    return group.configuration.learners.contains(message.from) ? nil : previous
  }

  /// Moves the flow to a member, and sends what follows from that.
  mutating func react(
    to feedback: TrackedMember.Feedback, about slot: Int, log: inout LogView, outbox: inout Outbox
  ) {
    guard group.members[slot].absorb(feedback) else { return }
    switch feedback {
    case .acknowledged:
      if !commitReplicated(log: &log, outbox: &outbox),
        group.members[slot].lacksNews(ofCommit: log.committed)
      {
        offer(.append, to: slot, log: log, outbox: &outbox)
      }
      while offer(.entries, to: slot, log: log, outbox: &outbox) {}
      if isReadySuccessor(slot, lastIndex: log.lastIndex) {
        send(.timeoutNow, to: slot, outbox: &outbox)
      }
    case .heartbeatAnswered where group.members[slot].isCaughtUp(with: log.lastIndex):
      break  // No append can have been lost.
    case .heartbeatAnswered, .rejected:
      offer(.append, to: slot, log: log, outbox: &outbox)
    case .unreachable, .snapshotEnded:
      break
    }
  }

  /// Handles a response of this term to an append or a heartbeat.
  mutating func receive(response message: Message, log: inout LogView, outbox: inout Outbox) {
    guard let slot = group.slot(of: message.from) else { return }
    group.members[slot].isActive = true
    if let feedback = TrackedMember.Feedback(message.body, log: log) {
      react(to: feedback, about: slot, log: &log, outbox: &outbox)
    }
    if case .heartbeatResponse(let response) = message.body, response.context > 0, !message.abstains
    {
      confirmReads(through: response.context, by: message.from, outbox: &outbox)
    }
  }

  // MARK: Committing

  /// Commits and announces what a quorum has stored. Returns whether the commit index rose.
  @discardableResult
  mutating func commitReplicated(log: inout LogView, outbox: inout Outbox) -> Bool {
    // An entry of an earlier term can be overwritten even on a quorum (dissertation §3.6.2).
    guard log.commit(group.replicatedIndex, ifOfTerm: term) else { return false }
    admitWaitingReads(at: log.committed, outbox: &outbox)
    offerToOthers(.append, log: log, outbox: &outbox)
    return true
  }
}

extension TrackedMember.Feedback {
  /// Interprets a response in the light of the leader's log; nil if it says nothing about that log.
  fileprivate init?(_ body: Message.Body, log: borrowing LogView) {
    switch body {
    case .heartbeatResponse:
      self = .heartbeatAnswered
    case .appendResponse(let response) where response.rejected:
      let hint = response.hint
      let term = response.hintTerm
      let refined = term == 0 ? hint : log.lastPossibleMatch(index: hint, term: term)
      self = .rejected(response.index, hint: refined)
    case .appendResponse(let response) where response.index <= log.lastIndex:
      self = .acknowledged(response.index, canContinue: response.index + 1 >= log.firstIndex)
    default:
      return nil
    }
  }
}
