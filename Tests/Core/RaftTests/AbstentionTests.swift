import Raft
import Testing

@Suite("A node that may have forgotten votes or acknowledgements")
struct AbstentionTests {
  private func ledByOne() throws -> Group {
    var group = Group(voters: [1, 2, 3])
    try group.elect(1)
    return group
  }

  @Test("it grants no vote and starts no election")
  func noVotes() throws {
    var group = Group(voters: [1, 2, 3])
    group.partitioned = [3]
    try group.step(2, .abstain(true))
    try group.elect(1)
    #expect(group.leaders.isEmpty)
    try group.advanceTime(60, only: 2)
    #expect(group[2].machine.role == .follower)
    try group.step(2, .abstain(false))
    try group.elect(1)
    #expect(group.leaders == [1])
  }

  @Test("its acknowledgements do not commit entries until it stops abstaining")
  func acksDoNotCount() throws {
    var group = try ledByOne()
    group.partitioned = [3]
    try group.step(2, .abstain(true))
    let before = group[1].machine.commitIndex
    try group.propose(1, "a")
    try group.runUntilIdle()
    try group.advanceTime(2)
    #expect(group[2].machine.lastIndex == group[1].machine.lastIndex)
    #expect(group[1].machine.commitIndex == before)
    try group.step(2, .abstain(false))
    try group.advanceTime(2)
    try group.propose(1, "b")
    try group.runUntilIdle()
    #expect(group[1].machine.commitIndex == group[1].machine.lastIndex)
  }

  @Test("it confirms no read and keeps no leader in office")
  func confirmsNothing() throws {
    var group = try ledByOne()
    group.partitioned = [3]
    try group.step(2, .abstain(true))
    try group.advanceTime(1)
    try group.step(1, .readIndex(context: 7))
    try group.advanceTime(3)
    #expect(group[1].reads.isEmpty)
    try group.advanceTime(30)
    #expect(group.leaders.isEmpty)
  }

  @Test("all of its messages say that it abstains, including read requests")
  func allMessagesAreMarked() throws {
    var group = try ledByOne()
    try group.step(2, .abstain(true))
    group.sent = []
    try group.step(2, .readIndex(context: 7))
    try group.advanceTime(30)
    let messages = group.sent.filter { $0.from == 2 }
    #expect(messages.contains { $0.body == .readIndex(context: 7) })
    #expect(messages.allSatisfy { $0.abstains && $0.standing == 1 })
    try group.step(2, .abstain(false))
    group.sent = []
    try group.advanceTime(30)
    #expect(group.sent.allSatisfy { $0.from != 2 || !$0.abstains && $0.standing == 2 })
  }

  @Test("a leader that begins to abstain steps down at once")
  func leaderStepsDown() throws {
    var group = try ledByOne()
    try group.step(1, .abstain(true))
    #expect(group[1].machine.role == .follower)
  }

  @Test("leadership is not transferred to it")
  func noTransfer() throws {
    var group = try ledByOne()
    try group.step(2, .abstain(true))
    try group.advanceTime(2)
    #expect(throws: Rejection.unknownPeer(2)) { try group.step(1, .transferLeader(to: 2)) }
  }

  @Test("the leader resends acknowledged entries that it lost")
  func refetches() throws {
    var group = try ledByOne()
    for text in ["a", "b", "c"] { try group.propose(1, text) }
    try group.runUntilIdle()
    let last = group[1].machine.lastIndex
    #expect(group[1].machine.progress(of: 2)?.match == last)
    // The disk is restored to its state before these entries.
    group[2].store.update { content in
      content.entries.removeLast(content.entries.count - 1)
      content.hardState.commit = 1
      content.applied = 1
    }
    group[2].restart(at: group.now)
    try group.step(2, .abstain(true))
    try group.advanceTime(3)
    #expect(group[2].store.lastIndex == last)
    #expect(group[2].machine.commitIndex == last)
    try group.step(2, .abstain(false))
    group.partitioned = [3]
    try group.advanceTime(2)
    try group.propose(1, "d")
    try group.runUntilIdle()
    #expect(group[1].machine.commitIndex == last + 1)
  }
}
