// The messages between nodes. Each kind has only the fields that it uses.

/// A message between two members.
public struct Message: Codable, Equatable, Sendable {
  public var from: PeerID
  public var to: PeerID
  /// The sender's term; 0 for `propose`, and for a `readIndex` that does not tell it.
  public var term: Term
  /// The sender may have forgotten votes or acknowledgements. No majority may count this message.
  public var abstains = false
  /// How often the sender has changed `abstains` since its start. A message with a higher number
  /// voids those with a lower one.
  public var standing: UInt32 = 0
  public var body: Body

  /// The kind of a message, with its fields.
  public enum Body: Codable, Equatable, Sendable {
    case append(Append)
    case appendResponse(AppendResponse)
    case vote(Vote)
    case voteResponse(VoteResponse)
    case heartbeat(Heartbeat)
    case heartbeatResponse(HeartbeatResponse)
    case snapshot(Snapshot)
    /// Campaign at once: the leader chose the receiver as its successor (dissertation §3.10).
    case timeoutNow
    /// Asks the leader to transfer leadership to `target`.
    case transferLeader(target: PeerID)
    /// Forwards a follower's proposals to the leader.
    case propose([Entry])
    case readIndex(context: UInt64)
    case readIndexResponse(index: Index, context: UInt64)
  }

  /// Entries that follow (`previousIndex`, `previousTerm`).
  public struct Append: Codable, Equatable, Sendable {
    public var previousIndex: Index
    public var previousTerm: Term
    public var commit: Index
    public var entries: [Entry]

    public init(
      previousIndex: Index, previousTerm: Term, commit: Index, entries: [Entry] = []
    ) {
      self.previousIndex = previousIndex
      self.previousTerm = previousTerm
      self.commit = commit
      self.entries = entries
    }
  }

  /// The response to an append message. If accepted, the log matches up to `index`. If rejected, it
  /// does not match at `index`, and (`hint`, `hintTerm`) is the best guess where it does.
  public struct AppendResponse: Codable, Equatable, Sendable {
    public var index: Index
    public var rejected: Bool
    public var hint: Index
    public var hintTerm: Term

    public init(index: Index, rejected: Bool = false, hint: Index = 0, hintTerm: Term = 0) {
      self.index = index
      self.rejected = rejected
      self.hint = hint
      self.hintTerm = hintTerm
    }
  }

  /// A candidate's request for a vote.
  public struct Vote: Codable, Equatable, Sendable {
    /// Whether this only asks if the candidate could win an election (dissertation §9.6).
    public var isPreVote: Bool
    public var lastIndex: Index
    public var lastTerm: Term
    /// Whether the leader asked for this election, so that leader stickiness does not apply.
    public var isTransfer: Bool
    /// The round of a repeated request; nil for the first request.
    package var round: UInt64?

    public init(isPreVote: Bool, lastIndex: Index, lastTerm: Term, isTransfer: Bool = false) {
      self.isPreVote = isPreVote
      self.lastIndex = lastIndex
      self.lastTerm = lastTerm
      self.isTransfer = isTransfer
    }
  }

  /// Grants or rejects a vote.
  public struct VoteResponse: Codable, Equatable, Sendable {
    public var isPreVote: Bool
    public var rejected: Bool
    /// A committed entry of the rejecting node; 0 if it sends none.
    public var commit: Index
    public var commitTerm: Term
    /// The request's `round`.
    package var round: UInt64?

    public init(
      isPreVote: Bool, rejected: Bool = false, commit: Index = 0, commitTerm: Term = 0
    ) {
      self.isPreVote = isPreVote
      self.rejected = rejected
      self.commit = commit
      self.commitTerm = commitTerm
    }
  }

  /// The leader's periodic message, which prevents elections.
  public struct Heartbeat: Codable, Equatable, Sendable {
    /// Never above the receiver's acknowledged index.
    public var commit: Index
    /// The latest read that a response confirms; 0 for none.
    public var context: UInt64

    public init(commit: Index, context: UInt64 = 0) {
      self.commit = commit
      self.context = context
    }
  }

  /// Confirms that the sender follows the leader.
  public struct HeartbeatResponse: Codable, Equatable, Sendable {
    public var context: UInt64

    public init(context: UInt64 = 0) { self.context = context }
  }

  public init(from: PeerID, to: PeerID, term: Term = 0, _ body: Body) {
    self.from = from
    self.to = to
    self.term = term
    self.body = body
  }
}
