// How a node campaigns and becomes leader.

extension Machine {
  enum CampaignType {
    /// Asks whether an election could be won, without disturbing the current leader.
    case preVote
    case real
    /// The leader asked for this election. It needs no pre-vote and ignores the lease.
    case transfer
  }

  mutating func startElection(_ kind: CampaignType) {
    guard !roleState.isLeader, mayCampaign, !hasUnappliedChange(), term < Message.limit - 1 else {
      return
    }
    campaign(kind)
  }

  /// Returns whether a committed configuration change is not yet applied. No election may start
  /// then, because majorities of the current configuration might not overlap with those of the next
  /// one.
  mutating func hasUnappliedChange() -> Bool {
    var index = log.applied + 1
    while index <= log.committed {
      guard let page = log.entries(from: index, to: log.committed + 1, maxSize: 1 << 20),
        let last = page.last?.index
      else {
        halt("committed entry \(index) can not be read")
        return true
      }
      if page.contains(where: { $0.kind == .change }) { return true }
      index = last + 1
    }
    return false
  }

  /// Asks for votes.
  ///
  /// - Parameter participants: The nodes that must all agree in a unanimous election; nil
  ///   otherwise.
  mutating func campaign(_ kind: CampaignType, among participants: [PeerID]? = nil) {
    let electionTerm = term + (participants == nil ? 1 : Self.unanimousTermIncrement)
    if kind == .preVote {
      // A pre-vote changes neither the term nor the vote.
      leader = nil
    } else {
      reset(to: electionTerm)
      vote = id
    }
    roleState = .candidate(VoteTally(isPreVote: kind == .preVote, among: participants))
    let request = Message.Vote(
      isPreVote: kind == .preVote, lastIndex: log.lastIndex, lastTerm: log.lastTerm,
      isTransfer: kind == .transfer || (kind == .preVote && participants != nil))
    let ownVote = Message.VoteResponse(isPreVote: kind == .preVote)
    for voter in participants ?? configuration.allVoters {
      // This node's own vote counts once it is durable, like any other.
      send(voter == id ? .voteResponse(ownVote) : .vote(request), to: voter, term: electionTerm)
    }
  }

  mutating func stepCandidate(_ message: Message, _ tally: VoteTally) {
    switch message.body {
    case .append, .heartbeat, .snapshot:
      becomeFollower(term: message.term, leader: message.from)
      stepFollower(message)
    case .voteResponse(let response) where response.isPreVote == tally.isPreVote:
      // The vote of an abstaining node counts only in a unanimous election.
      guard response.rejected || !message.abstains || tally.participants != nil else { return }
      var tally = tally
      tally.record(message.from, !response.rejected && !contradicts(response, of: message.from))
      roleState = .candidate(tally)
      switch tally.result(in: configuration) {
      case .pending:
        break
      case .lost:
        becomeFollower(term: term, leader: nil)
      case .won where tally.isPreVote:
        campaign(.real, among: tally.participants)
      case .won:
        becomeLeader()
      }
      let isElection = !response.isPreVote && tally.participants == nil
      if isElection, response.rejected, !roleState.isLeader { retryElectionSoon() }
    default:
      break
    }
  }

  private mutating func becomeLeader() {
    guard configuration.contains(id) else { return becomeFollower(term: term, leader: nil) }
    reset(to: term)
    leader = id
    let last = log.lastIndex
    let members = configuration.members.map { member in
      var progress = Progress(
        id: member, next: last + 1, isLearner: configuration.learners.contains(member),
        inflights: emptyInflights)
      if member == id {
        progress.match = last
        progress.becomeReplicate()
        progress.isActive = true
      }
      return progress
    }
    // The log may hold an unapplied configuration change, so no other is proposed before all of it
    // is applied.
    roleState = .leader(
      LeaderState(
        members: members, pendingChange: last, termStartIndex: last + 1,
        lastHeartbeat: now.monotonic))
    appendAsLeader([makeEntry(.newTerm)])
    broadcastAppend()
  }

  /// Returns an entry that the core itself appends to the log.
  func makeEntry(_ kind: Entry.Kind) -> Entry {
    Entry(
      kind: kind, change: kind == .change ? ConfigurationChange() : nil,
      payload: payload(kind, term, log.lastIndex + 1, now))
  }

  var emptyInflights: Inflights {
    Inflights(maxMessages: options.maxInflightMessages, maxBytes: options.maxInflightBytes)
  }
}
