// Elections that outlast their timeout, because disks are slow. See "Slow disks" in Rules.md.

/// A candidate's election for its current term. It stays open during later pre-votes, which change
/// neither term nor vote.
///
/// The candidate repeats its request in numbered rounds, and each response names its round. A vote
/// counts for two election timeouts from the start of that round. A node that may have forgotten
/// its vote relies on this limit when it votes again.
struct Candidacy: Sendable {
  /// The number of rounds in two election timeouts.
  private static let countedRounds: UInt64 = 4
  /// For how many rounds a candidate asks, once its own vote is durable.
  private static let askedRounds: UInt64 = 60

  private let start: UInt64
  private let roundLength: UInt64
  private var request: Message.Vote
  /// See `VoteTally.participants`.
  let participants: [PeerID]?
  /// Nil until the candidate's own vote is durable.
  private var lastRound: UInt64?
  /// Until when voters that are as slow as the candidate may still be storing their votes.
  private(set) var votesDue: UInt64 = 0
  /// The newest round for which each peer granted its vote.
  private var grants: [PeerID: UInt64] = [:]

  init(_ request: Message.Vote, among participants: [PeerID]?, at now: UInt64, timeout: UInt64) {
    start = now
    roundLength = max(1, 2 * timeout / Self.countedRounds)
    self.request = request
    self.participants = participants
  }

  private func round(at now: UInt64) -> UInt64 { (now - start) / roundLength }

  /// When the request is due again; `UInt64.max` if it is not.
  var deadline: UInt64 {
    let asked = request.round ?? 0
    guard let lastRound, asked < lastRound else { return .max }
    return start.addingSaturated((asked + 1) * roundLength)
  }

  /// Returns the request of a new round, if one is due.
  mutating func takeRequest(at now: UInt64) -> Message.Vote? {
    guard now >= deadline else { return nil }
    request.round = round(at: now)
    return request
  }

  mutating func recordOwnVote(at now: UInt64) {
    lastRound = round(at: now) + Self.askedRounds
    // A voter may have to finish another write first.
    let wait = min((now - start) / 2 * 5, Self.askedRounds * roundLength)
    votesDue = now.addingSaturated(wait)
  }

  /// Records a peer's vote. A response without a round belongs to the first request.
  mutating func recordVote(of peer: PeerID, round: UInt64?) {
    guard round ?? 0 <= request.round ?? 0 else { return }
    grants[peer] = max(grants[peer] ?? 0, round ?? 0)
  }

  /// Returns the votes that count now.
  func tally(of candidate: PeerID, at now: UInt64) -> VoteTally {
    var tally = VoteTally(isPreVote: false, among: participants)
    if lastRound != nil { tally.record(candidate, true) }
    for (peer, granted) in grants where round(at: now) < granted + Self.countedRounds {
      tally.record(peer, true)
    }
    return tally
  }
}

extension Machine {
  /// Whether this node waits for its disk to store its term or vote.
  var isStoringVote: Bool { options.toleratesSlowDisks && storedVote != (term, vote) }

  /// Whether votes of this term are still on their way to a disk, here or probably at a voter.
  /// Meanwhile this node does not help the next election, which would void them.
  var awaitsVotes: Bool { isStoringVote || now.monotonic < candidacy?.votesDue ?? 0 }

  /// Records the term and vote of a durable append job.
  mutating func noteStoredVote(of ack: AppendAck) {
    guard isStoringVote else { return }
    storedVote = (ack.term, ack.vote)
    // The vote, or the requests for votes, left only now.
    if !isStoringVote, vote != 0, leader == nil { restartElectionTimer() }
  }

  /// Asks for the votes again, if a new round has begun.
  mutating func repeatVoteRequestIfDue() {
    guard let request = candidacy?.takeRequest(at: now.monotonic) else { return }
    for peer in candidacy?.participants ?? configuration.allVoters where peer != id {
      outbox.post(.vote(request), to: peer, term: term)
    }
  }

  /// Counts a vote for this node in the current term, and leads if the votes are enough.
  mutating func countGrant(_ response: Message.VoteResponse, from peer: PeerID, abstains: Bool) {
    guard var open = candidacy, !abstains || open.participants != nil else { return }
    if peer == id {
      open.recordOwnVote(at: now.monotonic)
    } else {
      open.recordVote(of: peer, round: response.round)
    }
    candidacy = open
    guard open.tally(of: id, at: now.monotonic).result(in: configuration) == .won else { return }
    if configuration.contains(id) { lead() } else { stepDown() }
  }
}
