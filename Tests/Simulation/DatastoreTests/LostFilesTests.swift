import Datastore
import Raft
import Replication
import Testing

@testable import Simulator

/// Nodes that lose the files of their datastore.
@Suite struct LostFilesTests {
  /// Returns a world without faults, whose three nodes have an object.
  private func world(_ seed: UInt64) throws -> DatastoreWorld {
    let world = DatastoreWorld(seed: seed)
    world.faultsGoOn = false
    try #require(answers(world, 0))
    try assign(DatastoreRoles(index: 5, voters: [1, 2, 3], learners: []), world)
    return world
  }

  /// Assigns roles, and waits until all members know that they are in force.
  private func assign(_ roles: DatastoreRoles, _ world: DatastoreWorld) throws {
    world.assign(roles)
    let members = roles.voters.count + roles.learners.count
    try #require(
      world.run(for: 10 * second) {
        world.nodes.prefix(members).allSatisfy { $0.replica?.follows(roles) == true }
      })
  }

  private func answers(_ world: DatastoreWorld, _ place: Int) -> Bool {
    var isAnswered = false
    world.requestUntilAnswered(place) { isAnswered = true }
    return world.run(for: 20 * second) { isAnswered }
  }

  /// Ends a process, and removes its files.
  private func lose(_ place: Int, _ world: DatastoreWorld) {
    world.crash(place)
    world.nodes[place].log = SimulatedLog()
    world.nodes[place].records = SimulatedRecords(founders: world.roles[0])
    world.nodes[place].isDoubtful = true
    world.nodes[place].hasLostFiles = true
  }

  private func leads(_ world: DatastoreWorld) -> Bool {
    world.nodes.contains { $0.replica?.isLeader == true }
  }

  @Test("The voters elect a leader while one learner abstains and another is down")
  func abstainingLearner() throws {
    for seed in 1...150 as ClosedRange<UInt64> {
      let world = try world(seed)
      guard world.nodes.count >= 4 else { continue }
      try assign(DatastoreRoles(index: 7, voters: [1, 2], learners: [3, 4]), world)
      // Only the leader has the last entry, so that only it can win.
      let leader = try #require(world.nodes.firstIndex { $0.replica?.isLeader == true })
      for place in 0..<4 where place != leader { world.crash(place) }
      world.submit(.compact, ProtobufWriter(), to: leader) { _ in }
      _ = world.run(for: 100 * millisecond)
      world.crash(leader)
      lose(2, world)
      for place in 0..<3 { world.startIfDown(place) }
      #expect(world.run(for: 5 * second) { leads(world) }, "seed \(seed)")
    }
  }

  @Test("A node fetches everything again, however often it crashes, and then has a vote")
  func one() throws {
    for seed in 1...10 as ClosedRange<UInt64> {
      let world = try world(seed)
      lose(0, world)
      for _ in 0..<3 {
        world.startIfDown(0)
        _ = world.run(for: 300 * millisecond * seed)
        #expect(world.nodes[0].replica?.raft.abstains == world.nodes[0].isDoubtful)
        world.crash(0)
      }
      world.startIfDown(0)
      #expect(answers(world, 0))
      #expect(world.run(for: 10 * second) { !world.nodes[0].isDoubtful })
      world.crash(1)
      #expect(answers(world, 0))
      #expect(world.violation == nil)
    }
  }

  @Test("If two of three lost their files, nobody leads until the third is there")
  func two() throws {
    for seed in 1...10 as ClosedRange<UInt64> {
      let world = try world(seed)
      world.crash(2)
      for place in 0...1 { lose(place, world) }
      for place in 0...1 { world.startIfDown(place) }
      #expect(!world.run(for: 20 * second) { leads(world) })
      world.startIfDown(2)
      for place in 0...2 { #expect(answers(world, place)) }
      // The history of the world knows what was there.
      #expect(world.violation == nil)
    }
  }

  @Test("A member that lags behind the leader's trimmed log does not hold up the election")
  func trimmedLog() throws {
    let world = try world(1)
    world.crash(2)
    for _ in 0..<60 { try #require(answers(world, 0)) }
    world.flush(0)
    _ = world.run(for: second)
    try #require(world.nodes[0].log.firstIndex > world.nodes[2].log.lastIndex + 1)
    lose(1, world)
    world.crash(0)
    for place in 0...2 { world.startIfDown(place) }
    for place in 0...2 { #expect(answers(world, place)) }
  }

  @Test("If all lost their files, none begins without objects")
  func all() throws {
    for seed in 1...10 as ClosedRange<UInt64> {
      let world = try world(seed)
      for place in world.nodes.indices where !world.nodes[place].isRemoved { lose(place, world) }
      for place in world.nodes.indices { world.startIfDown(place) }
      #expect(!world.run(for: 30 * second) { leads(world) })
      #expect(world.violation == nil)
    }
  }

  @Test("If the only voter lost its files, a learner has the objects")
  func onlyVoter() throws {
    for seed in 1...10 as ClosedRange<UInt64> {
      let world = try world(seed)
      try assign(DatastoreRoles(index: 6, voters: [1], learners: [2]), world)
      lose(0, world)
      world.startIfDown(0)
      for place in 0...1 { #expect(answers(world, place)) }
      #expect(world.violation == nil)
    }
  }
}
