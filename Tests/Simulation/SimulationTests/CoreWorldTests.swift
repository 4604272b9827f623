import Testing

@testable import Raft

@Suite struct CoreWorldTests {
  struct Case: Sendable, CustomTestStringConvertible {
    var testDescription: String
    /// The first and the last seed of the search.
    var from = 1
    var seeds: Int
    /// Texts of which one must be in the description of the failure.
    var words: [String]
    var faultInjection: CoreWorld.CoreFaultInjection
    /// The harmless part of the bug, which makes failures more likely.
    var clean = CoreWorld.CoreFaultInjection()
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
      testDescription: "a stale snapshot at exactly the commit index is taken", from: 176,
      seeds: 400,
      words: ["disks have it", "nothing"],
      faultInjection: .init(
        after: { message, machine in
          guard case .snapshot(let snapshot) = message.body, message.term == machine.term,
            snapshot.index == machine.commitIndex, !machine.log.awaitsSnapshot
          else { return }
          machine.log.reset(to: snapshot)
        })),
    Case(
      testDescription: "a follower commits beyond what the append verified", seeds: 2_000,
      words: ["applies another entry", "disks have it", "halts", "without"],
      faultInjection: .init(
        before: forgetful,
        after: { message, machine in
          guard case .append(let append) = message.body, message.term == machine.term,
            machine.role == .follower,
            machine.log.matches(append.previousIndex, append.previousTerm)
          else { return }
          _ = machine.log.commit(to: min(append.commit, machine.lastIndex))
        }), clean: .init(before: forgetful)),
    Case(
      testDescription: "low-term pre-votes are dropped silently", seeds: 400, words: ["is served"],
      faultInjection: .init(
        before: { message, machine in
          if case .vote(let vote) = message.body, vote.isPreVote, message.term < machine.term {
            return nil
          }
          return message
        })),
  ]

  @Test("Bare cores keep the invariants, with snapshots", arguments: 1...100)
  func clean(seed: UInt64) {
    let world = CoreWorld(seed: seed)
    #expect(world.run(actions: 6_000) == nil)
    #expect(world.history.count > 3)
  }

  @Test("A bug in a bare core is found, and nothing without it", arguments: cases)
  func found(_ planted: Case) {
    let search = SeedSearch(from: planted.from, to: planted.seeds)
    for seed in search.seeds {
      guard
        let broken = CoreWorld(seed: seed, faultInjection: planted.faultInjection).run(
          actions: 6_000)
      else {
        continue
      }
      search.report(planted.testDescription, seed)
      #expect(planted.words.contains { broken.contains($0) }, "\(broken)")
      #expect(CoreWorld(seed: seed, faultInjection: planted.clean).run(actions: 6_000) == nil)
      return
    }
    Issue.record("not found in \(search.seeds.count) worlds")
  }
}
