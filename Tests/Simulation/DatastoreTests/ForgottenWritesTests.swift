import Datastore
import Raft
import Replication
import Testing

@testable import Simulator

/// Nodes whose files are an old copy, or whose objects differ from those of the others.
@Suite struct ForgottenWritesTests {
  private static let seeds: ClosedRange<UInt64> = 1...10

  /// Returns a world without faults whose nodes have an object, and their places, the leader first.
  private func world(
    _ seed: UInt64, voters: [PeerID] = [1, 2, 3], learners: [PeerID] = []
  ) throws -> (DatastoreWorld, [Int]) {
    let world = DatastoreWorld(seed: seed)
    world.faultsGoOn = false
    world.writeFixedKey(0)
    let roles = DatastoreRoles(index: 5, voters: voters, learners: learners)
    world.assign(roles)
    let places = 0..<voters.count + learners.count
    try #require(
      world.run(for: 20 * second) {
        places.allSatisfy { world.nodes[$0].replica?.follows(roles) == true }
      })
    for place in places { try write(world, place) }
    for place in places { world.flush(place) }
    _ = world.run(for: 2 * second)
    let leader = try #require(world.nodes.firstIndex { $0.replica?.isLeader == true })
    return (world, [leader] + places.filter { $0 != leader })
  }

  private func answers(_ world: DatastoreWorld, _ place: Int) -> Bool {
    var isAnswered = false
    world.requestUntilAnswered(place) { isAnswered = true }
    return world.run(for: 20 * second) { isAnswered }
  }

  private func write(_ world: DatastoreWorld, _ place: Int, times: Int = 1) throws {
    for _ in 0..<times { try #require(answers(world, place), "\(world.violation ?? world.states)") }
  }

  private func restore(_ world: DatastoreWorld, _ place: Int, to copy: DatastoreWorld.FileCopy) {
    world.crash(place)
    world.restoreFiles(place, to: copy)
    _ = world.run(for: 3 * second)
    world.startIfDown(place)
  }

  private func counts(_ world: DatastoreWorld, _ place: Int) -> Bool {
    world.run(for: 20 * second) { world.nodes[place].replica?.progress.condition == .fit }
  }

  @Test("A follower with an old copy catches up under the same leader", arguments: seeds)
  func follower(seed: UInt64) throws {
    let (world, places) = try world(seed)
    let copy = world.copyFiles(places[1])
    try write(world, places[1], times: 5)
    restore(world, places[1], to: copy)
    try write(world, places[1])
    #expect(counts(world, places[1]))
    world.crash(places[0])
    try write(world, places[1])
  }

  @Test(
    "An old copy and a node that missed writes wait for the one that has them", arguments: seeds)
  func waits(seed: UInt64) throws {
    let (world, places) = try world(seed)
    let leader = places[0]
    let restored = places[1]
    let behind = places[2]
    let copy = world.copyFiles(restored)
    world.crash(behind)
    try write(world, leader, times: 5)
    restore(world, restored, to: copy)
    _ = world.run(for: second)
    world.crash(leader)
    // It remembers that it abstains.
    world.crash(restored)
    for place in [restored, behind] { world.startIfDown(place) }
    #expect(!answers(world, behind))
    world.startIfDown(leader)
    for place in places { try write(world, place) }
  }

  @Test("What a node acknowledged is remembered after all have lost power", arguments: seeds)
  func powerFailure(seed: UInt64) throws {
    let (world, places) = try world(seed)
    let copy = world.copyFiles(places[1])
    try write(world, places[1], times: 5)
    _ = world.run(for: 2 * second)
    world.flush(places[2])
    _ = world.run(for: second)
    for place in places { world.crash(place) }
    world.startIfDown(places[2])
    restore(world, places[1], to: copy)
    #expect(world.run(for: second) { world.nodes[places[1]].replica?.raft.abstains == true })
  }

  @Test("The only voter with an old copy fetches the writes from its standby", arguments: seeds)
  func onlyVoter(seed: UInt64) throws {
    let (world, _) = try world(seed, voters: [1], learners: [2])
    let copy = world.copyFiles(0)
    try write(world, 1, times: 5)
    restore(world, 0, to: copy)
    for place in [0, 1] { try write(world, place) }
  }

  @Test("Removing a dead node lets the others go on with an old copy among them", arguments: seeds)
  func deadNode(seed: UInt64) throws {
    let (world, places) = try world(seed)
    let copy = world.copyFiles(places[1])
    world.crash(places[2])
    try write(world, places[0], times: 5)
    restore(world, places[1], to: copy)
    #expect(!answers(world, places[0]))
    let ids = places.map { PeerID($0 + 1) }
    world.assign(DatastoreRoles(index: 6, voters: [ids[0]], learners: [ids[1]]))
    for place in places.prefix(2) { try write(world, place) }
  }

  @Test("A node with other objects is outvoted, whichever node it is", arguments: seeds, 0...1)
  func otherObjects(seed: UInt64, rank: Int) throws {
    let (world, places) = try world(seed)
    let odd = places[rank]
    // All start together, so the odd one may be the first to ask for votes.
    for place in places { world.crash(place) }
    world.alterObject(odd)
    try #require(world.nodes[odd].isOdd)
    for place in places { world.startIfDown(place) }
    #expect(world.run(for: 20 * second) { !world.nodes[odd].isOdd })
    for place in places { try write(world, place) }
  }

  @Test("Two nodes with different objects do nothing until the third decides", arguments: seeds)
  func undecided(seed: UInt64) throws {
    let (world, places) = try world(seed)
    for place in places { world.crash(place) }
    world.alterObject(0)
    for place in [0, 1] { world.startIfDown(place) }
    #expect(!answers(world, 1))
    #expect(world.nodes[1].replica?.differingPeers == [1] && world.nodes[0].isOdd)
    world.startIfDown(2)
    #expect(world.run(for: 20 * second) { !world.nodes[0].isOdd })
    try write(world, 0)
  }

  /// - Parameter rank: 0 if the node that misses the writes led before. Both histories then go on
  ///   in the same term.
  @Test(
    "A node that returns with a history which the others lack is outvoted", arguments: seeds,
    [0, 2])
  func twoHistories(seed: UInt64, rank: Int) throws {
    let (world, places) = try world(seed)
    let leader = places[2 - rank]
    let restored = places[1]
    let behind = places[rank]
    let copy = world.copyFiles(restored)
    let history = world.history
    world.crash(behind)
    try write(world, leader, times: 8)
    world.crash(leader)
    // No node that runs can know of these writes, so the others rightly go on without them.
    world.history = history
    world.nodes[leader].isOdd = true
    restore(world, restored, to: copy)
    world.startIfDown(behind)
    try write(world, behind, times: Int(seed * 2))
    world.startIfDown(leader)
    #expect(world.run(for: 20 * second) { !world.nodes[leader].isOdd })
    try write(world, leader)
  }
}
