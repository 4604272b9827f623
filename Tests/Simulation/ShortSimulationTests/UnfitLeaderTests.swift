import Membership
import Testing

@testable import Simulator

@Suite("A leader whose datastore stands still") struct UnfitLeaderTests {
  @Test("does not hold up a change of voters for ever")
  func duringChange() throws {
    var options = WorldOptions(seed: 1)
    options.controlPlane = 4
    options.workers = 0
    options.hasObjects = true
    options.requestInterval = 100 * millisecond
    options.duration = 3 * second
    let world = World(options, trace: nil)
    world.run(for: options.duration)
    world.heal()
    world.recover()
    for node in world.nodes { node.clock.offset = 0 }
    world.run(for: 10 * second)

    let voter = world.nodes.first { world.truth.voters.contains($0.id) && !$0.isLeader }
    world.trouble(try #require(world.leader), with: .pause, until: .max, isShared: false)
    _ = world.ask(.enterMaintenance(.init(target: try #require(voter).name, duration: nil)))
    try #require(world.run(for: 60 * second) { $0.truth.joint != nil })

    #expect(world.run(for: 60 * second) { $0.truth.joint == nil })
    #expect(world.violation == nil)
  }
}
