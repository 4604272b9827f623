// How a leader handles proposals, responses and requests.

extension Machine {
  // MARK: Proposals

  /// Appends proposals, or forwards them to the leader.
  ///
  /// - Parameter origin: The node that proposed them, if not this one.
  mutating func handleProposals(_ entries: [Entry], from origin: PeerID? = nil) throws(Rejection)
    -> Range<Index>
  {
    guard case .leader(let leaderState) = roleState else {
      guard case .follower = roleState, let leader, options.forwardsProposals else {
        throw .notLeader(leader: leader)
      }
      forward(.propose(entries), from: origin ?? id, to: leader)
      return 0..<0
    }
    let first = log.lastIndex + 1
    guard configuration.contains(id) else { throw .notMember }
    if let target = leaderState.transferee { throw .transferring(to: target) }
    let pending = try validate(entries, leaderState)
    let bytes = entries.payloadBytes
    // One proposal is always accepted. Otherwise a large one never could be.
    let sum = leaderState.uncommittedBytes.addingSaturated(bytes)
    guard leaderState.uncommittedBytes == 0 || bytes == 0 || sum <= options.maxUncommittedBytes
    else { throw .tailFull(limit: options.maxUncommittedBytes) }
    guard !entries.isEmpty else { return first..<first }
    self.leaderState.pendingChange = pending
    self.leaderState.uncommittedBytes = sum
    appendAsLeader(entries, counted: true)
    broadcastAppend()
    return first..<log.lastIndex + 1
  }

  /// Returns the index of the last configuration change in flight once these entries are appended.
  private func validate(_ entries: [Entry], _ leaderState: LeaderState) throws(Rejection) -> Index {
    var pending = leaderState.pendingChange
    var index = log.lastIndex
    for entry in entries {
      index += 1
      switch (entry.kind, entry.change) {
      case (.normal, nil): break
      case (.change, let change?):
        try validate(change, pending: pending)
        pending = index
      default: throw .invalidChange("an entry of kind \(entry.kind) can not be proposed")
      }
    }
    return pending
  }

  /// Appends to the leader's log. The leader acknowledges the entries to itself once they are
  /// durable.
  mutating func appendAsLeader(_ entries: [Entry], counted: Bool = false) {
    if !counted {
      leaderState.uncommittedBytes =
        leaderState.uncommittedBytes.addingSaturated(entries.payloadBytes)
    }
    log.append(entries, term: term)
    send(.appendResponse(Message.AppendResponse(index: log.lastIndex)), to: id)
  }

  // MARK: Responses

  mutating func stepLeader(_ message: Message) {
    guard let position = position(of: message.from) else { return }
    switch message.body {
    case .appendResponse(let response):
      leaderState.members[position].isActive = true
      if response.rejected {
        handleRejection(response, at: position)
      } else {
        handleAck(of: response.index, at: position)
      }
    case .heartbeatResponse(let response):
      leaderState.members[position].isActive = true
      leaderState.members[position].flowPaused = false
      let progress = leaderState.members[position]
      // Send even with a full window: if all of its messages were lost, this resumes replication.
      if progress.match < log.lastIndex || progress.state == .probe {
        sendAppend(to: progress.id)
      }
      if response.context > 0, !message.abstains {
        handleReadAck(response.context, from: message.from)
      }
    default:
      break
    }
  }

  private mutating func handleRejection(_ response: Message.AppendResponse, at position: Int) {
    var hint = response.hint
    if response.hintTerm > 0 {
      // Entries here with a higher term than the follower's cannot match, so skip them.
      hint = log.lastMatch(notAfter: hint, term: response.hintTerm).index
    }
    guard leaderState.members[position].stepBack(rejected: response.index, hint: hint) else {
      return
    }
    if leaderState.members[position].state == .replicate {
      leaderState.members[position].becomeProbe()
    }
    sendAppend(to: leaderState.members[position].id)
  }

  private mutating func handleAck(of index: Index, at position: Int) {
    // No member can have more of this leader's log than the leader.
    guard index <= log.lastIndex else { return }
    let before = leaderState.members[position]
    guard
      leaderState.members[position].update(match: index)
        || (before.match == index && before.state == .probe)
    else { return }
    switch before.state {
    case .probe:
      leaderState.members[position].becomeReplicate()
    case .snapshot:
      // The follower can continue if the log reaches back to the snapshot that it stored.
      if index + 1 >= log.firstIndex {
        leaderState.members[position].becomeProbe()
        leaderState.members[position].becomeReplicate()
      }
    case .replicate:
      leaderState.members[position].inflights.free(upTo: index)
    }
    let isSelf = before.id == id
    if advanceCommit() {
      broadcastAppend()
    } else if !isSelf, leaderState.members[position].canRaiseCommit(to: log.committed) {
      sendAppend(to: before.id)
    }
    guard !isSelf else { return }
    // The window has room again.
    while sendAppend(to: before.id, evenIfEmpty: false) {}
    if leaderState.transferee == before.id, leaderState.members[position].match == log.lastIndex {
      send(.timeoutNow, to: before.id)
    }
  }

  /// Commits what a quorum has acknowledged, if it is of this term. Entries of earlier terms are
  /// committed only together with a later one of this term (Raft paper, figure 8).
  mutating func advanceCommit() -> Bool {
    let members = leaderState.members
    let index = Quorum.committed(configuration) { members.member($0)?.quorumMatch }
    guard index > log.committed, log.matches(index, term), log.commit(to: index) else {
      return false
    }
    let postponed = leaderState.reads.postponed
    if !postponed.isEmpty {
      leaderState.reads.postponed = []
      for request in postponed { startRead(request) }
    }
    return true
  }

  mutating func checkQuorum() {
    let members = leaderState.members
    let first = leaderState.termStartIndex
    let result = Quorum.vote(configuration) { voter in
      members.member(voter).map {
        $0.isActive && (!$0.abstains || $0.isCatchingUp(with: first))
      } ?? false
    }
    guard result == .won else { return becomeFollower(term: term, leader: nil) }
    for position in members.indices where members[position].id != id {
      leaderState.members[position].isActive = false
      leaderState.members[position].checkedMatch = members[position].match
    }
  }

  // MARK: Reports from the host

  mutating func unreachable(_ peer: PeerID) throws(Rejection) {
    guard configuration.contains(peer) else { throw .unknownPeer(peer) }
    guard let position = position(of: peer), leaderState.members[position].state == .replicate
    else { return }
    // The append messages in flight are probably lost.
    leaderState.members[position].becomeProbe()
  }

  mutating func snapshotReported(_ peer: PeerID, failed: Bool) throws(Rejection) {
    guard configuration.contains(peer) else { throw .unknownPeer(peer) }
    guard let position = position(of: peer), leaderState.members[position].state == .snapshot
    else { return }
    if failed { leaderState.members[position].pendingSnapshot = 0 }
    leaderState.members[position].becomeProbe()
    // If the snapshot arrived, wait for the response; if not, for a heartbeat before the next
    // attempt.
    leaderState.members[position].flowPaused = true
  }

  // MARK: Transfer

  mutating func transferLeadership(to target: PeerID) throws(Rejection) {
    guard case .leader(let leaderState) = roleState else {
      guard case .follower = roleState, let leader else { throw .notLeader(leader: nil) }
      outbox.append(ownMessage(.transferLeader(target: target), to: leader, term: term))
      return
    }
    guard let progress = leaderState.members.member(target), !progress.isLearner,
      !progress.abstains
    else {
      throw .unknownPeer(target)
    }
    if leaderState.transferee == target { return }
    abortTransfer()
    if target == id { return }
    // The transfer must finish within one election timeout.
    restartElectionTimer()
    self.leaderState.transferee = target
    if progress.match == log.lastIndex {
      send(.timeoutNow, to: target)
    } else {
      sendAppend(to: target)
    }
  }

  mutating func abortTransfer() {
    if roleState.isLeader { leaderState.transferee = nil }
  }
}
