// How a leader sends its log and confirms reads.

extension Machine {
  /// All members except this node, sorted.
  var others: [PeerID] { leaderState.members.compactMap { $0.id == id ? nil : $0.id } }

  mutating func broadcastAppend() {
    for peer in others { sendAppend(to: peer) }
  }

  /// Sends what a member needs next, if it can receive anything now.
  ///
  /// - Parameter evenIfEmpty: Whether to send a message without entries, for its commit index.
  /// - Returns: Whether a message was sent.
  @discardableResult
  mutating func sendAppend(to peer: PeerID, evenIfEmpty: Bool = true) -> Bool {
    guard let position = position(of: peer) else { return false }
    let progress = leaderState.members[position]
    if progress.isPaused { return false }
    let previous = progress.next - 1
    guard let previousTerm = log.term(at: previous) else {
      return sendSnapshot(to: peer, at: position)
    }
    var entries: [Entry] = []
    // With a full window, send an empty message: its response shows what became of the others.
    if progress.state != .replicate || !progress.inflightIsFull {
      guard let next = log.entries(from: progress.next, maxSize: options.maxMessageBytes) else {
        return sendSnapshot(to: peer, at: position)
      }
      entries = next
    }
    if entries.isEmpty && !evenIfEmpty { return false }
    let commit = log.committed
    leaderState.members[position].recordAppend(entries: entries.count, bytes: entries.payloadBytes)
    leaderState.members[position].sentCommit = commit
    send(
      .append(
        Message.Append(
          previousIndex: previous, previousTerm: previousTerm, commit: commit, entries: entries)),
      to: peer)
    return true
  }

  /// Sends a snapshot, because the log does not reach back to the member's next entry.
  private mutating func sendSnapshot(to peer: PeerID, at position: Int) -> Bool {
    // The snapshot would be wasted on a member that may be down.
    guard leaderState.members[position].isActive, let snapshot = log.snapshot(), snapshot.index > 0
    else { return false }
    leaderState.members[position].becomeSnapshot(at: snapshot.index)
    send(.snapshot(snapshot), to: peer)
    return true
  }

  mutating func broadcastHeartbeat() {
    leaderState.reads.announce()
    let context = leaderState.reads.context
    for position in leaderState.members.indices where leaderState.members[position].id != id {
      let progress = leaderState.members[position]
      // Never above the member's acknowledged index.
      let commit = min(progress.match, log.committed)
      leaderState.members[position].sentCommit = commit
      send(.heartbeat(Message.Heartbeat(commit: commit, context: context)), to: progress.id)
    }
  }

  // MARK: Reads

  /// Handles a read of this node or of a follower.
  mutating func read(_ request: PendingReads.ReadRequest) throws(Rejection) {
    guard roleState.isLeader else {
      guard case .follower = roleState, let leader else { throw .notLeader(leader: nil) }
      let body = Message.Body.readIndex(context: request.context)
      if options.savesMessages, request.from == id { return send(body, to: leader) }
      return forward(body, from: request.from, to: leader)
    }
    guard log.matches(log.committed, term) else {
      // Before an entry of its own term is committed, the leader may not know the newest commit
      // index.
      leaderState.reads.postponed.append(request)
      return
    }
    startRead(request)
  }

  /// Answers a follower that asked in this term, if it is a majority with this leader. Both were in
  /// the term after the read began, which is all that a heartbeat could show.
  mutating func answerIfMajority(_ request: PendingReads.ReadRequest) -> Bool {
    guard roleState.isLeader, log.matches(log.committed, term),
      Quorum.vote(configuration, votes: { $0 == id || $0 == request.from }) == .won
    else { return false }
    answer(PendingReads.IndexedRead(request: request, index: log.committed))
    return true
  }

  mutating func startRead(_ request: PendingReads.ReadRequest) {
    let isAlone = configuration.voters == [id] && !configuration.isJoint
    let hasLease = options.readOnly == .leaseBased && leaderState.transferee == nil
    if isAlone || hasLease {
      return answer(PendingReads.IndexedRead(request: request, index: log.committed))
    }
    leaderState.reads.add(request, at: log.committed)
    leaderState.reads.ack(from: id, context: leaderState.reads.context)
  }

  /// Sends one heartbeat for all new reads.
  mutating func announceReads() {
    guard roleState.isLeader, leaderState.reads.isUnannounced else { return }
    broadcastHeartbeat()
  }

  mutating func handleReadAck(_ context: UInt64, from peer: PeerID) {
    leaderState.reads.ack(from: peer, context: context)
    for confirmed in leaderState.reads.takeConfirmed(by: configuration) { answer(confirmed) }
  }

  private mutating func answer(_ confirmed: PendingReads.IndexedRead) {
    let context = confirmed.request.context
    if confirmed.request.from == id {
      confirmedReads.append(ReadState(index: confirmed.index, context: context))
    } else {
      send(
        .readIndexResponse(index: confirmed.index, context: context), to: confirmed.request.from)
    }
  }
}
