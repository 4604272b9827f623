import Basics
import Membership
import Testing

@Suite struct MaintenanceTests {
  private func enter(_ harness: inout ClusterHarness, _ name: String, seconds: Int64? = nil) throws
  {
    try harness.submit(
      .enterMaintenance(.init(target: name, duration: seconds.map { .seconds($0) })))
  }

  @Test("A voter in maintenance lends its vote in one joint change, and gets it back afterwards")
  func lends() throws {
    var harness = try ClusterHarness.controlPlane(4)
    try enter(&harness, "n2")
    let before = harness.log.count
    harness.applyRolePolicy()
    #expect(harness.roles() == ["n1 voter", "n2 standby", "n3 voter", "n4 voter"])
    #expect(harness.log.count == before + 2, "role.assigned and roles.settled")
    // While the lender is unreachable, no further roles change.
    harness.reachable = [NodeID(1), NodeID(3), NodeID(4)]
    try harness.submit(.suspect(NodeID(2)))
    harness.applyRolePolicy()
    #expect(harness.log.count == before + 3)
    harness.reachable = nil
    try harness.submit(.recover(NodeID(2)))
    try harness.submit(.exitMaintenance("n2"))
    harness.applyRolePolicy()
    #expect(harness.roles() == ["n1 voter", "n2 voter", "n3 voter", "n4 standby"])
    #expect(harness.cluster.nodes.allSatisfy { $0.voteLentTo == nil })
  }

  @Test("While log time is ahead, maintenance ends by the leader's clock")
  func recordedTimeAhead() throws {
    var harness = try ClusterHarness.controlPlane(3)
    let right = harness.now
    harness.now = right + .seconds(86_400)
    harness.clock = right
    try enter(&harness, "n2", seconds: 3600)
    #expect(harness.cluster.memberWithExpiredMaintenance(at: right + .seconds(3599)) == nil)
    #expect(
      harness.cluster.memberWithExpiredMaintenance(at: right + .seconds(3600))?.name == "n2")
  }

  @Test("Without an eligible borrower, the vote stays")
  func stays() throws {
    var harness = try ClusterHarness.controlPlane(3)
    try enter(&harness, "n2")
    harness.applyRolePolicy()
    #expect(harness.roles() == ["n1 voter", "n2 voter", "n3 voter"])
    try harness.join(4)
    harness.caughtUp = Set([1, 2, 3].map { NodeID($0) })
    harness.applyRolePolicy()
    #expect(harness.cluster.voters.contains(NodeID(2)))
    harness.caughtUp = nil
    harness.applyRolePolicy()
    #expect(!harness.cluster.voters.contains(NodeID(2)))
  }

  @Test("A node in maintenance gets no vote, even if a voter is missing")
  func notChosen() throws {
    var harness = try ClusterHarness.controlPlane(4)
    try enter(&harness, "n4")
    harness.reachable = [NodeID(1), NodeID(3), NodeID(4)]
    try harness.submit(.suspect(NodeID(2)))
    harness.applyRolePolicy()
    #expect(harness.cluster.voters == [1, 2, 3].map { NodeID($0) })
  }

  @Test("A surplus vote is taken from a node in maintenance first")
  func givenUp() throws {
    for away in [1, 3] as [UInt64] {
      var harness = try ClusterHarness.controlPlane(3)
      harness.elect(NodeID(2))
      try enter(&harness, "n\(away)")
      harness.applyRolePolicy()
      #expect(harness.cluster.voters.count == 3, "no node can borrow it")
      try harness.submit(.leave(NodeID(2)))
      harness.applyRolePolicy()
      #expect(harness.cluster.voters.filter { $0 != NodeID(2) } == [NodeID(4 - away)])
    }
  }

  @Test("A leader transfers leadership before it lends its vote or returns a borrowed one")
  func yields() throws {
    var harness = try ClusterHarness.controlPlane(4)
    func yields(_ node: UInt64) -> Bool {
      let (cluster, observation) = (harness.cluster, harness.observation)
      return RolePolicy.successor(cluster, leader: NodeID(node), observation: observation).map {
        RolePolicy.shouldTransferLeadership(
          cluster, leader: NodeID(node), to: $0, observation: observation)
      } ?? false
    }
    #expect(!yields(1))
    try enter(&harness, "n1")
    #expect(yields(1) && !yields(2))
    harness.applyRolePolicy()
    #expect(harness.cluster.voters.contains(NodeID(1)), "the leader keeps its vote")
    harness.elect(NodeID(2))
    harness.applyRolePolicy()
    #expect(harness.cluster.voters == [2, 3, 4].map { NodeID($0) })
    harness.elect(NodeID(4))
    #expect(!yields(4))
    try harness.submit(.exitMaintenance("n1"))
    #expect(yields(4))
    harness.applyRolePolicy()
    #expect(!harness.cluster.voters.contains(NodeID(1)))
    harness.elect(NodeID(3))
    harness.applyRolePolicy()
    #expect(harness.cluster.voters == [1, 2, 3].map { NodeID($0) })
  }

  @Test("Of two servers, the voter lends its vote although it leads, and gets it back")
  func onlyVoter() throws {
    var harness = try ClusterHarness.controlPlane(2)
    try enter(&harness, "n1")
    harness.applyRolePolicy()
    #expect(harness.cluster.voters == [NodeID(2)])
    harness.elect(NodeID(2))
    try harness.submit(.exitMaintenance("n1"))
    harness.applyRolePolicy()
    #expect(harness.cluster.voters == [NodeID(1)])
  }

  @Test("A loan ends when the borrower loses the vote")
  func forgotten() throws {
    var harness = try ClusterHarness.controlPlane(5)
    try enter(&harness, "n2")
    harness.applyRolePolicy()
    #expect(harness.cluster.node(NodeID(2))?.voteLentTo == NodeID(4))
    try harness.submit(.leave(NodeID(4)))
    harness.applyRolePolicy()
    #expect(harness.cluster.node(NodeID(2))?.voteLentTo == nil)
    #expect(harness.cluster.voters == [1, 3, 5].map { NodeID($0) })
  }

  @Test("Maintenance expires, can be extended, and ends when the node leaves")
  func until() throws {
    var harness = try ClusterHarness.controlPlane(3)
    try enter(&harness, "n2", seconds: 60)
    let since = harness.now
    #expect(harness.cluster.memberWithExpiredMaintenance(at: since + .seconds(59)) == nil)
    #expect(
      harness.cluster.memberWithExpiredMaintenance(at: since + .seconds(60))?.name == "n2")
    harness.now = since + .seconds(30)
    try enter(&harness, "n2", seconds: 60)
    #expect(harness.cluster.node(NodeID(2))?.maintenance?.since == since)
    #expect(harness.cluster.memberWithExpiredMaintenance(at: since + .seconds(60)) == nil)
    let events = harness.log.count
    try enter(&harness, "n2", seconds: 60)
    #expect(harness.log.count == events, "a repeated request changes nothing")
    #expect(throws: Refusal.self) { try enter(&harness, "n2", seconds: 0) }
    #expect(throws: Refusal.self) { try enter(&harness, "n2", seconds: .max) }
    #expect(throws: Refusal.self) { try enter(&harness, "n9") }
    #expect(throws: Refusal.notInMaintenance("n3")) { try harness.submit(.exitMaintenance("n3")) }
    try harness.join(4)
    harness.applyRolePolicy()
    try harness.submit(.leave(NodeID(2)))
    harness.applyRolePolicy()
    #expect(harness.cluster.memberWithExpiredMaintenance(at: since + .seconds(9999)) == nil)
    #expect(throws: Refusal.self) { try enter(&harness, "n2") }
  }

  @Test("Roles follow changes of the policy, and invalid policies are refused")
  func policy() throws {
    var harness = try ClusterHarness.controlPlane(7)
    try harness.submit(.changePolicy(PolicyChanged(voters: 5)))
    harness.applyRolePolicy()
    #expect(harness.cluster.voters.count == 5 && harness.cluster.nodes(.standby).count == 2)
    try harness.submit(.changePolicy(PolicyChanged(standbys: 1)))
    harness.applyRolePolicy()
    #expect(harness.cluster.nodes(.spare).count == 1)
    #expect(harness.cluster.policy == Policy(voters: 5, standbys: 1))
    try harness.submit(.changePolicy(PolicyChanged(voters: 1)))
    harness.applyRolePolicy()
    #expect(harness.cluster.voters == [NodeID(1)])
    let events = harness.log.count
    try harness.submit(.changePolicy(PolicyChanged(voters: 1)))
    #expect(harness.log.count == events)
    for wrong in [
      PolicyChanged(voters: 0), PolicyChanged(voters: 2), PolicyChanged(voters: 9),
      PolicyChanged(standbys: 8), PolicyChanged(suspectAfter: 1),
      PolicyChanged(recoverAfter: .max),
    ] {
      #expect(throws: Refusal.self) { try harness.submit(.changePolicy(wrong)) }
    }
  }

  @Test("After two of five voters are lost, the other three become the only voters")
  func shrinks() throws {
    var harness = try ClusterHarness.controlPlane(5)
    try harness.submit(.changePolicy(PolicyChanged(voters: 5)))
    harness.applyRolePolicy()
    harness.reachable = Set([1, 2, 3].map { NodeID($0) })
    harness.applyRolePolicy()
    #expect(harness.cluster.voters.count == 5, "not before they are suspected")
    try harness.submit(.suspect(NodeID(4)))
    harness.applyRolePolicy()
    #expect(
      harness.cluster.voters.count == 5, "five voters with one lost tolerate as much as three")
    try harness.submit(.suspect(NodeID(5)))
    harness.applyRolePolicy()
    #expect(harness.cluster.voters == [1, 2, 3].map { NodeID($0) })
    harness.reachable = nil
    try harness.submit(.recover(NodeID(4)))
    try harness.submit(.recover(NodeID(5)))
    harness.applyRolePolicy()
    #expect(harness.cluster.voters.count == 5)
  }
}
