// How a follower handles messages from the leader.

extension Machine {
  mutating func stepFollower(_ message: Message) {
    switch message.body {
    case .append(let append):
      recordLeaderContact(from: message.from)
      handle(append, from: message.from)
    case .heartbeat(let heartbeat):
      recordLeaderContact(from: message.from)
      // This node cannot have acknowledged more than its log, so a higher commit index is ignored.
      _ = log.commit(to: heartbeat.commit)
      let response = Message.HeartbeatResponse(context: heartbeat.context)
      send(.heartbeatResponse(response), to: message.from)
    case .snapshot(let snapshot):
      recordLeaderContact(from: message.from)
      let restored = restore(snapshot)
      // If the snapshot was not needed, the leader continues from this node's commit index.
      let index = restored ? log.lastIndex : log.committed
      send(.appendResponse(Message.AppendResponse(index: index)), to: message.from)
    case .timeoutNow:
      startElection(.transfer)
    case .readIndexResponse(let index, let context):
      confirmedReads.append(ReadState(index: index, context: context))
    default:
      break
    }
  }

  private mutating func recordLeaderContact(from peer: PeerID) {
    if let last = lastLeaderContact, last.term == term { noteSilence(since: last.time) }
    lastLeaderContact = (term, now.monotonic)
    restartElectionTimer()
    leader = peer
  }

  private mutating func handle(_ append: Message.Append, from peer: PeerID) {
    if append.previousIndex < log.committed {
      send(.appendResponse(Message.AppendResponse(index: log.committed)), to: peer)
      return
    }
    guard log.matches(append.previousIndex, append.previousTerm) else {
      return reject(append, from: peer)
    }
    let lastNew = append.previousIndex + Index(append.entries.count)
    // Replace only from the first conflict on: a late, shorter append must not truncate the log.
    if let conflict = log.firstNew(in: append.entries) {
      guard conflict > log.committed else {
        return halt("entry \(conflict) of \(peer) in term \(term) contradicts a committed one")
      }
      log.replace(from: append.entries[Int(conflict - append.previousIndex - 1)...])
    }
    let committed = log.committed
    // Commit only what this append has verified. Later entries may be another leader's.
    if !log.commit(to: min(append.commit, lastNew)) {
      halt("commit index \(append.commit) lies beyond the log's end \(log.lastIndex)")
    }
    // A leader that does wait for the response asks again, and that raises nothing.
    if options.savesMessages, append.entries.isEmpty, log.committed > committed { return }
    send(.appendResponse(Message.AppendResponse(index: lastNew)), to: peer)
  }

  /// Rejects an append whose previous entry does not match. The hint is the last entry here whose
  /// term is not above the requested one, which skips whole terms of a diverging log.
  private mutating func reject(_ append: Message.Append, from peer: PeerID) {
    let hint = log.lastMatch(
      notAfter: min(append.previousIndex, log.lastIndex), term: append.previousTerm)
    send(
      .appendResponse(
        Message.AppendResponse(
          index: append.previousIndex, rejected: true, hint: hint.index, hintTerm: hint.term)),
      to: peer)
  }

  /// Replaces the log with a snapshot. Returns false if this node does not need it.
  private mutating func restore(_ snapshot: Snapshot) -> Bool {
    guard snapshot.index > log.committed, snapshot.configuration.contains(id) else { return false }
    if log.matches(snapshot.index, snapshot.term) {
      // The log has all of it, and perhaps more.
      _ = log.commit(to: snapshot.index)
      return false
    }
    log.restore(snapshot)
    switchConfiguration(
      to: ConfigurationChanger(
        snapshot.configuration, members: [], lastIndex: log.lastIndex, inflights: emptyInflights))
    return true
  }
}
