import Raft
import Testing

@Suite struct ReadTests {
  @Test("a read waits until the leader has committed in its own term")
  func waitsForFirstCommit() throws {
    var group = Group(voters: [1, 2, 3])
    try group.elect(1)
    try group.propose(1, "x")
    try group.runUntilIdle()
    // 2 becomes leader, but cannot commit yet.
    group.drops = { message in
      if case .append = message.body { message.from == 2 } else { false }
    }
    try group.advanceTime(11, only: 3)
    try group.step(1, .transferLeader(to: 2))
    try group.runUntilIdle()
    #expect(group[2].machine.role == .leader)
    try group.step(2, .readIndex(context: 7))
    try group.advanceTime(3)
    #expect(group[2].reads == [])
    group.drops = { _ in false }
    try group.advanceTime(3)
    #expect(group[2].reads == [ReadState(index: 3, context: 7)])
  }

  @Test("even the only node answers no read before its first commit")
  func aloneWaits() throws {
    var group = Group(voters: [])
    // The node had committed two entries, but its stored hard state is older.
    group.add(
      1, Configuration(voters: [1]), log: [1, 1], hardState: HardState(term: 1, vote: 1, commit: 1))
    try group.step(1, .campaign)
    while group[1].machine.role != .leader {
      _ = group[1].collectEffects()
      _ = try group[1].write(at: 0)
    }
    try group.step(1, .readIndex(context: 1))
    #expect(group[1].machine.takeEffects().reads == [])
    group[1].jobs = []
    group[1].restart(at: 0)
    try group.elect(1)
    try group.step(1, .readIndex(context: 2))
    try group.runUntilIdle()
    #expect(group[1].reads == [ReadState(index: 3, context: 2)])
  }

  @Test("a read is answered only when a majority has confirmed the leader since it arrived")
  func needsQuorum() throws {
    var group = Group(voters: [1, 2, 3])
    try group.elect(1)
    group.partitioned = [2, 3]
    try group.step(1, .readIndex(context: 1))
    try group.runUntilIdle()
    #expect(group[1].reads == [])
    group.partitioned = [3]
    try group.advanceTime(1)
    #expect(group[1].reads == [ReadState(index: 1, context: 1)])
  }

  @Test(
    "a follower's read needs no heartbeat only if it counts, and is a majority with the leader",
    arguments: [
      (3, 2, false, true), (3, 2, true, false), (3, 9, false, false), (5, 2, false, false),
    ]
      as [(PeerID, PeerID, Bool, Bool)])
  func followerConfirms(voters: PeerID, reader: PeerID, abstains: Bool, isAnswered: Bool) throws {
    var group = Group(voters: Array(1...voters), learners: [9]) { $0.savesMessages = true }
    try group.elect(1)
    group.drops = { if case .heartbeat = $0.body { true } else { false } }
    try group.step(reader, .abstain(abstains))
    try group.step(reader, .readIndex(context: 1))
    try group.runUntilIdle()
    #expect(group[reader].reads == (isAnswered ? [ReadState(index: 1, context: 1)] : []))
  }

  @Test("a deposed leader does not answer a follower that is in a later term")
  func followerOfLaterTerm() throws {
    var group = Group(voters: [1, 2, 3]) { $0.savesMessages = true }
    try group.elect(1)
    group.partitioned = [2, 3]
    let later = Message(from: 2, to: 1, term: 2, .readIndex(context: 1))
    try group.step(1, .receive(later))
    try group.runUntilIdle()
    #expect(!group.sent.contains { if case .readIndexResponse = $0.body { true } else { false } })
  }

  @Test("an answer to an older heartbeat confirms no newer read, even with the same context")
  func oldAnswer() throws {
    var group = Group(voters: [1, 2, 3])
    try group.elect(1)
    try group.step(1, .readIndex(context: 5))
    let first = group[1].collectEffects()
    try group.step(1, .readIndex(context: 5))
    _ = group[1].collectEffects()
    for message in first {
      guard case .heartbeat(let heartbeat) = message.body else { continue }
      let answer = Message.HeartbeatResponse(context: heartbeat.context)
      try group.step(
        1, .receive(Message(from: message.to, to: 1, term: 1, .heartbeatResponse(answer))))
    }
    _ = group[1].collectEffects()
    #expect(group[1].reads == [ReadState(index: 1, context: 5)])
    // A response to a read that does not exist confirms nothing.
    let forged = Message.HeartbeatResponse(context: 1_000)
    try group.step(1, .receive(Message(from: 2, to: 1, term: 1, .heartbeatResponse(forged))))
    _ = group[1].collectEffects()
    #expect(group[1].reads.count == 1)
  }

  @Test("reads that arrive together need one heartbeat")
  func together() throws {
    var group = Group(voters: [1, 2, 3])
    try group.elect(1)
    for context in 1...100 { try group.step(1, .readIndex(context: UInt64(context))) }
    let messages = group[1].collectEffects()
    #expect(messages.count == 2)
    group.enqueue(messages)
    try group.deliver()
    try group.runUntilIdle()
    #expect(group[1].reads.map(\.context) == Array(1...100))
  }

  @Test("a follower's read is confirmed by the leader")
  func followerReads() throws {
    var group = Group(voters: [1, 2, 3])
    try group.elect(1)
    try group.step(3, .readIndex(context: 9))
    try group.runUntilIdle()
    #expect(group[3].reads == [ReadState(index: 1, context: 9)])
  }

  @Test("a change that ends a transfer admits the waiting reads without the lease")
  func changeEndsTransfer() throws {
    var group = Group(voters: [1, 2, 3, 4]) { $0.readOnly = .leaseBased }
    // Only 1 and 2 store the first entry. They become a quorum when 4 is removed.
    group.drops = { if case .append = $0.body { $0.to > 2 } else { false } }
    try group.elect(1)
    try group.step(1, .transferLeader(to: 4))
    try group.step(1, .readIndex(context: 7))
    #expect(group[1].machine.commitIndex == 0)
    _ = try group[1].machine.apply(ConfigurationChange(steps: [.remove(4)]))
    #expect(group[1].machine.commitIndex == 1)
    #expect(group[1].machine.transferTarget == nil)
    let messages = group[1].collectEffects()
    #expect(group[1].reads == [])
    group.enqueue(messages)
    try group.deliver()
    try group.runUntilIdle()
    #expect(group[1].reads == [ReadState(index: 1, context: 7)])
  }

  @Test("without a leader a read is refused")
  func noLeader() {
    var group = Group(voters: [1, 2, 3])
    #expect(throws: Rejection.notLeader(leader: nil)) {
      try group.step(1, .readIndex(context: 1))
    }
  }

  @Test("a deposed leader confirms no read")
  func deposed() throws {
    var group = Group(voters: [1, 2, 3])
    try group.elect(1)
    group.partitioned = [1]
    try group.step(1, .readIndex(context: 1))
    try group.advanceTime(40)
    try group.propose(group.leaders.first { $0 != 1 } ?? 0, "x")
    try group.runUntilIdle()
    group.partitioned = []
    try group.advanceTime(5)
    #expect(group[1].reads == [])
  }
}
