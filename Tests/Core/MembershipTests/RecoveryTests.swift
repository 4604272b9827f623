import Membership
import Testing

@Suite("A recovery from a lost quorum")
struct RecoveryTests {
  private func recover(_ harness: inout ClusterHarness, by voter: NodeID, with others: Set<NodeID>)
  {
    let event = harness.cluster.recovery(
      by: voter, with: others, incarnation: harness.cluster.incarnation + 1)
    harness.append(.clusterRecovered(event), term: harness.cluster.term + 1)
  }

  @Test("From any state, one node votes, and only the lost ones are no members", arguments: 1...24)
  func anyState(seed: Int) throws {
    var walk = HistoryTests.RandomHistory(seed: UInt64(seed))
    for _ in 0..<(37 * seed % 300) { walk.step() }
    var harness = walk.harness
    let before = harness.cluster
    let plane = before.controlPlane.map(\.id)
    let voter = plane[seed % plane.count]
    let lost = plane.filter { $0 != voter && ($0.rawValue &+ UInt64(seed)).isMultiple(of: 2) }
    recover(&harness, by: voter, with: Set(plane).subtracting(lost))
    let after = harness.cluster
    #expect(after.id == before.id && after.formed == before.formed && after.policy == before.policy)
    #expect(after.recovery == RecoveryMark(incarnation: 2, index: before.lastIndex + 1))
    #expect(after.nodes.filter { $0.datastoreRole != nil }.map(\.id) == [voter])
    #expect(after.voters == [voter] && after.joint == nil && after.departure == nil)
    #expect(after.nodes.map(\.record) == before.nodes.map(\.record))
    #expect(
      after.lostNodes.map(\.id) == lost && after.activeCount == before.activeCount - lost.count)
    #expect(after.lostNodes.allSatisfy { after.activeNode(key: $0.record.key) == nil })
    #expect(after.endpointIndex == after.lastIndex)
    #expect(Set(after.servingAPIServers.map(\.id)).isDisjoint(with: lost))
    #expect(!after.tokens.contains { $0.state(at: after.lastTime) == .active })
    #expect(after.datastore?.voters == before.datastore.map { _ in [voter] })
  }

  @Test("A lost node may rejoin until it is removed, or another one has its name")
  func rightToRejoin() throws {
    var harness = try ClusterHarness.controlPlane(3)
    recover(&harness, by: NodeID(1), with: [])
    harness.elect(NodeID(1))
    #expect(harness.cluster.lostNodes.map(\.name) == ["n2", "n3"])
    try harness.submit(.removeNode(.init(target: "n2", force: false)))
    var again = record(3)
    again.id = NodeID(33)
    again.key = key(33)
    try harness.invite(33)
    try harness.submit(.join(.init(node: again, secret: secret(33))))
    #expect(harness.cluster.lostNodes.isEmpty)
  }

  @Test("An event that does not fit the state is a contradiction")
  func contradictions() throws {
    let cluster = try ClusterHarness.controlPlane(3).cluster
    func fits(_ change: (inout ClusterRecovered) -> Void) -> Bool {
      var event = cluster.recovery(by: NodeID(2), with: [], incarnation: 2)
      var state = cluster
      change(&event)
      let envelope = Envelope(
        time: cluster.lastTime, command: CommandID(high: 9, low: 9), fingerprint: 0, actor: "a",
        event: .clusterRecovered(event))
      return state.evolve(.init(index: cluster.lastIndex + 1, term: 9, envelope: envelope)) == nil
    }
    let results = [
      fits { _ in }, fits { $0.index -= 1 }, fits { $0.incarnation = 1 }, fits { $0.lost = [] },
      fits { $0.followers = $0.lost }, fits { $0.voter = NodeID(9) },
    ]
    #expect(results == [true, false, false, false, false, false])
  }
}
