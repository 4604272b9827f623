// The roles of a node, and the state that each role needs.

/// The role of a node.
public enum Role: Sendable, Equatable {
  case follower
  /// Asks whether it could win an election, without starting one (dissertation §9.6).
  case preCandidate
  case candidate
  case leader
}

/// A role with its state. Leaving the role discards the state, so nothing has to be reset and
/// nothing can be stale.
enum RoleState: Sendable {
  case follower
  case candidate(VoteTally)
  case leader(LeaderBox)

  var role: Role {
    switch self {
    case .follower: .follower
    case .candidate(let tally): tally.isPreVote ? .preCandidate : .candidate
    case .leader: .leader
    }
  }

  var isLeader: Bool {
    if case .leader = self { true } else { false }
  }

  /// Changes a leader's state in place. In other roles, does nothing and returns nil.
  @discardableResult
  @inline(__always)
  mutating func withLeader<Value, Failure>(
    _ body: (inout LeaderState) throws(Failure) -> Value
  ) throws(Failure) -> Value? {
    guard case .leader(var box) = self else { return nil }
    self = .follower  // A second reference would make `body` copy the state.
    defer { self = .leader(box) }
    return try body(&box.storage[0])
  }
}

/// A leader's state behind one reference.
///
/// Swift changes the payload of a case only by taking it out and putting it back, which copies all
/// its fields. An array of one element moves as a pointer, and is still a `Sendable` value.
struct LeaderBox: Sendable {
  fileprivate var storage: [LeaderState]

  init(_ state: LeaderState) { storage = [state] }

  var state: LeaderState { storage[0] }
}

/// The votes in an election or pre-vote. The first response of each voter counts.
struct VoteTally: Sendable {
  let isPreVote: Bool
  /// In a unanimous election, the nodes that must all agree, besides a majority; otherwise nil.
  let participants: [PeerID]?
  private var votes: [PeerID: Bool] = [:]

  init(isPreVote: Bool, among participants: [PeerID]? = nil) {
    self.isPreVote = isPreVote
    self.participants = participants
  }

  var isUnanimous: Bool { participants != nil }

  mutating func record(_ id: PeerID, _ vote: Bool) {
    if votes[id] == nil { votes[id] = vote }
  }

  func result(in configuration: Configuration) -> Quorum.VoteResult {
    let majority = Quorum.vote(configuration) { votes[$0] }
    guard let participants = participants else { return majority }
    if participants.contains(where: { votes[$0] == false }) { return .lost }
    return participants.allSatisfy { votes[$0] == true } ? majority : .pending
  }
}

/// A promise to vote for a candidate in a unanimous election, valid even while the node abstains.
struct UnanimousVote: Equatable, Sendable {
  var candidate: PeerID
  var term: Term
}

/// The time of the next campaign before the election timeout, and the delay for the one after it.
struct CampaignSchedule: Sendable {
  var at: UInt64
  /// The range from which `at` was drawn, in nanoseconds. It doubles with each attempt.
  var span: UInt64
}
