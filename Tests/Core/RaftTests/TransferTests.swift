import Raft
import Testing

@Suite struct TransferTests {
  @Test("leadership goes to the member that was chosen, without waiting for a timeout")
  func transfer() throws {
    var group = Group(voters: [1, 2, 3])
    try group.elect(1)
    try group.step(1, .transferLeader(to: 3))
    try group.runUntilIdle()
    #expect(group.leaders == [3])
    #expect(group.now == 0)
  }

  @Test("a member that lags first receives the missing entries")
  func lagging() throws {
    var group = Group(voters: [1, 2, 3])
    try group.elect(1)
    group.partitioned = [3]
    try group.propose(1, "x")
    try group.runUntilIdle()
    group.partitioned = []
    try group.step(1, .unreachable(3))
    try group.step(1, .transferLeader(to: 3))
    #expect(group[1].machine.transferTarget == 3)
    try group.runUntilIdle()
    #expect(group.leaders == [3])
    #expect(group.terms(3) == [1, 1, 2])
  }

  @Test("proposals during a leadership transfer are rejected with the successor's id")
  func refusesMeanwhile() throws {
    var group = Group(voters: [1, 2, 3])
    try group.elect(1)
    group.partitioned = [3]
    try group.step(1, .transferLeader(to: 3))
    try group.runUntilIdle()
    #expect(throws: Rejection.transferring(to: 3)) { try group.propose(1, "x") }
  }

  @Test("a transfer that takes longer than an election timeout is aborted")
  func timesOut() throws {
    var group = Group(voters: [1, 2, 3])
    try group.elect(1)
    group.partitioned = [3]
    try group.step(1, .transferLeader(to: 3))
    try group.advanceTime(11)
    #expect(group[1].machine.transferTarget == nil)
    #expect(group[1].machine.role == .leader)
    try group.propose(1, "x")
  }

  @Test("leadership is not transferred to a learner or an unknown node")
  func onlyVoters() throws {
    var group = Group(voters: [1, 2], learners: [3])
    try group.elect(1)
    #expect(throws: Rejection.unknownPeer(3)) { try group.step(1, .transferLeader(to: 3)) }
    #expect(throws: Rejection.unknownPeer(9)) { try group.step(1, .transferLeader(to: 9)) }
    #expect(group[1].machine.transferTarget == nil)
  }

  @Test("a follower forwards the request to its leader")
  func byFollower() throws {
    var group = Group(voters: [1, 2, 3])
    try group.elect(1)
    try group.step(2, .transferLeader(to: 3))
    try group.runUntilIdle()
    #expect(group.leaders == [3])
  }
}
