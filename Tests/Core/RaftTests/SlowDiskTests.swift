import Raft
import Testing

@Suite("A late vote") struct SlowDiskTests {
  private static let timeout: UInt64 = 100

  private func grant(in group: inout Group, isPreVote: Bool = false, round: UInt64? = nil) throws {
    var response = Message.VoteResponse(isPreVote: isPreVote)
    response.round = round
    let term = group[1].machine.term + (isPreVote ? 1 : 0)
    try group.step(1, .receive(Message(from: 2, to: 1, term: term, .voteResponse(response))))
    try group.advanceTime(1)
  }

  @Test(
    "It counts for two election timeouts from the round that asked for it, and never longer",
    arguments: [
      (150, nil, true), (210, nil, false), (1020, 20, true), (1020, 17, true), (1020, 16, false),
      (1020, 25, false),
    ] as [(UInt64, UInt64?, Bool)])
  func counts(delay: UInt64, round: UInt64?, wins: Bool) throws {
    var group = Group(voters: [1, 2, 3]) {
      $0.electionTimeout = Self.timeout
      $0.heartbeatInterval = 25
      $0.toleratesSlowDisks = true
    }
    group.partitioned = [1, 2, 3]
    try group.step(1, .campaign)
    try grant(in: &group, isPreVote: true)
    try #require(group[1].machine.role == .candidate)
    for _ in 0..<delay { try group.advanceTime(1) }
    try grant(in: &group, round: round)
    #expect((group[1].machine.role == .leader) == wins)
  }
}
