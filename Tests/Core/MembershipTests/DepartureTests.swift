import Basics
import Membership
import Testing

@Suite struct DepartureTests {
  private func types(_ harness: ClusterHarness, last count: Int) -> [String] {
    harness.log.suffix(count).map(\.envelope.event.type.name)
  }

  @Test("A voter leaves by role.assigned, roles.settled and node.left, with one command id")
  func leave() throws {
    var harness = try ClusterHarness.controlPlane(4)
    let id = harness.newCommandID()
    let first = try harness.submit(.leave(NodeID(2)), id: id, actor: "root@n2", reason: "disk")
    guard case .append(_, let finishes) = first else {
      Issue.record("\(first)")
      return
    }
    #expect(!finishes)
    harness.elect(NodeID(3))
    #expect(harness.cluster.node(NodeID(2))?.datastoreRole == nil)
    #expect(harness.cluster.outgoingVoters == [1, 2, 3].map { NodeID($0) })
    harness.applyRolePolicy()
    #expect(
      types(harness, last: 4) == ["role.assigned", "leader.elected", "roles.settled", "node.left"])
    let events = [harness.log.suffix(4).first, harness.log.dropLast().last, harness.log.last]
    #expect(events.allSatisfy { $0?.envelope.command == id && $0?.envelope.actor == "root@n2" })
    #expect(harness.log.last?.envelope.reason == "disk")
    #expect(harness.roles() == ["n1 voter", "n2 -", "n3 voter", "n4 voter"])
    #expect(harness.cluster.departure == nil)
    #expect(harness.cluster.departed(key: key(2))?.how == .left)
    let again = try harness.submit(.leave(NodeID(2)), id: id)
    let last = harness.cluster.lastIndex
    #expect(again == .already(PriorResult(first: last - 3, latest: last, finished: true)))
  }

  @Test("After one of three voters leaves, the leader votes and the other node is a standby")
  func toTwo() throws {
    var harness = try ClusterHarness.controlPlane(3)
    try harness.submit(.leave(NodeID(3)))
    harness.applyRolePolicy()
    #expect(harness.roles() == ["n1 voter", "n2 standby", "n3 -"])
  }

  @Test("The leader may leave once a node has caught up that can vote in its place")
  func leaderLeaves() throws {
    var harness = try ClusterHarness.controlPlane(2)
    #expect(harness.roles() == ["n1 voter", "n2 standby"])
    harness.caughtUp = [NodeID(1)]
    #expect(throws: Refusal.noSuccessor("n1", obstacles: ["n2 is not caught up"])) {
      try harness.submit(.leave(NodeID(1)))
    }
    harness.caughtUp = nil
    try harness.submit(.leave(NodeID(1)))
    #expect(harness.cluster.voters == [NodeID(2)])
    #expect(harness.cluster.outgoingVoters == [NodeID(1)])
  }

  @Test("A worker, a new node without a role and a learner leave without a joint configuration")
  func withoutVote() throws {
    var harness = try ClusterHarness.controlPlane(4)
    try harness.join(5, .worker)
    try harness.join(6)
    try harness.submit(.leave(NodeID(5)))
    #expect(types(harness, last: 1) == ["node.left"])
    try harness.submit(.leave(NodeID(6)))
    #expect(types(harness, last: 1) == ["node.left"])
    try harness.submit(.leave(NodeID(4)))
    #expect(harness.cluster.joint == nil)
    #expect(harness.cluster.departure?.settled == true)
    try harness.submit(.settle)
    #expect(types(harness, last: 2) == ["role.assigned", "node.left"])
    #expect(harness.cluster.nodes.filter { !$0.isActive }.count == 3)
  }

  @Test("The only node cannot leave, nor can the only control-plane node with workers")
  func alone() throws {
    var harness = ClusterHarness.formed()
    let refusal = Refusal.alone("n1")
    #expect(throws: refusal) { try harness.submit(.leave(NodeID(1))) }
    #expect(refusal.exitCode == .failed)
    try harness.join(2, .worker)
    let last = Refusal.lastControlPlane("n1", dependents: 1)
    #expect(throws: last) { try harness.submit(.leave(NodeID(1))) }
    #expect(last.exitCode == .dangerous)
    try harness.submit(.leave(NodeID(2)))
    #expect(throws: refusal) { try harness.submit(.leave(NodeID(1))) }
  }

  @Test("A departure that the current voters cannot commit is refused, even with force")
  func quorum() throws {
    var harness = try ClusterHarness.controlPlane(3)
    harness.reachable = [NodeID(1)]
    harness.alive = [NodeID(1)]
    let loss = Refusal.quorumLoss(
      "n3",
      Refusal.QuorumLoss(when: .now, voters: ["n1", "n2", "n3"], reachable: ["n1"], needed: 2))
    #expect(throws: loss) {
      try harness.submit(.removeNode(.init(target: "n3", force: true)), reason: "gone")
    }
    #expect(loss.exitCode == .dangerous)
    #expect(
      loss.message.contains("needs 2 of today's 3 voters (n1 n2 n3), and n1 alone is reachable"))
  }

  @Test("Removing a node that is alive needs force, and force needs a reason")
  func removal() throws {
    var harness = try ClusterHarness.controlPlane(3)
    func remove(_ target: String, force: Bool = false, reason: String = "", origin: NodeID? = nil)
      -> Refusal?
    {
      do {
        try harness.submit(
          .removeNode(.init(target: target, force: force)), reason: reason,
          origin: origin)
        return nil
      } catch { return error }
    }
    #expect(remove("n2") == .nodeAlive("n2"))
    #expect(remove("n2", force: true) == .reasonMissing("n2"))
    #expect(remove("n1", force: true, reason: "x", origin: NodeID(1)) == .nodeItself("n1"))
    #expect(remove("n7") == .nodeUnknown("n7", gone: nil))
    harness.alive = [NodeID(1), NodeID(3)]
    harness.reachable = [NodeID(1), NodeID(3)]
    #expect(remove("127.0.0.2") == nil, "it is dead: no force is needed")
    harness.applyRolePolicy()
    #expect(harness.roles() == ["n1 voter", "n3 standby"])
    #expect(harness.cluster.departed(NodeID(2))?.how == .removed(forced: false))
    let gone = harness.cluster.departed(NodeID(2))
    #expect(remove("n2") == .nodeUnknown("n2", gone: gone))
    #expect(remove("n3", force: true, reason: "sold") == nil)
    harness.applyRolePolicy()
    #expect(harness.cluster.departed(NodeID(3))?.how == .removed(forced: true))
  }

  @Test("A node is found by name, by id and by address; an address of several nodes is ambiguous")
  func targets() throws {
    var harness = try ClusterHarness.controlPlane(1)
    for n in [2, 3, 4, 5] { try harness.join(n, .worker) }
    let shared = [8, 9]
    for n in shared {
      var node = record(n, .worker)
      node.endpoints.cluster = address("127.0.0.77:\(n)")
      try harness.invite(n)
      try harness.submit(.join(Command.Join(node: node, secret: secret(n + 1000))))
    }
    harness.alive = []
    for target in ["n2", "0000000000000003", "127.0.0.4", "127.0.0.5:25000"] {
      #expect(throws: Never.self) {
        try harness.submit(.removeNode(.init(target: target, force: false)))
      }
    }
    #expect(throws: Refusal.nodeAmbiguous("127.0.0.77", matches: ["n8", "n9"])) {
      try harness.submit(.removeNode(.init(target: "127.0.0.77", force: false)))
    }
    try harness.submit(.removeNode(.init(target: "127.0.0.77:8", force: false)))
    #expect(harness.cluster.nodes.map(\.name) == ["n1", "n9"])
  }

  @Test("Removing a node that left deletes its record, even while another node departs")
  func closing() throws {
    var harness = try ClusterHarness.controlPlane(4)
    try harness.submit(.leave(NodeID(4)))
    harness.applyRolePolicy()
    #expect(harness.cluster.node(NodeID(4))?.isActive == false)
    try harness.submit(.leave(NodeID(3)))
    try harness.submit(.removeNode(.init(target: "n4", force: false)))
    #expect(harness.cluster.node(NodeID(4)) == nil)
    #expect(harness.cluster.departed(NodeID(4))?.how == .left)
    #expect(harness.cluster.departure?.node == NodeID(3))
  }

  @Test("During a departure, others are refused as busy, and the same one is pending")
  func busy() throws {
    var harness = try ClusterHarness.controlPlane(5)
    let id = harness.newCommandID()
    try harness.submit(.leave(NodeID(2)), id: id)
    let index = harness.cluster.lastIndex
    let pending = Decision.already(PriorResult(first: index, latest: index, finished: false))
    #expect(try harness.submit(.leave(NodeID(2)), id: id) == pending)
    #expect(try harness.submit(.leave(NodeID(2))) == pending)
    for command in [
      Command.leave(NodeID(3)), .removeNode(.init(target: "n2", force: true)),
    ] {
      do {
        try harness.submit(command, reason: "r")
        Issue.record("\(command) was not refused")
      } catch {
        #expect(error.code == "busy")
        #expect(error.isTransient)
        #expect(error.exitCode == .timedOut)
      }
    }
    #expect(throws: Refusal.commandReused(id, first: index)) {
      try harness.submit(.leave(NodeID(3)), id: id, fingerprint: 2)
    }
  }
}
