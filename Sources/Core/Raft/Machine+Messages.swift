// How messages are sent and received.

extension Machine {
  /// Returns a message from this node, which says whether the node abstains.
  package func ownMessage(_ body: Message.Body, to peer: PeerID, term: Term) -> Message {
    outbox.message(body, to: peer, term: term)
  }

  /// Handles a message from another node.
  mutating func receive(_ message: Message) throws(Rejection) {
    let peer = message.from
    // The term of an outsider's response could depose a leader. Requests are welcome, because this
    // node's configuration may be out of date.
    guard peer != 0, peer != id,
      !message.body.isResponse || configuration.contains(peer) || isParticipant(peer)
    else { throw .unknownPeer(peer) }
    if let inconsistency = message.inconsistency { throw .impossible(inconsistency) }
    if message.term > 0 {
      let silence = roleState.withLeader {
        $0.noteContact(message, at: now.monotonic, log: &log, outbox: &outbox)
      }
      if case let start?? = silence { noteSilence(since: start) }
    }
    try deliver(message)
  }

  /// Handles a valid message, which may be this node's own. Each kind has its rule for terms; see
  /// "Terms and senders" in Rules.md.
  mutating func deliver(_ message: Message) throws(Rejection) {
    let peer = message.from
    switch message.body {
    case .propose(let entries):
      _ = try submit(entries, from: peer)
    case .readIndex(let context):
      let confirmsTerm = message.term == term && !message.abstains
      try submit(QueuedRead(origin: peer, context: context), confirmsTerm: confirmsTerm)
    case .transferLeader(let target):
      if join(message.term) { try submit(transferTo: target) }

    case .append, .heartbeat:
      if join(message.term) {
        follow(message)
      } else if options.checkQuorum || options.preVote {
        // With these options, this node's campaigns would not tell the old leader of the new term.
        outbox.post(.appendResponse(.init(index: 0)), to: peer, term: term)
      }
    case .snapshot:
      if join(message.term) { follow(message) }
    case .timeoutNow:
      if join(message.term), role == .follower { seekLeadership(isTransfer: true) }
    case .readIndexResponse(let index, let context):
      guard join(message.term), role == .follower else { return }
      outbox.reads.append(ReadState(index: index, context: context))

    case .appendResponse, .heartbeatResponse:
      guard join(message.term) else { return }
      roleState.withLeader { $0.receive(response: message, log: &log, outbox: &outbox) }

    case .vote(let request) where message.term > term && !request.isTransfer && trustsLeader:
      break  // A removed or isolated node must not depose a working leader (dissertation §4.2.3).
    case .vote(let request) where request.isPreVote && message.term == term + 1 && awaitsVotes:
      break  // The election of this term gets its chance first.
    case .vote(let request) where request.isPreVote && message.term < term:
      outbox.post(.voteResponse(.init(isPreVote: true, rejected: true)), to: peer, term: term)
    case .vote(let request):
      if request.isPreVote || join(message.term) { answer(request, from: peer, for: message.term) }
    case .voteResponse(let response):
      if options.sendsCommitToCandidates, !roleState.isLeader {
        log.commit(response.commit, ifOfTerm: response.commitTerm)
      }
      // A granted pre-vote names a term that nobody needs to have entered.
      let isTentative = response.isPreVote && !response.rejected
      guard isTentative ? message.term >= term : join(message.term) else { return }
      count(response, from: peer, abstains: message.abstains)
    }
  }

  /// Catches up with a sender's term. Returns false if the sender is behind (dissertation §3.3).
  private mutating func join(_ senderTerm: Term) -> Bool {
    if senderTerm > term { stepDown(into: senderTerm) }
    return senderTerm == term
  }

  /// Handles the host's report of what became of a message.
  mutating func report(_ feedback: TrackedMember.Feedback, about peer: PeerID) throws(Rejection) {
    guard configuration.contains(peer) else { throw .unknownPeer(peer) }
    roleState.withLeader { state in
      guard let slot = state.group.slot(of: peer) else { return }
      state.react(to: feedback, about: slot, log: &log, outbox: &outbox)
    }
  }

  /// Starts or ends abstaining.
  mutating func abstain(_ abstains: Bool) {
    outbox.abstains = abstains
    if abstains, roleState.role != .follower { stepDown() }
  }

  /// Returns an entry that the core itself appends to the log.
  func makeEntry(_ kind: Entry.Kind) -> Entry {
    Entry(
      kind: kind, change: kind == .change ? ConfigurationChange() : nil,
      payload: payload(kind, term, log.lastIndex + 1, now))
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
