// The options of a Raft node.

extension Machine {
  /// How a leader confirms reads.
  public enum ReadMode: Sendable {
    /// The leader asks a majority. Does not depend on clocks.
    case safe
    /// The leader relies on its lease. Reads may be stale if clocks drift. Needs `checkQuorum`.
    case leaseBased
  }

  /// The options of a node. The defaults are for production.
  public struct Options: Sendable {
    public var id: PeerID
    /// In units of `Time.monotonic`. Each election waits for a random time in [T, 2T).
    public var electionTimeout: UInt64 = 1_000_000_000
    /// In units of `Time.monotonic`. Must be well below the election timeout.
    public var heartbeatInterval: UInt64 = 100_000_000
    /// Whether a candidate runs a pre-vote before the election.
    public var preVote = true
    /// A leader without contact to a majority steps down after an election timeout. Voters reject
    /// candidates while they are in contact with a leader.
    public var checkQuorum = true
    /// A leader steps down when a change that takes away its vote is applied.
    public var stepDownOnRemoval = true
    /// The size of the entries in one append message. At least one entry is always sent.
    public var maxMessageBytes = 1 << 20
    /// The number of unacknowledged append messages to one follower.
    public var maxInflightMessages = 64
    /// The payload in unacknowledged append messages to one follower.
    public var maxInflightBytes = 8 << 20
    /// The payload in a leader's log that is not yet applied. One proposal is always accepted.
    public var maxUncommittedBytes = 16 << 20
    /// The size of the entries that the host is applying. At least one entry is always handed out.
    public var maxCommittedBytes = 4 << 20
    /// A node that rejects a candidate for its shorter log also sends its commit index, as in
    /// tikv/raft-rs. Otherwise a sole voter that crashed before it stored its configuration would
    /// ask the former voters forever: their logs may be longer, and they do not campaign
    /// themselves.
    package var sendsCommitToCandidates = true
    /// A candidate asks for votes only once its own vote and its log are durable. Otherwise it
    /// could forget the term in a crash, and win it again with another log, or with votes granted
    /// for a log that it lost. False for etcd's asynchronous mode.
    package var persistsVoteBeforeCampaign = true
    /// Entries are applied only once they are durable here. If false, the host stores and applies
    /// everything it is given before it asks again.
    package var asyncStorageWrites = true
    /// Leaves out two kinds of messages that etcd sends. An append that only raises the commit
    /// index gets no response. And a follower's read has its term, so it needs no heartbeat if that
    /// follower and the leader are a majority.
    package var savesMessages = false
    /// Timeouts grow while nodes are slow (`TimeoutExtension`). Not for lease-based reads.
    package var adaptsToLoad: Bool = false
    /// An election succeeds even if votes take longer than its timeout to store (`Candidacy`).
    package var toleratesSlowDisks: Bool = false
    /// Heartbeats are due at multiples of their interval, so that other work can share the wake-up.
    package var alignsHeartbeats: Bool = false
    public var readOnly = ReadMode.safe
    /// After a start, voters campaign one after another, about this far apart. They retry with
    /// growing delays until the election timeout takes over. If nil, they wait for the election
    /// timeout. Needs `preVote`, which protects an existing leader.
    public var firstElectionDelay: UInt64?
    /// Whether a leader rejects configuration changes that are illegal at this point.
    package var validatesChanges = true
    /// Whether a follower forwards proposals to the leader.
    public var forwardsProposals = false
    /// After voters forget their leader, they campaign one after another, about this far apart. If
    /// nil, they wait for the election timeout.
    public var forgottenLeaderDelay: UInt64? = 20_000_000
    /// Must differ between nodes and between starts.
    public var seed: UInt64

    public init(id: PeerID, seed: UInt64) {
      self.id = id
      self.seed = seed
    }
  }
}
