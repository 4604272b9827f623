// How a node copies its leader's log. See "Following a leader" in Rules.md.

extension Machine {
  /// Becomes a follower that knows no leader, and enters `newTerm` if that is higher.
  mutating func stepDown(into newTerm: Term = 0) {
    if newTerm > term {
      term = newTerm
      vote = 0
    }
    assume(.follower)
  }

  /// Takes the sender of an append, heartbeat or snapshot of this term as leader, and answers it.
  mutating func follow(_ message: Message) {
    guard !roleState.isLeader else { return }
    if roleState.role != .follower { stepDown() }
    if let contact = lastLeaderContact, contact.term == term { noteSilence(since: contact.time) }
    lastLeaderContact = (term, now.monotonic)
    leader = message.from
    restartElectionTimer()
    if let response = obey(message.body) { outbox.post(response, to: message.from, term: term) }
  }

  /// Updates the log from the leader's message. Returns the response, if one is due.
  private mutating func obey(_ body: Message.Body) -> Message.Body? {
    switch body {
    case .heartbeat(let heartbeat):
      log.commit(to: heartbeat.commit)
      return .heartbeatResponse(.init(context: heartbeat.context))

    case .append(let append) where append.previousIndex >= log.committed:
      guard log.matches(append.previousIndex, append.previousTerm) else {
        return .appendResponse(rejection(of: append))
      }
      log.merge(append.entries)
      // Entries beyond the end of the append may be another leader's.
      let end = append.previousIndex + Index(append.entries.count)
      let onlyCommitted = log.commit(to: min(append.commit, end)) && append.entries.isEmpty
      return onlyCommitted && options.savesMessages ? nil : .appendResponse(.init(index: end))

    case .snapshot(let snapshot)
    where snapshot.index > log.committed && snapshot.configuration.contains(id):
      // A log that has the snapshot's last entry stays, because later ones may be acknowledged.
      if !log.commit(snapshot.index, ifOfTerm: snapshot.term) {
        log.reset(to: snapshot)
        configuration = snapshot.configuration
      }
      return .appendResponse(.init(index: snapshot.index))

    default:
      // The message is of no use. Every leader has the committed entries, so it can go on there.
      return .appendResponse(.init(index: log.committed))
    }
  }

  private func rejection(of append: Message.Append) -> Message.AppendResponse {
    let hint = log.lastPossibleMatch(
      index: min(append.previousIndex, log.lastIndex), term: append.previousTerm)
    return .init(
      index: append.previousIndex, rejected: true, hint: hint, hintTerm: log.term(at: hint) ?? 0)
  }
}
