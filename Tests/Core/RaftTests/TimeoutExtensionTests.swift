import Raft
import Testing

@Suite struct TimeoutExtensionTests {
  private static let timeout: UInt64 = 100

  private func group(adapts: Bool = true) throws -> Group {
    var group = Group(voters: [1, 2, 3]) {
      $0.electionTimeout = Self.timeout
      $0.heartbeatInterval = 25
      $0.forgottenLeaderDelay = 2
      $0.alignsHeartbeats = true
      $0.adaptsToLoad = adapts
    }
    try group.elect(1)
    return group
  }

  /// No node runs for a while, and then all see their timers before their messages.
  private func stall(_ group: inout Group, times: Int = 1) throws {
    for _ in 0..<times {
      group.now += 3 * Self.timeout
      try group.advanceTime(30)
    }
  }

  /// Cuts the leader off, and returns the time until there is another.
  private func failover(_ group: inout Group) throws -> UInt64 {
    let start = group.now
    group.partitioned = [1]
    while !group.leaders.contains(where: { $0 != 1 }), group.now < start + 50 * Self.timeout {
      try group.advanceTime(1)
    }
    return group.now - start
  }

  private func watch(_ node: PeerID?, in group: inout Group) {
    let now = Time(monotonic: group.now, stamp: 0)
    for id: PeerID in 1...3 { group[id].machine.rely(onWatchOf: node, at: now) }
  }

  @Test(
    "A node does not count its own pause as the leader's silence", arguments: [true, false])
  func ownPause(adapts: Bool) throws {
    var group = try group(adapts: adapts)
    group.now += 3 * Self.timeout
    try group.step(2, .tick)
    #expect(group[2].machine.role == (adapts ? .follower : .preCandidate))
  }

  @Test("A node that is always late still gives up a dead leader")
  func alwaysLate() throws {
    var group = try group()
    for _ in 0..<2 {
      group.now += 3 * Self.timeout
      try group.step(2, .tick)
    }
    #expect(group[2].machine.role == .preCandidate)
  }

  @Test("One pause does not slow down the next failover")
  func onePause() throws {
    var group = try group()
    try stall(&group)
    #expect(try failover(&group) <= 2 * Self.timeout)
  }

  @Test("Repeated delays lengthen the timeout up to a limit, and that wears off")
  func repeatedDelays() throws {
    for (calm, timeouts) in [(0, 4...6), (60, 0...2)] as [(UInt64, ClosedRange<UInt64>)] {
      var group = try group()
      try stall(&group, times: 30)
      try group.advanceTime(calm * Self.timeout)
      #expect(group.leaders == [1] && group[1].machine.term == 1)
      #expect(timeouts.contains(try failover(&group) / Self.timeout))
    }
  }

  @Test("Short delays add little, however many there are")
  func shortDelays() throws {
    var group = try group()
    for _ in 0..<30 {
      group.now += 79
      try group.advanceTime(1)
    }
    #expect(try failover(&group) <= 310)
  }

  @Test("A leader extends its timeout for slow followers")
  func slowFollowers() throws {
    var group = try group()
    for silence: UInt64 in [75, 75, 75, 75, 150, 150, 300, 300] {
      group.partitioned = [1]
      try group.advanceTime(silence, only: 1)
      group.partitioned = []
      try group.advanceTime(25, only: 1)
    }
    #expect(group.leaders == [1])
  }

  @Test("A candidate counts votes for two timeouts at most, however slow the nodes were")
  func candidate() throws {
    var group = try group()
    try stall(&group, times: 30)
    try group.step(2, .receive(Message(from: 1, to: 2, term: 1, .timeoutNow)))
    #expect(group[2].machine.role == .candidate)
    #expect(group[2].machine.deadline <= group.now + 2 * Self.timeout)
  }

  @Test("A watched leader may be silent for three timeouts, but not for ever")
  func watched() throws {
    var group = try group()
    watch(1, in: &group)
    #expect((3...5).contains(try failover(&group) / Self.timeout))
  }

  @Test("A silent leader is replaced as soon as the watch has lost it")
  func watchEnds() throws {
    var group = try group()
    watch(1, in: &group)
    group.partitioned = [1]
    try group.advanceTime(Self.timeout)
    watch(nil, in: &group)
    #expect(try failover(&group) < 10)
  }

  @Test("A leader that answers stays when the watch moves to another node")
  func watchMoves() throws {
    var group = try group()
    watch(1, in: &group)
    try group.advanceTime(349)
    watch(2, in: &group)
    try group.advanceTime(5 * Self.timeout)
    #expect(group.leaders == [1] && group[1].machine.term == 1)
  }
}
