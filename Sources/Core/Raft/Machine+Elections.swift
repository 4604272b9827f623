// Campaigning and voting. See "Elections" in Rules.md.

extension Machine {
  // MARK: Campaigning

  /// Starts an ordinary election if this node may. A transfer needs no pre-vote, because the leader
  /// has agreed to be replaced.
  mutating func seekLeadership(isTransfer: Bool = false) {
    guard !roleState.isLeader, mayCampaign, verifyConfigurationIsCurrent(),
      term < Message.termAndIndexLimit - 1
    else { return }
    guard isTransfer || !awaitsVotes else { return leader = nil }
    open(VoteTally(isPreVote: options.preVote && !isTransfer), isTransfer: isTransfer)
  }

  /// Returns whether every committed change is applied. A quorum of an older configuration might
  /// not overlap with the cluster's. Halts if the log cannot tell.
  mutating func verifyConfigurationIsCurrent() -> Bool {
    var unchecked = log.applied + 1..<log.committed + 1
    while !unchecked.isEmpty {
      guard let page = readCommitted(unchecked, maxSize: 1 << 20),
        page.allSatisfy({ $0.kind != .change })
      else { return false }
      unchecked = unchecked.dropFirst(page.count)
    }
    return true
  }

  /// Begins a round of voting, without any conditions.
  mutating func open(_ tally: VoteTally, isTransfer: Bool = false) {
    let soughtTerm = term + (tally.isUnanimous ? Self.unanimousTermIncrement : 1)
    if tally.isPreVote {
      roleState = .candidate(tally)
      leader = nil
    } else {
      term = soughtTerm
      cast(voteFor: id)
      assume(.candidate(tally))
    }
    let request = Message.Vote(
      isPreVote: tally.isPreVote, lastIndex: log.lastIndex, lastTerm: log.lastTerm,
      isTransfer: isTransfer)
    if options.toleratesSlowDisks, !tally.isPreVote {
      candidacy = Candidacy(
        request, among: tally.participants, at: now.monotonic, timeout: options.electionTimeout)
    }
    // The own vote is a message, too, because it counts only once it is durable.
    let ownVote = Message.VoteResponse(isPreVote: tally.isPreVote)
    for peer in tally.participants ?? configuration.allVoters {
      outbox.post(peer == id ? .voteResponse(ownVote) : .vote(request), to: peer, term: soughtTerm)
    }
  }

  /// Counts a response that belongs to the open round, and acts on the count.
  mutating func count(_ response: Message.VoteResponse, from peer: PeerID, abstains: Bool) {
    if options.toleratesSlowDisks, !response.isPreVote, !response.rejected {
      return countGrant(response, from: peer, abstains: abstains)
    }
    guard case .candidate(var tally) = roleState, tally.isPreVote == response.isPreVote,
      response.rejected || !abstains || tally.isUnanimous
    else { return }
    tally.record(peer, !response.rejected && !recordIfDiverged(response, of: peer))
    switch tally.result(in: configuration) {
    case .pending: roleState = .candidate(tally)
    case .won where tally.isPreVote: open(VoteTally(isPreVote: false, among: tally.participants))
    case .won where configuration.contains(id): return lead()
    case .won, .lost: stepDown()
    }
    if response.rejected, !tally.isPreVote, !tally.isUnanimous { retryElectionSoon() }
  }

  mutating func lead() {
    var state = LeaderState(
      options: options, term: term, configuration: configuration, lastIndex: log.lastIndex,
      now: now.monotonic)
    state.publish([makeEntry(.newTerm)], log: &log, outbox: &outbox)
    assume(.leader(LeaderBox(state)))
  }

  // MARK: Voting

  /// Answers a request for a term that is not below this node's.
  mutating func answer(_ request: Message.Vote, from candidate: PeerID, for soughtTerm: Term) {
    let candidateLags = log.isAhead(ofIndex: request.lastIndex, term: request.lastTerm)
    let grants = !candidateLags && isFree(toGrant: request, from: candidate, for: soughtTerm)
    var response = Message.VoteResponse(isPreVote: request.isPreVote, rejected: !grants)
    response.round = request.round
    if options.sendsCommitToCandidates, candidateLags || request.isUnanimous,
      let commitTerm = log.term(at: log.committed)
    {
      response.commit = log.committed
      response.commitTerm = commitTerm
    }
    outbox.post(.voteResponse(response), to: candidate, term: grants ? soughtTerm : term)
    guard grants else { return }
    if request.isUnanimous {
      unanimousVote = UnanimousVote(candidate: candidate, term: soughtTerm)
    } else if !request.isPreVote {
      // A candidate that repeats its request, but hears no response, must not hold up others.
      if request.round == nil || vote != candidate { restartElectionTimer() }
      cast(voteFor: candidate)
    }
  }

  /// Gives a candidate this node's vote in the current term.
  private mutating func cast(voteFor candidate: PeerID) {
    vote = candidate
    if options.toleratesSlowDisks, unanimousVote == UnanimousVote(candidate: candidate, term: term)
    {
      castUnanimousVote = unanimousVote
    }
  }

  /// Returns whether a grant breaks no promise, including those that this node may have forgotten.
  private func isFree(
    toGrant request: Message.Vote, from candidate: PeerID, for soughtTerm: Term
  ) -> Bool {
    if request.isUnanimous { return soughtTerm > term && !hasLeaderContact }
    guard !abstains || hasAgreedUnanimously(to: candidate, in: soughtTerm) else { return false }
    // Only a pre-vote can be ahead of this node, which has promised nothing for that term.
    if soughtTerm > term { return true }
    return vote == 0 ? leader == nil : vote == candidate
  }
}

extension Message.Vote {
  /// Whether this opens a unanimous election. Transfers have no pre-vote, so the pair is unused.
  fileprivate var isUnanimous: Bool { isPreVote && isTransfer }
}
