import Datastore
import Raft
import Replication
import Testing

@testable import Simulator

/// Cases that random worlds rarely meet.
@Suite struct DatastoreScenarioTests {
  /// Returns a world without clients and faults that has a leader.
  private func quietWorld(_ seed: UInt64) -> DatastoreWorld {
    let world = DatastoreWorld(seed: seed)
    world.faultsGoOn = false
    #expect(world.run(for: 5 * second) { world.nodes.contains { $0.replica?.isLeader == true } })
    return world
  }

  private func answers(_ world: DatastoreWorld, _ place: Int) -> Bool {
    var isAnswered = false
    world.requestUntilAnswered(place) { isAnswered = true }
    return world.run(for: 5 * second) { isAnswered }
  }

  @Test("A session that an earlier start asked for may be opened late", arguments: 1...5)
  func lateSession(seed: UInt64) throws {
    let world = quietWorld(seed)
    let leader = try #require(world.nodes.firstIndex { $0.replica?.isLeader == true })
    for place in 0..<3 where place != leader {
      #expect(answers(world, place))
      var entry = ProtobufWriter()
      entry.addMessage(1) {
        $0.add(1, PeerID(place + 1))
        $0.add(2, 12345 as UInt64)
      }
      let request = Message.Body.propose([Entry(payload: entry.bytes)])
      let message = Message(from: PeerID(place + 1), to: PeerID(leader + 1), request)
      world.input(.message(message), to: leader)
      #expect(answers(world, place))
    }
    #expect(world.violation == nil)
  }

  @Test("The last voter restarts without the nodes that were removed", arguments: 1...5)
  func lastVoterRestarts(seed: UInt64) {
    let world = quietWorld(seed)
    world.assign(DatastoreRoles(index: 5, voters: [1], learners: []))
    #expect(world.run(for: 10 * second) { world.nodes.dropFirst().allSatisfy(\.isRemoved) })
    world.crash(0)
    world.startIfDown(0)
    #expect(answers(world, 0))
    #expect(world.violation == nil)
  }

  @Test("If the leader is lost, a lease still lasts its time, and then ends", arguments: 1...5)
  func leaseWithoutLeader(seed: UInt64) throws {
    let world = quietWorld(seed)
    let leader = try #require(world.nodes.firstIndex { $0.replica?.isLeader == true })
    var request = ProtobufWriter()
    request.add(1, 1 as UInt64)
    request.add(2, 7 as UInt64)
    let start = world.now
    var isGranted = false
    world.submit(.grantLease, request, to: (leader + 1) % 3) { _ in isGranted = true }
    #expect(world.run(for: 5 * second) { isGranted })
    world.crash(leader)
    let hasEnded = world.run(for: 10 * second) {
      world.nodes.allSatisfy { $0.replica?.store.leases.isEmpty ?? true }
    }
    #expect(hasEnded && world.now >= start + second)
  }

  @Test("A new lease may have the id of one that is about to end", arguments: 1...5)
  func leaseReplaced(seed: UInt64) throws {
    let world = quietWorld(seed)
    let leader = try #require(world.nodes.firstIndex { $0.replica?.isLeader == true })
    func submit(_ kind: RequestKind, _ isDone: @escaping () -> Void = {}) {
      var request = ProtobufWriter()
      if kind == .grantLease { request.add(1, 1 as UInt64) }
      request.add(kind == .grantLease ? 2 : 1, 7 as UInt64)
      world.submit(kind, request, to: leader) { _ in isDone() }
    }
    submit(.grantLease)
    _ = world.run(for: second - millisecond)
    // The next requests are in the log for a while before they take effect.
    for place in world.nodes.indices {
      world.links[leader][place].lastArrival = world.now + 600 * millisecond
    }
    submit(.revokeLease)
    var isGranted = false
    submit(.grantLease) { isGranted = true }
    #expect(world.run(for: 5 * second) { isGranted })
    _ = world.run(for: 500 * millisecond)
    #expect(world.nodes[leader].replica?.store.leases[7] != nil)
  }
}
