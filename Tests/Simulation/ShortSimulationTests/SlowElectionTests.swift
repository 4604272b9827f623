import Membership
import Testing

@testable import Simulator

@Suite("An election on slow disks") struct SlowElectionTests {
  @Test(
    "It ends after the loss of the leader, or the restart of a single server",
    arguments: [1, 3, 5], [700, 1200, 5000] as [UInt64])
  func ends(size: Int, syncMilliseconds: UInt64) throws {
    let world = World(WorldOptions(seed: syncMilliseconds))
    let token = world.drawToken(uses: 0)
    for command in [.issueToken(token), .changePolicy(PolicyChanged(voters: 5))] as [Command] {
      world.ask(command)
    }
    try #require(world.settle(within: 30 * second))
    for _ in 1..<size {
      world.ask(.join(.init(node: world.drawRecord(.controlPlane), secret: token.secrets[0].hash)))
    }
    try #require(world.settle(within: 30 * second) && world.truth.voters.count == size)
    let sync = syncMilliseconds * millisecond
    for node in world.nodes { node.lastingSyncTime = sync }
    let leader = try #require(world.leader)
    let term = world.truth.term
    world.kill(leader)
    if size == 1 { world.restart(leader) }
    // A vote takes three syncs, and a split election has to be repeated.
    #expect(world.run(for: 5 * second + 25 * sync) { $0.truth.term > term })
    #expect(world.violation == nil)
  }
}
