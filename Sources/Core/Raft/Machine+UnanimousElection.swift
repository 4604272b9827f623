// Unanimous elections, for when too many voters abstain for a majority.
//
// A node that may have forgotten votes or acknowledgements abstains. So there may be no majority
// although every node is up. Then a candidate asks all members, voters and learners,
// abstaining or not. This is safe:
// - All of them durably promise to vote for nobody else in that term. So the term has one leader,
//   and no earlier term can get one.
// - No log is newer than the candidate's, and the candidate has every entry that the others know to
//   be committed. So it has every committed entry that any of them has.
// - The new term lies far above all known terms, so no forgotten term is used again.
//
// A node that agreed may stop abstaining once it has stored an entry of that term. It then has all
// that the leader began with, and its promises of earlier terms do not matter.

extension Machine {
  /// The distance of a unanimous election's term from the highest known one. To reach it, a node
  /// would have to campaign a million times without contact, and then lose its state.
  package static let unanimousTermIncrement: Term = 1_000_000

  /// Starts a unanimous election for this node, which may be a learner.
  ///
  /// - Parameters:
  ///   - missing: Members that an operator has declared lost. They are not asked, and entries that
  ///     only they have are lost. The remaining members must still be a majority.
  ///   - others: Members that this log may not know yet. They must agree as well.
  mutating func campaignUnanimously(missing: [PeerID], others: [PeerID]) {
    guard !hasLeaderContact, !awaitsVotes, !log.awaitsSnapshot, configuration.contains(id),
      term < Message.termAndIndexLimit / 2, verifyConfigurationIsCurrent()
    else { return }
    restartElectionTimer()
    unanimousVote = UnanimousVote(candidate: id, term: term + Self.unanimousTermIncrement)
    contradictedBy = nil
    var participants = possibleMembers.filter { $0 == id || !missing.contains($0) }
    for other in others { participants.insertSorted(other) }
    // As in a transfer of leadership, a peer votes although it has recently heard from a leader.
    open(VoteTally(isPreVote: true, among: participants), isTransfer: true)
  }

  /// The members, and all nodes that an unapplied change in the log adds. Such a change may already
  /// be in force on other nodes.
  package var possibleMembers: [PeerID] {
    var all = configuration.members
    var index = log.applied + 1
    while let page = log.entries(from: index, maxSize: 1 << 20), let last = page.last?.index {
      for step in page.flatMap({ $0.change?.steps ?? [] }) {
        switch step {
        case .addVoter(let id), .addLearner(let id): all.insertSorted(id)
        case .remove, .update: break
        }
      }
      index = last + 1
    }
    return all
  }

  /// Returns whether this node asked that peer in a unanimous election.
  func isParticipant(_ peer: PeerID) -> Bool {
    guard case .candidate(let tally) = roleState else { return false }
    return tally.participants?.contains(peer) ?? false
  }

  /// Returns whether the peer knows a committed entry that this log lacks or contradicts, and
  /// records the peer. Parts of the cluster have then diverged.
  mutating func recordIfDiverged(_ response: Message.VoteResponse, of peer: PeerID) -> Bool {
    // An entry that a snapshot has replaced here cannot be compared.
    guard !response.rejected, response.commit > 0, response.commit >= log.firstIndex - 1,
      !log.matches(response.commit, response.commitTerm)
    else { return false }
    contradictedBy = peer
    return true
  }

  /// Returns whether this node promised or gave its vote in a unanimous election.
  func hasAgreedUnanimously(to candidate: PeerID, in term: Term) -> Bool {
    [unanimousVote, castUnanimousVote].contains(UnanimousVote(candidate: candidate, term: term))
  }

  /// Whether this node agreed to the current leader in a unanimous election, and has durably stored
  /// all that the leader began with.
  public var hasLogOfUnanimousLeader: Bool {
    guard let leader, hasAgreedUnanimously(to: leader, in: term) else { return false }
    return log.term(at: log.durableIndex) == term
  }
}
