import Basics
import Membership
import Testing

/// A new cluster that imports the log of an old one.
@Suite struct ImportTests {
  /// Returns an import of the cluster's whole log, with a new first node.
  private func imported(
    _ cluster: Cluster, first: NodeRecord = record(200), as id: ClusterID = ClusterID(99)
  ) -> ClusterImported {
    ClusterImported(
      cluster: id, first: first, source: cluster.id, sourceIndex: cluster.lastIndex,
      sourceHash: secret(1), file: nil)
  }

  private func importing(_ harness: ClusterHarness) -> ClusterHarness {
    var next = harness
    next.append(.clusterImported(imported(harness.cluster)), term: harness.cluster.term + 1)
    return next
  }

  @Test(
    "After an import only the new node votes, and old members and tokens have no rights",
    arguments: 1...16)
  func oldRightsEnd(seed: Int) throws {
    var walk = HistoryTests.RandomHistory(seed: UInt64(seed))
    for _ in 0..<(60 * seed % 400) { walk.step() }
    let before = walk.harness.cluster
    var harness = importing(walk.harness)
    let after = harness.cluster
    #expect(after.id == ClusterID(99) && after.incarnation == before.incarnation + 1)
    #expect(after.nodes.map(\.id) == [NodeID(200)] && after.voters == [NodeID(200)])
    #expect(after.controlPlane.map(\.id) == [NodeID(200)] && after.outgoingVoters.isEmpty)
    #expect(after.joint == nil && after.departure == nil && after.leader == nil)
    let founding = before.datastore.map { _ in
      DatastoreFounding(index: after.lastIndex, voters: [NodeID(200)])
    }
    #expect(after.datastore == founding && after.eventFormat == before.eventFormat)
    #expect(after.endpointIndex == after.lastIndex)
    #expect(after.policy == before.policy && after.policyIndex == before.policyIndex)
    #expect(after.servingAPIServers.map(\.id) == [NodeID(200)])
    #expect(after.departed.starts(with: before.departed))
    let behind = after.departed.dropFirst(before.departed.count)
    #expect(behind.map(\.node) == before.nodes.filter(\.isActive).map(\.id))
    #expect(behind.allSatisfy { $0.how == .clusterSuperseded && $0.index == after.lastIndex })
    for member in before.nodes {
      #expect(after.activeNode(key: member.record.key) == nil)
      #expect(after.departed(key: member.record.key) != nil)
      #expect(after.node(named: member.name) == nil || member.name == "n200")
    }
    #expect(after.tokens.count == before.tokens.count)
    #expect(!after.tokens.contains { $0.state(at: after.lastTime) == .active })
    for (old, new) in zip(before.tokens, after.tokens)
    where old.state(at: after.lastTime) != .active {
      #expect(old == new, "a token that was not active is unchanged")
    }
    let recent = before.lastTime - .seconds(3600)
    for session in before.recentCommands.all.suffix(100) where session.time >= recent {
      let known = after.recentCommands[session.command]
      #expect(known?.first == session.first, "executed commands are remembered")
    }
    harness.elect(NodeID(200))
    harness.now = max(harness.now, harness.cluster.lastTime)
    try harness.invite(500)
    for member in before.nodes where member.record.key != key(200) {
      var record = member.record
      record.name = "back"
      let join = Command.join(Command.Join(node: record, secret: secret(500)))
      #expect(throws: Refusal.self) { try harness.submit(join) }
    }
  }

  @Test("The new cluster can reuse the names and addresses of the old one")
  func reusesNamesAndAddresses() throws {
    var harness = importing(try ClusterHarness.controlPlane(3))
    harness.elect(NodeID(200))
    for n in 1...3 {
      try harness.invite(300 + n)
      var again = record(n)
      again.id = NodeID(UInt64(300 + n))
      again.key = key(300 + n)
      try harness.submit(.join(Command.Join(node: again, secret: secret(300 + n))))
    }
    harness.applyRolePolicy()
    #expect(harness.roles() == ["n200 voter", "n1 voter", "n2 voter", "n3 standby"])
    try harness.submit(.leave(NodeID(200)))
    harness.applyRolePolicy()
    #expect(harness.cluster.voters == [301, 302, 303].map { NodeID($0) })
    var folded = Cluster()
    for event in harness.log { #expect(folded.evolve(event) == nil) }
    #expect(folded == harness.cluster)
  }

  @Test("An old token is refused as revoked")
  func secrets() throws {
    var harness = try ClusterHarness.controlPlane(1)
    try harness.invite(5)
    harness = importing(harness)
    harness.elect(NodeID(200))
    let refusal = #expect(throws: Refusal.self) {
      try harness.submit(.join(Command.Join(node: record(7), secret: secret(5))))
    }
    #expect(refusal?.code == "token-revoked")
  }

  @Test("An import ends a joint configuration and a departure")
  func endsChangesInProgress() throws {
    var harness = try ClusterHarness.controlPlane(4)
    try harness.submit(.leave(NodeID(2)))
    #expect(harness.cluster.joint != nil && harness.cluster.departure != nil)
    harness = importing(harness)
    #expect(harness.cluster.joint == nil && harness.cluster.departure == nil)
    harness.elect(NodeID(200))
    harness.applyRolePolicy()
    #expect(harness.roles() == ["n200 voter"])
  }

  @Test("An import that does not match the log is reported and changes nothing")
  func contradictions() throws {
    var harness = try ClusterHarness.controlPlane(3)
    try harness.join(4, .worker)
    try harness.submit(.leave(NodeID(4)))
    try harness.submit(.removeNode(.init(target: "n4", force: false)))
    let good = imported(harness.cluster)
    func wrong(_ change: (inout ClusterImported) -> Void) -> ClusterImported {
      var copy = good
      change(&copy)
      return copy
    }
    let events = [
      wrong { $0.source = ClusterID(8) }, wrong { $0.cluster = harness.cluster.id },
      wrong { $0.sourceIndex -= 1 }, wrong { $0.sourceIndex += 1 },
      wrong { $0.first = record(9, .worker) }, wrong { $0.first.id = NodeID(2) },
      wrong { $0.first.id = NodeID(4) }, wrong { $0.first.key = key(2) },
      wrong { $0.first.key = key(4) },
    ]
    for event in events {
      var cluster = harness.cluster
      let problem = cluster.evolve(
        RecordedEvent(
          index: cluster.lastIndex + 1, term: cluster.term + 1,
          envelope: Envelope(
            time: harness.now, command: CommandID(high: 0, low: 1), fingerprint: 0, actor: "a",
            event: .clusterImported(event))))
      #expect(problem != nil && cluster == harness.cluster, "\(event)")
    }
    var nothing = Cluster()
    #expect(
      nothing.evolve(
        RecordedEvent(
          index: 1, term: 1,
          envelope: Envelope(
            time: harness.now, command: CommandID(high: 0, low: 1), fingerprint: 0, actor: "a",
            event: .clusterImported(good)))) != nil)
  }
}
