import Membership
import Projections
import Replication
import Testing

@testable import Simulator

@Suite("A handover on slow disks") struct SlowHandoverTests {
  private func world(servers: Int, hasObjects: Bool) throws -> World {
    var options = WorldOptions(seed: 1)
    options.hasObjects = hasObjects
    options.stragglerRate = 0
    let world = World(options)
    world.heal()
    let token = world.drawToken(uses: 0)
    world.ask(.issueToken(token))
    try #require(world.settle(within: 30 * second))
    for _ in 1..<servers {
      world.ask(.join(.init(node: world.drawRecord(.controlPlane), secret: token.secrets[0].hash)))
    }
    world.run(for: 10 * second)
    try #require(world.settle(within: 30 * second) && world.truth.voters.count == 3)
    return world
  }

  @Test("A leader's vote goes to the standby of the preview, even if another one answers first")
  func standby() throws {
    let world = try world(servers: 5, hasObjects: false)
    let leader = try #require(world.leader)
    var preview = WhatIfSimulation(world.truth, leader.running?.replica.observation)
    preview.setMaintenance(of: try #require(world.truth.node(leader.id)), on: true)
    let borrower = try #require(preview.cluster.node(leader.id)?.voteLentTo)
    world.node(borrower)?.lastingSyncTime = 400 * millisecond
    world.ask(.enterMaintenance(.init(target: leader.id.description, duration: nil)))
    world.run(for: 10 * second)
    #expect(world.truth.node(leader.id)?.voteLentTo == borrower)
    #expect(world.violation == nil)
  }

  @Test("The datastore hands over at its first attempt, with syncs of 5 s")
  func datastore() throws {
    let world = try world(servers: 3, hasObjects: true)
    let phase = try #require(LastingFaultPhase(in: world))
    phase.objects.keptEntries = 200
    phase.beginWriting()
    for node in world.nodes { node.lastingSyncTime = 5 * second }
    world.run(for: 30 * second)
    func datastore(_ node: SimulatedNode) -> DatastoreReplica? {
      phase.objects.nodes[node.index].replica
    }
    let leader = try #require(world.nodes.first { datastore($0)?.isLeader == true })
    let next = try #require(world.nodes.first { $0 !== leader })
    phase.objects.input(.preferLeader(next.id.rawValue), to: leader.index)
    #expect(world.run(for: 30 * second) { _ in datastore(next)?.isLeader == true })
    #expect(world.violation == nil)
  }
}
