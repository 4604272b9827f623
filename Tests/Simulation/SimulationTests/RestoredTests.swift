import Membership
import Raft
import Testing

@testable import Simulator

@Suite("Disks restored from older snapshots")
struct RestoredTests {
  /// Takes snapshots at random moments, and restores one node after the other, until only one still
  /// has everything.
  @Test("All nodes recover while one of them still has everything", arguments: 1...60)
  func restored(seed: UInt64) throws {
    var dice = SplitMix64(seed: seed, stream: 20)
    let script = try ScriptedWorld(seed: seed, size: 2 + Int(seed % 4))
    let world = script.world
    var copies = world.nodes.map { world.copyDisk(of: $0) }
    var tokens: [TokenID] = []
    for _ in 0..<dice.between(1, 6) {
      let token = world.drawToken(uses: 1)
      try #require(script.isCommitted(.issueToken(token)))
      tokens.append(token.id)
      world.run(for: dice.spread(millisecond, 3 * second))
      for (place, node) in world.nodes.enumerated() where dice.chance(percent: 30) {
        copies[place] = world.copyDisk(of: node)
      }
    }
    try script.settle()
    world.run(for: 2 * second)
    var victims = Array(world.nodes.indices)
    victims.remove(at: dice.below(victims.count))
    while victims.count > 1, dice.chance(percent: 30) {
      victims.remove(at: dice.below(victims.count))
    }
    for place in victims {
      world.restoreDisk(of: world.nodes[place], to: copies[place])
      if dice.chance(percent: 50) { world.run(for: dice.spread(millisecond, 5 * second)) }
    }
    try script.settle()
    for node in world.nodes { #expect(tokens.allSatisfy { node.cluster.token($0) != nil }) }
    script.finish()
  }
}
