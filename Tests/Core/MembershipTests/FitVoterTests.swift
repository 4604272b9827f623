import Membership
import Testing

@Suite("A vote belongs to a fit member")
struct FitVoterTests {
  /// Returns a cluster with a datastore, in which these nodes have been unfit for a while.
  private func cluster(_ count: Int, voters: UInt32 = 3, unfit: [UInt64: Fitness]) throws
    -> ClusterHarness
  {
    var harness = try ClusterHarness.controlPlane(count)
    try harness.submit(.changePolicy(PolicyChanged(voters: voters)))
    harness.applyRolePolicy()
    try harness.submit(.foundDatastore)
    for (number, fitness) in unfit {
      harness.unfit[NodeID(number)] = fitness
      harness.troubled.insert(NodeID(number))
    }
    return harness
  }

  private func voters(_ harness: inout ClusterHarness) -> [UInt64] {
    harness.applyRolePolicy()
    return harness.cluster.voters.map(\.rawValue)
  }

  private static let problems = Fitness.allCases.filter { $0 > .fit && $0 < .silent }

  @Test("A voter that stays unfit gives its vote to a fit standby", arguments: problems)
  func replaced(problem: Fitness) throws {
    var harness = try cluster(5, unfit: [3: problem, 4: .slow])
    harness.troubled = []
    #expect(voters(&harness) == [1, 2, 3], "a short problem moves nothing")
    harness.troubled = [NodeID(3)]
    #expect(voters(&harness) == [1, 2, 5])
  }

  @Test("A dead voter's vote passes over an unfit standby", arguments: problems)
  func passedOver(problem: Fitness) throws {
    var harness = try cluster(5, unfit: [4: problem])
    harness.reachable = Set([1, 2, 4, 5].map { NodeID($0) })
    try harness.submit(.suspect(NodeID(3)))
    #expect(voters(&harness) == [1, 2, 5])
  }

  @Test("If all are slow, nothing moves, even when a standby has just recovered")
  func allSlow() throws {
    var harness = try cluster(4, unfit: [1: .slow, 2: .slow, 3: .slow, 4: .slow])
    #expect(voters(&harness) == [1, 2, 3])
    harness.unfit[NodeID(4)] = nil
    #expect(voters(&harness) == [1, 2, 3])
  }

  @Test("Three fit voters replace five of which two are slow, but one never replaces three")
  func size() throws {
    var five = try cluster(5, voters: 5, unfit: [2: .slow, 4: .slow])
    #expect(voters(&five) == [1, 3, 5])
    var three = try cluster(3, unfit: [2: .slow, 3: .slow])
    #expect(voters(&three) == [1, 2, 3])
  }

  @Test("Five slow voters stay five when two of them stall, or are troubled first")
  func slowVotersStay() throws {
    let slow: [UInt64: Fitness] = [1: .slow, 2: .slow, 3: .slow, 4: .slow, 5: .slow]
    var stalling = try cluster(5, voters: 5, unfit: slow)
    for number: UInt64 in [4, 5] { stalling.unfit[NodeID(number)] = .stalled }
    #expect(voters(&stalling) == [1, 2, 3, 4, 5])
    var early = try cluster(5, voters: 5, unfit: slow)
    early.troubled = [NodeID(4), NodeID(5)]
    #expect(voters(&early) == [1, 2, 3, 4, 5])
  }

  @Test(
    "The fit one of the two that stay gets the only vote",
    arguments: [(1, 2), (3, 1)] as [(UInt64, UInt64)])
  func departure(leaving: UInt64, slow: UInt64) throws {
    var harness = try cluster(3, unfit: [slow: .slow])
    try harness.submit(.leave(NodeID(leaving)))
    #expect(harness.cluster.voters == [NodeID(6 - leaving - slow)])
  }

  @Test(
    "The only voter lends its vote, or gives it up to stop, only to a fit standby",
    arguments: [Fitness.fit] + problems)
  func onlyVote(standby: Fitness) throws {
    var harness = try cluster(2, unfit: [2: standby])
    var stopping = harness.observation
    stopping.isLeaderStopping = true
    let next = RolePolicy.next(harness.cluster, leader: NodeID(1), observation: stopping)
    #expect((next?.joint == true) == (standby == .fit))
    try harness.submit(.enterMaintenance(.init(target: "n1", duration: nil)))
    let lent = RolePolicy.next(harness.cluster, leader: NodeID(1), observation: harness.observation)
    #expect((lent?.joint == true) == (standby == .fit))
  }

  @Test("A refused leave names what keeps the standby from taking over")
  func obstacles() throws {
    var harness = try cluster(2, unfit: [2: .noDatastore])
    #expect(throws: Refusal.lastCopy("n1", unready: ["n2"])) {
      try harness.submit(.leave(NodeID(1)))
    }
    harness.unfit = [:]
    try harness.submit(.enterMaintenance(.init(target: "n2", duration: nil)))
    let refusal = #expect(throws: Refusal.self) { try harness.submit(.leave(NodeID(1))) }
    #expect(refusal?.message.contains("muster maintenance exit n2") == true)
  }
}
