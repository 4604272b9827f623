// Bugs that only a certain sequence of faults reveals. A script provides the sequence, the seed
// everything else.

import Membership
import Raft
import Testing

@testable import Simulator

@Suite("Bugs that need a scripted sequence of faults")
struct ScriptedPlantedBugTests {
  struct ScriptedCase: Sendable, CustomTestStringConvertible {
    var testDescription: String
    var bug: FaultInjection
    var invariants: Set<Invariant>
    var script: @Sendable (ScriptedWorld) throws -> Void
  }

  static let cases = [
    ScriptedCase(
      testDescription: "a write counts for the entry that replaced its own",
      bug: CoreBugs.confusesAcks, invariants: [.appliedDurable], script: replaced),
    ScriptedCase(
      testDescription: "a node that abstains counts for a commit",
      bug: CoreBugs.countsAbstainers, invariants: [.abstainersExcluded], script: forgotten),
    ScriptedCase(
      testDescription: "the previous entry is not checked",
      bug: CoreBugs.ignoresPrevious, invariants: [.logMatching, .oneHistory], script: diverged),
  ]

  /// Crashes a leader before its last entries are on its disk, and restarts it. Only one follower
  /// has them, and its disk is slow.
  private static func leaveBehind(
    _ script: ScriptedWorld, then: (SimulatedNode) -> Void = { _ in }
  ) throws -> SimulatedNode {
    let world = script.world
    let old = try script.leader()
    let follower = script.followers()[0]
    let isolated = script.followers()[1]
    let last = follower.lastIndex + 5
    world.isolate(isolated)
    old.diskSlowUntil = .max
    follower.diskSlowUntil = .max
    for _ in 0..<5 { world.ask(.issueToken(world.drawToken(uses: 1)), at: old.id) }
    world.run(for: second) { _ in follower.lastIndex >= last }
    // A full disk makes sure that the crash loses the write in progress.
    old.diskFullUntil = .max
    world.kill(old)
    old.diskSlowUntil = 0
    old.diskFullUntil = 0
    world.restoreLinks()
    then(follower)
    world.restart(old)
    return follower
  }

  /// Another entry replaces it while the follower still writes the new term.
  @Sendable private static func replaced(_ script: ScriptedWorld) throws {
    let world = script.world
    let follower = try leaveBehind(script)
    let term = follower.running?.raft.term ?? 0
    world.run(for: 5 * second) { _ in (follower.running?.raft.term ?? 0) > term }
    world.isolate(follower)
    world.run(for: 5 * second) { _ in follower.disk.syncedLast == follower.lastIndex }
    world.restoreLinks()
    world.run(for: 10 * second)
  }

  /// The follower is cut off until two other leaders have followed.
  @Sendable private static func diverged(_ script: ScriptedWorld) throws {
    let world = script.world
    _ = try leaveBehind(script) { world.isolate($0) }
    try script.wait(until: "the others have a leader") { world in
      world.leader.map { $0.cluster.lastIndex == $0.lastIndex } ?? false
    }
    world.handOver(try script.leader())
    world.run(for: second)
    world.restoreLinks()
    world.run(for: 5 * second)
  }

  /// One of three nodes is gone and another one's disk is restored, so that nothing can be
  /// committed.
  @Sendable private static func forgotten(_ script: ScriptedWorld) throws {
    let world = script.world
    let leader = try script.leader()
    let restored = script.followers()[0]
    let gone = script.followers()[1]
    let copy = world.copyDisk(of: restored)
    try script.expect(script.isCommitted(.issueToken(world.drawToken(uses: 1))), "it is issued")
    try script.settle()
    world.kill(gone)
    world.restoreDisk(of: restored, to: copy)
    world.ask(.issueToken(world.drawToken(uses: 1)), at: leader.id)
    world.run(for: 5 * second)
  }

  @Test("The script reveals the bug, and breaks nothing without it", arguments: cases)
  func found(_ testCase: ScriptedCase) throws {
    for seed in UInt64(1)...20 {
      let clean = try ScriptedWorld(seed: seed, size: 3)
      try testCase.script(clean)
      try #require(clean.world.violation == nil)
      let planted = try ScriptedWorld(seed: seed, size: 3, faultInjection: testCase.bug)
      try testCase.script(planted)
      guard let violation = planted.world.violation else { continue }
      #expect(testCase.invariants.contains(violation.invariant), "\(violation)")
      return
    }
    Issue.record("not found in 20 worlds")
  }
}
