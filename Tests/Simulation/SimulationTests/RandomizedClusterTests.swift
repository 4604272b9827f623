import Testing

@testable import Raft

@Suite struct RandomizedClusterTests {
  struct Case: Sendable, CustomTestStringConvertible {
    var testDescription: String
    /// The first and the last seed of the search.
    var from = 1
    var seeds: Int
    /// Texts of which one must be in the description of the failure.
    var words: [String]
    var bug: RandomizedCluster.PlantedBug
    /// The harmless part of the bug, which makes failures more likely.
    var clean = RandomizedCluster.PlantedBug()
  }

  /// A follower that hides part of its log, so that leaders find the last common entry further
  /// back.
  @Sendable private static func forgetful(_ message: Message, _: inout Machine) -> Message? {
    guard case .appendResponse(var response) = message.body, response.rejected else {
      return message
    }
    var message = message
    response.hint -= min(response.hint, 3)
    response.hintTerm = 0
    message.body = .appendResponse(response)
    return message
  }

  static let cases = [
    // Replicas send no snapshots, but the core supports them.
    Case(
      testDescription: "a stale snapshot at exactly the commit index is taken", from: 16,
      seeds: 400,
      words: ["disks have it", "nothing"],
      bug: .init(
        after: { message, machine in
          guard case .snapshot(let snapshot) = message.body, message.term == machine.term,
            snapshot.index == machine.commitIndex, !machine.log.awaitsSnapshot
          else { return }
          machine.log.reset(to: snapshot)
        })),
    Case(
      testDescription: "a follower commits beyond what the append verified", from: 5, seeds: 2_000,
      words: ["another entry", "disks have it", "halts", "without"],
      bug: .init(
        before: forgetful,
        after: { message, machine in
          guard case .append(let append) = message.body, message.term == machine.term,
            machine.role == .follower,
            machine.log.matches(append.previousIndex, append.previousTerm)
          else { return }
          _ = machine.log.commit(to: min(append.commit, machine.lastIndex))
        }), clean: .init(before: forgetful)),
    Case(
      testDescription: "low-term pre-votes are dropped silently", from: 92, seeds: 400,
      words: ["is served"],
      bug: .init(
        before: { message, machine in
          if case .vote(let vote) = message.body, vote.isPreVote, message.term < machine.term {
            return nil
          }
          return message
        })),
  ]

  private func run(_ seed: UInt64, with bug: RandomizedCluster.PlantedBug = .init())
    -> RandomizedCluster
  {
    let cluster = RandomizedCluster(.small, seed: seed, bug: bug)
    cluster.run(events: 6_000)
    cluster.recover()
    return cluster
  }

  @Test("Bare cores keep the invariants, with snapshots", arguments: 1...100)
  func clean(seed: UInt64) {
    let cluster = run(seed)
    #expect(cluster.violation == nil)
    #expect(cluster.committed.count > 3)
  }

  @Test("A bug in a bare core is found, and nothing without it", arguments: cases)
  func found(_ planted: Case) {
    let search = SeedSearch(from: planted.from, to: planted.seeds)
    for seed in search.seeds {
      guard let broken = run(seed, with: planted.bug).violation else { continue }
      search.report(planted.testDescription, seed)
      #expect(planted.words.contains { broken.contains($0) }, "\(broken)")
      #expect(run(seed, with: planted.clean).violation == nil)
      return
    }
    Issue.record("not found in \(search.seeds.count) worlds")
  }
}
