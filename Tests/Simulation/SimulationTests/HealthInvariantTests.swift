import Testing

@testable import Membership
@testable import Replication
@testable import Simulator

@Suite("The log records which nodes are in contact")
struct HealthInvariantTests {
  /// One of three nodes is down until it is suspected, restarts, and becomes leader. The third was
  /// down meanwhile, and is back.
  private func electSuspectedNode(seed: UInt64, _ tamper: FaultInjection? = nil) throws -> (
    ScriptedWorld, SimulatedNode
  ) {
    let script = try ScriptedWorld(seed: seed, size: 3, faultInjection: tamper)
    let world = script.world
    let old = try script.leader()
    let away = script.followers()[0]
    let third = script.followers()[1]
    world.kill(away)
    try script.wait(until: "it is suspected") { $0.truth.node(away.id)?.isSuspected == true }
    world.restart(away)
    try script.wait(until: "it has caught up") { away.cluster.lastIndex == $0.truth.lastIndex }
    world.kill(third)
    for _ in 0..<10 where !away.isLeader {
      if old.isLeader { world.handOver(old) }
      world.run(for: 100 * millisecond)
    }
    try script.expect(away.isLeader, "it leads")
    world.restart(third)
    return (script, away)
  }

  @Test("A suspected node that becomes leader recovers at once", arguments: 1...5)
  func leader(seed: UInt64) throws {
    let (script, leader) = try electSuspectedNode(seed: seed)
    try script.wait(second, until: "it is trusted") {
      $0.truth.node(leader.id)?.isSuspected == false
    }
    script.finish()
  }

  /// Leaders that never record the recovery of these nodes.
  private func suppressingRecovery(
    _ nodes: @escaping @Sendable (Replica) -> [NodeID]
  ) -> FaultInjection {
    var tamper = FaultInjection()
    // They decide on a state in which no node is suspected, so there is nothing to record.
    tamper.after = { _, replica in
      for node in nodes(replica) { replica.tail?.members.update(node) { $0.suspectedSince = nil } }
    }
    return tamper
  }

  @Test("A leader that does not record its own recovery breaks an invariant")
  func forgetsItself() throws {
    let (script, _) = try electSuspectedNode(seed: 1, suppressingRecovery { [$0.options.node] })
    script.world.run(for: 10 * second)
    #expect(script.world.violation?.invariant == .leaderRecovery)
  }

  @Test("A leader that does not record the recovery of others breaks an invariant")
  func forgetsOthers() throws {
    let others = suppressingRecovery { replica in
      replica.cluster.nodes.map(\.id).filter { $0 != replica.options.node }
    }
    let (script, _) = try electSuspectedNode(seed: 1, others)
    let world = script.world
    let follower = script.followers()[0]
    world.kill(follower)
    try script.wait(until: "it is suspected") { $0.truth.node(follower.id)?.isSuspected == true }
    #expect(throws: Violation.self) { try script.healAndSettle() }
    #expect(world.violation?.invariant == .contactRecovery)
  }

  @Test("A leader that reports wrong health breaks an invariant")
  func reportsWrongHealth() throws {
    let script = try ScriptedWorld(seed: 1, size: 3, faultInjection: wrongReports)
    #expect(throws: Violation.self) { try script.healAndSettle() }
    #expect(script.world.violation?.invariant == .healthAgreement)
  }

  /// Followers that take every other voter for unhealthy.
  private var wrongReports: FaultInjection {
    var tamper = FaultInjection()
    tamper.after = { _, replica in
      replica.lastLeaderReport = replica.lastLeaderReport.map { told in
        (
          told.observations.map { observed in
            var observed = observed
            observed.isHealthy = observed.node == replica.options.node
            return observed
          }, told.at, told.index
        )
      }
    }
    return tamper
  }
}
