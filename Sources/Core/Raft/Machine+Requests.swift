// Proposals, reads and transfers. A leader serves them; a follower passes them on.

extension Machine {
  /// Returns the node to pass a request to.
  private func knownLeader() throws(Rejection) -> PeerID {
    guard let leader else { throw .notLeader(leader: nil) }
    return leader
  }

  /// Returns the indexes of the entries; empty if they were forwarded.
  mutating func submit(_ entries: [Entry], from origin: PeerID) throws(Rejection) -> Range<Index> {
    guard roleState.isLeader else {
      guard options.forwardsProposals else { throw .notLeader(leader: leader) }
      outbox.relay(.propose(entries), from: origin, to: try knownLeader(), term: 0)
      return 0..<0
    }
    let start = log.lastIndex + 1
    try roleState.withLeader { state throws(Rejection) in
      if let rejection = state.rejection(of: entries, log: log) { throw rejection }
      state.publish(entries, log: &log, outbox: &outbox)
    }
    return start..<log.lastIndex + 1
  }

  mutating func submit(_ read: QueuedRead, confirmsTerm: Bool) throws(Rejection) {
    guard roleState.isLeader else {
      // The leader takes the term as the origin's, so only the origin may name it.
      let named = options.savesMessages && read.origin == id ? term : 0
      return outbox.relay(
        .readIndex(context: read.context), from: read.origin, to: try knownLeader(), term: named)
    }
    roleState.withLeader { $0.serve(read, confirmsTerm: confirmsTerm, log: log, outbox: &outbox) }
  }

  mutating func submit(transferTo target: PeerID) throws(Rejection) {
    guard roleState.isLeader else {
      return outbox.post(.transferLeader(target: target), to: try knownLeader(), term: term)
    }
    let began = try roleState.withLeader { state throws(Rejection) in
      try state.chooseSuccessor(target, log: log, outbox: &outbox)
    }
    // The end of the timer abandons the transfer, which should get a whole period.
    if began == true { restartElectionTimer() }
  }
}
