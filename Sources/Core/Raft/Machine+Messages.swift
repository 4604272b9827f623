// How messages are sent and received. The term is checked first, then the role decides.

extension Machine {
  // MARK: Sending

  /// Queues a message. If it promises durability, it waits for the next append job.
  mutating func send(_ body: Message.Body, to peer: PeerID, term messageTerm: Term? = nil) {
    let message = ownMessage(body, to: peer, term: messageTerm ?? term)
    switch body {
    case .appendResponse, .voteResponse: afterAppend.append(message)
    case .vote(let vote) where !vote.isPreVote && options.persistsVoteBeforeCampaign:
      afterAppend.append(message)
    default: outbox.append(message)
    }
  }

  /// Forwards a request to the leader, with its original sender.
  mutating func forward(_ body: Message.Body, from origin: PeerID, to leader: PeerID) {
    var message = ownMessage(body, to: leader, term: 0)
    message.from = origin
    outbox.append(message)
  }

  /// Returns a message from this node, which says whether the node abstains.
  package func ownMessage(_ body: Message.Body, to peer: PeerID, term: Term) -> Message {
    var message = Message(from: id, to: peer, term: term, body)
    message.abstains = abstains
    message.standing = abstentionEpoch
    return message
  }

  // MARK: Receiving

  /// Handles a message from another node.
  mutating func receive(_ message: Message) throws(Rejection) {
    guard message.from != 0, message.from != id else { throw .unknownPeer(message.from) }
    // Only members may respond. Another node's response could carry a higher term and depose a
    // leader.
    if message.body.isResponse, !configuration.contains(message.from), !isParticipant(message.from)
    {
      throw .unknownPeer(message.from)
    }
    if let problem = message.inconsistency { throw .impossible(problem) }
    // A forwarded request has no term, and tells nothing about its first sender.
    if message.term > 0, let position = position(of: message.from) {
      let member = leaderState.members[position]
      if !member.isLearner, let last = member.lastContact { noteSilence(since: last) }
      let endsAbstention = member.abstains && !message.abstains
      leaderState.members[position].recordMessage(abstaining: message.abstains, at: now.monotonic)
      // What the member stored while it abstained counts from now on.
      if endsAbstention, advanceCommit() { broadcastAppend() }
    }
    switch message.body {
    case .propose(let entries):
      _ = try handleProposals(entries, from: message.from)
    case .readIndex(let context):
      let request = PendingReads.ReadRequest(from: message.from, context: context)
      if message.term == term, !message.abstains, answerIfMajority(request) { return }
      try read(request)
    case .transferLeader(let target):
      guard message.term >= term else { return }
      if message.term > term { becomeFollower(term: message.term, leader: nil) }
      try transferLeadership(to: target)
    default:
      process(message)
    }
  }

  /// Processes a message that carries a term, from another node or from this one.
  mutating func process(_ message: Message) {
    if case .voteResponse(let response) = message.body { learnCommit(from: response) }
    if message.term < term { return answerStale(message) }
    if message.term > term {
      switch message.body {
      case .vote(let vote) where !vote.isTransfer && isInLease:
        // This node is in contact with a leader. The candidate lost contact, or was removed.
        return
      case .vote(let vote) where vote.isPreVote:
        // A pre-vote asks about a future term without entering it.
        break
      case .voteResponse(let response) where response.isPreVote && !response.rejected:
        // A granted pre-vote carries that future term, a rejection the sender's own.
        break
      case .append, .heartbeat, .snapshot:
        becomeFollower(term: message.term, leader: message.from)
      default:
        becomeFollower(term: message.term, leader: nil)
      }
    }
    if case .vote(let vote) = message.body { return answer(vote, message) }
    switch roleState {
    case .leader: stepLeader(message)
    case .candidate(let tally): stepCandidate(message, tally)
    case .follower: stepFollower(message)
    }
  }

  /// Responds to a message from an earlier term if its sender could otherwise be stuck in that
  /// term. Other messages are just late.
  private mutating func answerStale(_ message: Message) {
    switch message.body {
    case .append, .heartbeat:
      // With pre-vote or stickiness, that leader would never learn the new term from a vote
      // request.
      guard options.checkQuorum || options.preVote else { return }
      send(.appendResponse(Message.AppendResponse(index: 0)), to: message.from)
    case .vote(let vote) where vote.isPreVote:
      let response = Message.VoteResponse(isPreVote: true, rejected: true)
      send(.voteResponse(response), to: message.from)
    default:
      break
    }
  }

  private mutating func answer(_ request: Message.Vote, _ message: Message) {
    let isUnanimous = request.isPreVote && request.isTransfer
    let canVote =
      isUnanimous
      ? !hasLeaderContact && message.term > term
      : vote == message.from
        || (vote == 0 && leader == nil)
        || (request.isPreVote && message.term > term)
    // A learner votes, too: it may have been promoted without knowing yet.
    let isUpToDate = log.isUpToDate(index: request.lastIndex, term: request.lastTerm)
    let promise = UnanimousVote(candidate: message.from, term: message.term)
    let isReliable = !abstains || isUnanimous || self.unanimousVote == promise
    let grants = canVote && isUpToDate && isReliable
    if isUnanimous && grants { self.unanimousVote = promise }
    var response = Message.VoteResponse(isPreVote: request.isPreVote, rejected: !grants)
    if options.sendsCommitToCandidates, !isUpToDate || isUnanimous,
      let term = log.term(at: log.committed)
    {
      response.commit = log.committed
      response.commitTerm = term
    }
    // A granted vote carries the requested term, a rejection this node's own.
    send(.voteResponse(response), to: message.from, term: grants ? message.term : term)
    if grants && !request.isPreVote {
      restartElectionTimer()
      vote = message.from
    }
  }

  /// Commits up to the entry that another node reported as committed, if this log has it.
  private mutating func learnCommit(from response: Message.VoteResponse) {
    guard options.sendsCommitToCandidates, !roleState.isLeader, response.commit > log.committed,
      log.matches(response.commit, response.commitTerm)
    else { return }
    _ = log.commit(to: response.commit)
  }

  /// Starts or ends abstaining.
  mutating func abstain(_ abstains: Bool) {
    if abstains != self.abstains { abstentionEpoch += 1 }
    self.abstains = abstains
    if abstains, roleState.role != .follower { becomeFollower(term: term, leader: nil) }
  }

  // MARK: Roles

  mutating func becomeFollower(term newTerm: Term, leader newLeader: PeerID?) {
    reset(to: newTerm)
    leader = newLeader
    roleState = .follower
  }

  /// Resets what every change of role resets, except that to pre-candidate.
  mutating func reset(to newTerm: Term) {
    if term != newTerm {
      term = newTerm
      vote = 0
    }
    leader = nil
    restartElectionTimer()
    resetRandomizedElectionTimeout()
  }

  /// Returns the position of a member in the leader's state; nil if this node does not lead.
  func position(of peer: PeerID) -> Int? {
    if case .leader(let state) = roleState { state.members.position(of: peer) } else { nil }
  }

  /// The leader's state, changed in place. Traps if this node does not lead.
  var leaderState: LeaderState {
    get {
      guard case .leader(let leaderState) = roleState else {
        preconditionFailure("\(id) is \(role), not leader, in term \(term)")
      }
      return leaderState
    }
    _modify {
      guard case .leader(var leaderState) = roleState else {
        preconditionFailure("\(id) is \(role), not leader, in term \(term)")
      }
      // Releases the other reference, so that a change copies nothing.
      roleState = .follower
      defer { roleState = .leader(leaderState) }
      yield &leaderState
    }
  }
}

extension Message.Body {
  /// Whether this responds to a request that only members receive.
  package var isResponse: Bool {
    switch self {
    case .appendResponse, .voteResponse, .heartbeatResponse, .readIndexResponse: true
    default: false
    }
  }
}
