import Basics
import Raft
import Replication
import Testing

@testable import Simulator

@Suite struct PausedMemberTests {
  @Test("A burst of answers to old heartbeats causes one probe, and a later answer another")
  func burst() throws {
    let world = DatastoreWorld(seed: 1)
    var leader: DatastoreReplica?
    try #require(
      world.run(for: 10_000 * millisecond) {
        leader = world.nodes.compactMap(\.replica).first(where: \.isLeader)
        return leader != nil
      })
    var replica = try #require(leader)
    // The leader is new, so it probes.
    let member = try #require(replica.raft.progress.first { $0.state == .probe }).id
    let answer = Message(
      from: member, to: replica.raft.id, term: replica.raft.term, .heartbeatResponse(.init()))
    func probes(at time: UInt64) -> Int {
      _ = replica.takeEffects()
      for _ in 0..<1000 { replica.step(.message(answer), at: Instant(nanoseconds: time)) }
      return replica.takeEffects().messages.count {
        if case .append = $0.body { $0.to == member } else { false }
      }
    }
    #expect(probes(at: world.now) == 1)
    #expect(probes(at: world.now + 100 * millisecond) == 1)
  }
}
