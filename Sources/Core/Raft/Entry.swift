// The basic types of the log.

/// The id of a member. Never 0, which means none, and never reused.
public typealias PeerID = UInt64
/// A Raft term; 0 before the first election.
public typealias Term = UInt64
/// A position in the log. The first entry has index 1; 0 is the position before it.
public typealias Index = UInt64

/// The time of an input. The core has no clock.
public struct Time: Equatable, Sendable {
  /// Nanoseconds of a monotonic clock, for elections and heartbeats.
  public var monotonic: UInt64
  /// The timestamp for entries that the core creates, in milliseconds since 1970 UTC.
  public var stamp: Int64

  public init(monotonic: UInt64, stamp: Int64 = 0) {
    self.monotonic = monotonic
    self.stamp = stamp
  }
}

/// One entry of the replicated log. The core does not interpret `payload`.
public struct Entry: Codable, Equatable, Sendable {
  /// Who created an entry, and why.
  public enum Kind: UInt8, Codable, Sendable {
    /// An entry that the host proposed.
    case normal = 0
    /// The first entry of a term. It commits the entries of earlier terms.
    case newTerm = 1
    /// A configuration change. An empty one leaves a joint configuration.
    case change = 2
  }

  public var index: Index
  public var term: Term
  public var kind: Kind
  /// Set exactly if `kind` is `.change`.
  public var change: ConfigurationChange?
  public var payload: [UInt8]

  public init(
    index: Index = 0, term: Term = 0, kind: Kind = .normal, change: ConfigurationChange? = nil,
    payload: [UInt8] = []
  ) {
    self.index = index
    self.term = term
    self.kind = kind
    self.change = change
    self.payload = payload
  }
}

/// A configuration change, in one step or through a joint configuration (dissertation §4.3; etcd's
/// ConfChangeV2). Without steps it leaves the joint configuration.
public struct ConfigurationChange: Codable, Equatable, Sendable {
  /// Whether the change passes through a joint configuration.
  public enum Transition: UInt8, Codable, Sendable {
    /// Directly if the change has exactly one step, and as `jointImplicit` if it has several.
    /// Without steps, the change leaves the joint configuration.
    case automatic = 0
    /// Through a joint configuration, which the leader leaves once it is applied.
    case jointImplicit = 1
    /// Through a joint configuration, until the host proposes an empty change.
    case jointExplicit = 2
  }
  /// The change for one member.
  public enum Step: Codable, Equatable, Sendable {
    case addVoter(PeerID)
    case addLearner(PeerID)
    case remove(PeerID)
    /// Has no effect on the configuration. The host may attach a meaning to it.
    case update(PeerID)
  }

  public var transition: Transition
  public var steps: [Step]

  public init(transition: Transition = .automatic, steps: [Step] = []) {
    self.transition = transition
    self.steps = steps
  }

  /// Whether this change leaves a joint configuration.
  public var leavesJoint: Bool { transition == .automatic && steps.isEmpty }
}

/// The voters and learners. `outgoing` is empty unless the configuration is joint. All lists are
/// sorted, without duplicates.
public struct Configuration: Codable, Equatable, Sendable {
  public var voters: [PeerID]
  public var outgoing: [PeerID]
  public var learners: [PeerID]
  /// Voters of the outgoing half that become learners when the joint configuration is left.
  public var learnersNext: [PeerID]
  /// Whether the leader leaves the joint configuration by itself.
  public var autoLeave: Bool

  public init(
    voters: [PeerID] = [], outgoing: [PeerID] = [], learners: [PeerID] = [],
    learnersNext: [PeerID] = [], autoLeave: Bool = false
  ) {
    self.voters = voters
    self.outgoing = outgoing
    self.learners = learners
    self.learnersNext = learnersNext
    self.autoLeave = autoLeave
  }

  /// Whether decisions need majorities of both `voters` and `outgoing`.
  public var isJoint: Bool { !outgoing.isEmpty }
}

/// The state that must be durable before messages that depend on it leave (Raft paper, figure 2).
public struct HardState: Codable, Equatable, Sendable {
  public var term: Term
  /// The node that got this node's vote in `term`; 0 for none.
  public var vote: PeerID
  public var commit: Index

  public init(term: Term = 0, vote: PeerID = 0, commit: Index = 0) {
    self.term = term
    self.vote = vote
    self.commit = commit
  }
}

/// A state that replaces the log up to `index`.
public struct Snapshot: Codable, Equatable, Sendable {
  public var index: Index
  public var term: Term
  public var configuration: Configuration
  public var data: [UInt8]

  public init(index: Index, term: Term, configuration: Configuration, data: [UInt8] = []) {
    self.index = index
    self.term = term
    self.configuration = configuration
    self.data = data
  }
}
