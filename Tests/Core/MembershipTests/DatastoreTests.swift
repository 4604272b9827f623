import Membership
import Testing

@Suite struct DatastoreTests {
  @Test("The datastore begins once, with the cluster's voters")
  func once() throws {
    var harness = try ClusterHarness.controlPlane(4)
    let voters = harness.cluster.voters
    try harness.submit(.foundDatastore)
    let founding = DatastoreFounding(index: harness.cluster.lastIndex, voters: voters)
    #expect(harness.cluster.datastore == founding)
    #expect(inconsistency(harness, .datastoreFounded(DatastoreFounded(voters: voters))) != nil)
    // Later changes of voters do not change how it began.
    try harness.submit(.leave(NodeID(2)))
    harness.applyRolePolicy()
    #expect(harness.cluster.voters != voters && harness.cluster.datastore == founding)
    #expect(
      try harness.submit(.foundDatastore)
        == .already(
          PriorResult(first: founding.index, latest: founding.index, finished: true)))
  }

  @Test("The datastore does not begin while voters change or a control-plane node departs")
  func waits() throws {
    var harness = try ClusterHarness.controlPlane(4)
    try harness.submit(.leave(NodeID(2)))
    while harness.cluster.joint != nil || harness.cluster.departure != nil {
      let refusal = #expect(throws: Refusal.self) { try harness.submit(.foundDatastore) }
      #expect(refusal?.isTransient == true)
      let event = Event.datastoreFounded(DatastoreFounded(voters: harness.cluster.voters))
      #expect(inconsistency(harness, event) != nil)
      try harness.submit(.settle)
    }
    try harness.submit(.foundDatastore)
    #expect(harness.cluster.datastore?.voters == harness.cluster.voters)
  }

  @Test("The datastore begins only if every control-plane node can read the event")
  func versions() throws {
    var harness = try ClusterHarness.controlPlane(3)
    try harness.join(4, .worker)
    harness.outdated = [NodeID(3), NodeID(4)]
    #expect(throws: Refusal.versionTooOld(["n3"], format: 2)) {
      try harness.submit(.foundDatastore)
    }
    #expect(harness.cluster.eventFormat == EventType.formatVersion)
    harness.outdated = [NodeID(4)]
    try harness.submit(.foundDatastore)
    #expect(harness.cluster.eventFormat == 2)
  }

  @Test("The limit changes only within its bounds, and once every control-plane node knows it")
  func limit() throws {
    var harness = try ClusterHarness.controlPlane(3)
    try harness.submit(.foundDatastore)
    let raise = Command.changePolicy(PolicyChanged(datastoreLimit: 8192))
    harness.outdated = [NodeID(3)]
    let refusal = Refusal.versionTooOld(["n3"], format: 3)
    #expect(throws: refusal) { try harness.submit(raise) }
    #expect(refusal.message.contains("muster 0.3.0 or later, and n3 does not"))
    try harness.submit(.changePolicy(PolicyChanged(standbys: 1)))
    #expect(harness.cluster.policy.datastoreLimitBytes == 2 << 30)
    harness.outdated = []
    for wrong in [0, 15, 8193, .max] as [UInt32] {
      #expect(throws: Refusal.self) {
        try harness.submit(.changePolicy(PolicyChanged(datastoreLimit: wrong)))
      }
    }
    try harness.submit(raise)
    #expect(harness.cluster.policy.datastoreLimitBytes == 8 << 30)
    #expect(harness.cluster.eventFormat == 3)
  }
}
