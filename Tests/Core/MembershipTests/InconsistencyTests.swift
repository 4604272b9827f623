import Basics
import Membership
import Testing

/// Applies an event and returns its contradiction to the state, if any. Then the state must be
/// unchanged.
func inconsistency(
  _ harness: ClusterHarness, _ event: Event, index: UInt64? = nil, term: UInt64? = nil,
  time: Timestamp? = nil, command: CommandID = CommandID(high: 0, low: 12345),
  fingerprint: UInt64 = 1
) -> String? {
  var cluster = harness.cluster
  let found = cluster.evolve(
    RecordedEvent(
      index: index ?? cluster.lastIndex + 1, term: term ?? cluster.term,
      envelope: Envelope(
        time: time ?? harness.now, command: command, fingerprint: fingerprint, actor: "a",
        event: event)))
  #expect(found == nil || cluster == harness.cluster)
  return found?.description
}

@Suite struct InconsistencyTests {
  @Test("An event with a wrong index, an earlier term or an earlier time is reported")
  func misplaced() throws {
    let harness = try ClusterHarness.controlPlane(3)
    let event = Event.leaderElected(LeaderElected(node: NodeID(2)))
    #expect(inconsistency(harness, event) == nil)
    #expect(inconsistency(harness, event, index: harness.cluster.lastIndex) != nil)
    #expect(inconsistency(harness, event, index: harness.cluster.lastIndex + 2) != nil)
    #expect(inconsistency(harness, event, term: 0) != nil)
    #expect(inconsistency(harness, event, time: harness.now - .seconds(1)) != nil)
  }

  @Test("An event that contradicts the state is reported and changes nothing")
  func contradictions() throws {
    var harness = try ClusterHarness.controlPlane(3)
    try harness.join(4, .worker)
    try harness.invite(9)
    let nobody = NodeID(99)
    let voter = RoleAssigned.Assignment(node: NodeID(1), role: .standby)
    let all = [1, 2, 3].map { RoleAssigned.Assignment(node: NodeID($0), role: .standby) }
    let events: [Event] = [
      .clusterFormed(ClusterFormed(cluster: ClusterID(8), first: record(8))),
      .leaderElected(LeaderElected(node: nobody)), .tokenRevoked(TokenRevoked(id: TokenID(77))),
      .tokenIssued(TokenIssued(id: TokenID(9), secrets: [], uses: 1, expires: nil)),
      .nodeJoined(NodeJoined(node: record(2), token: TokenID(9))),
      .nodeJoined(NodeJoined(node: record(8), token: TokenID(77))),
      .nodeJoined(NodeJoined(node: record(8), token: TokenID(4))),
      .nodeLeft(NodeLeft(node: nobody)), .nodeLeft(NodeLeft(node: NodeID(1))),
      .nodeRemoved(NodeRemoved(node: NodeID(1), forced: true)),
      .nodePromoted(NodePromoted(node: nobody, endpoints: endpoints(9))),
      .nodePromoted(NodePromoted(node: NodeID(1), endpoints: endpoints(1))),
      .nodePromoted(NodePromoted(node: NodeID(4), endpoints: endpoints(4, .worker))),
      .nodeDemoted(NodeDemoted(node: nobody, endpoints: endpoints(9, .worker))),
      .nodeDemoted(NodeDemoted(node: NodeID(1), endpoints: endpoints(1, .worker))),
      .nodeDemoted(NodeDemoted(node: NodeID(4), endpoints: endpoints(4, .worker))),
      .endpointRefreshed(
        EndpointRefreshed(
          node: nobody, endpoints: endpoints(9), apiserverReady: true, version: "")),
      .roleAssigned(RoleAssigned(assignments: [], cause: .spread, joint: false)),
      .roleAssigned(RoleAssigned(assignments: [voter], cause: .spread, joint: false)),
      .roleAssigned(RoleAssigned(assignments: all, cause: .spread, joint: true)),
      .roleAssigned(RoleAssigned(assignments: all.reversed(), cause: .spread, joint: true)),
      .roleAssigned(
        RoleAssigned(
          assignments: [.init(node: NodeID(4), role: .standby)], cause: .joined, joint: false)),
      .roleAssigned(
        RoleAssigned(
          assignments: [.init(node: NodeID(3), role: nil)], cause: .spread, joint: true)),
      .roleAssigned(
        RoleAssigned(
          assignments: [voter], cause: .departure,
          departing: .init(node: NodeID(3), kind: .leave, forced: false), joint: true)),
      .rolesSettled(RolesSettled()), .nodeRecovered(NodeRecovered(node: NodeID(1))),
      .nodeSuspected(NodeSuspected(node: nobody)),
      .replicaLost(ReplicaLost(node: nobody, acknowledged: 2, found: 1, boot: 1)),
      .replicaRefetched(ReplicaRefetched(node: NodeID(1), index: 2)),
      .maintenanceEntered(MaintenanceEntered(node: nobody, until: nil)),
      .maintenanceExited(MaintenanceExited(node: NodeID(1))),
      .policyChanged(PolicyChanged(voters: 4)),
      .datastoreFounded(DatastoreFounded(voters: [NodeID(1)])),
    ]
    for event in events { #expect(inconsistency(harness, event) != nil, "\(event)") }
    #expect(ClusterHarness().cluster.isFormed == false)
    #expect(inconsistency(ClusterHarness(), .rolesSettled(RolesSettled()), index: 1) != nil)
  }

  @Test("A reused command id with another body is reported")
  func reused() throws {
    var harness = try ClusterHarness.controlPlane(1)
    let id = harness.newCommandID()
    try harness.invite(5)
    try harness.submit(.revokeToken(TokenID(5)), id: id)
    let event = Event.nodeSuspected(NodeSuspected(node: NodeID(1)))
    #expect(inconsistency(harness, event, command: id, fingerprint: 2) != nil)
    #expect(inconsistency(harness, event, command: id, fingerprint: 1) == nil)
  }

  @Test("A departure is not recorded while the configuration has the node")
  func tooEarly() throws {
    var harness = try ClusterHarness.controlPlane(3)
    try harness.submit(.leave(NodeID(3)))
    #expect(inconsistency(harness, .nodeLeft(NodeLeft(node: NodeID(3)))) != nil)
    try harness.submit(.settle)
    #expect(
      inconsistency(harness, .nodeRemoved(NodeRemoved(node: NodeID(3), forced: false))) != nil)
    #expect(inconsistency(harness, .nodeLeft(NodeLeft(node: NodeID(3)))) == nil)
  }

  @Test("A node that flaps is always suspected, and needs longer to recover")
  func damped() throws {
    var harness = try ClusterHarness.controlPlane(3)
    let node = NodeID(2)
    var factors: [Int?] = []
    for _ in 0..<8 {
      try harness.submit(.suspect(node))
      factors.append(harness.cluster.node(node)?.recoveryFactor)
      try harness.submit(.recover(node))
      harness.now = harness.now + .seconds(60)
    }
    #expect(factors == [1, 1, 1, 2, 4, 8, 8, 8])
    harness.now = harness.now + .seconds(3600)
    try harness.submit(.suspect(node))
    #expect(harness.cluster.node(node)?.recoveryFactor == 1)
    #expect(
      try harness.submit(.suspect(node))
        == .already(
          PriorResult(
            first: harness.cluster.lastIndex, latest: harness.cluster.lastIndex, finished: true)))
  }
}
