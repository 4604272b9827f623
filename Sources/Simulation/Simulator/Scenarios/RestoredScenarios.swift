// Scenarios with restored disks, whose nodes have forgotten promises.

import Membership
import Raft
import Replication

enum RestoredScenarios {
  static let all: [Scenario] = [
    .withCores(
      "20-ack-in-doubt",
      "A follower with amnesia stores entries. Its acknowledgements must not commit anything until "
        + "it has caught up."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.cut = [3]
      try cores.step(2, .abstain(true))
      try cores.advance(1)
      let index = try cores.propose(1, "x")
      try cores.advance(2)
      try cores.expect(cores.disk(2).lastIndex == index, "2 has the entry")
      try cores.expect(cores[1].commitIndex < index, "the entry is not committed")
      try cores.step(2, .abstain(false))
      try cores.advance(2)
      try cores.expect(cores[1].commitIndex == index, "the entry is committed after the amnesia")
    },
    .withCores(
      "57-replaced-in-one-term",
      "An entry of an earlier leader is being written when the leader of a new term replaces it. "
        + "The late report of that write must not count for the new entry."
    ) { cores in
      try cores.add(1, Configuration(voters: [1, 2, 3]))
      cores.stalled = [1]
      func hear(_ leader: PeerID, _ term: Term, _ body: Message.Body) throws {
        try cores.inject(.init(from: leader, to: 1, term: term, body))
        try cores.collectEffects(1)
      }
      func append(_ term: Term, commit: Index) -> Message.Body {
        let entries = [Entry(index: 1, term: term)]
        return .append(.init(previousIndex: 0, previousTerm: 0, commit: commit, entries: entries))
      }
      try hear(2, 1, append(1, commit: 0))
      try hear(3, 2, .heartbeat(.init(commit: 0)))
      try hear(3, 2, append(2, commit: 1))
      for _ in 0..<2 {
        try cores.write(1)
        try cores.expect(cores[1].firstUnsyncedIndex == 1, "entry 1 of term 2 is not durable")
      }
      try cores.write(1)
      try cores.expect(cores[1].firstUnsyncedIndex == 2, "entry 1 is durable with the third write")
    },
    .withReplicas(
      "53-two-of-three-put-back",
      "Two of three voters are restored from older snapshots. All nodes must elect the third one, "
        + "and no acknowledged event may be lost."
    ) { script, world in
      let restored = script.followers()
      let copies = restored.map { world.copyDisk(of: $0) }
      let token = try issueToken(script)
      for (node, copy) in zip(restored, copies) { world.restoreDisk(of: node, to: copy) }
      try script.settle()
      try script.expect(
        restored.allSatisfy { $0.cluster.token(token) != nil }, "both have the event again")
    },
    .withReplicas(
      "53-only-voter-put-back",
      "The only voter is restored from an older snapshot, while its standby has every event. The "
        + "voter must fetch them before it leads again.", size: 2
    ) { script, world in
      let voter = try script.leader()
      let copy = world.copyDisk(of: voter)
      let token = try issueToken(script)
      world.restoreDisk(of: voter, to: copy)
      try script.settle()
      try script.expect(voter.cluster.token(token) != nil, "the voter has the event again")
      try script.wait(until: "the voter leads, not its standby") { $0.leader === voter }
    },
    .withReplicas(
      "53-put-back-to-when-it-was-alone",
      "The only voter is restored from a snapshot that was taken before its standby joined. The "
        + "standby must tell it that it lacks events.", size: 1
    ) { script, world in
      let voter = try script.leader()
      let copy = world.copyDisk(of: voter)
      try script.addNode()
      let token = try issueToken(script)
      world.restoreDisk(of: voter, to: copy)
      try script.settle()
      try script.expect(voter.cluster.token(token) != nil, "the voter has the event again")
    },
    .withReplicas(
      "53-only-voter-lacks-nothing",
      "The only voter is restored from a snapshot that lacks nothing. It must lead again without "
        + "help.",
      size: 2
    ) { script, world in
      let voter = try script.leader()
      _ = try issueToken(script)
      world.restoreDisk(of: voter, to: world.copyDisk(of: voter))
      try script.wait(10 * second, until: "it leads") { $0.leader === voter }
      try script.settle()
    },
    .withReplicas(
      "53-who-remembers-is-gone",
      "One voter is restored and another is gone. The third may lack an event, so there must be no "
        + "leader until an operator accepts that loss."
    ) { script, world in
      let gone = try script.leader()
      let restored = script.followers()[0]
      let third = script.followers()[1]
      let copy = world.copyDisk(of: restored)
      _ = try issueToken(script)
      world.kill(gone)
      world.restoreDisk(of: restored, to: copy)
      world.run(for: 30 * second)
      try script.expect(world.leader == nil, "there is no leader")
      try script.expect(third.running?.replica.stalledElection != nil, "the third node reports why")
      world.acceptLoss(at: restored)
      try script.wait(until: "the third one leads") { $0.leader === third }
      try script.expectService("the third node carries out requests", at: third.id)
      world.restart(gone)
      try script.settle()
    },
  ]

  /// Issues an invitation and waits until every node has it, and the leader's report as well.
  private static func issueToken(_ script: ScriptedWorld) throws(Violation) -> TokenID {
    let token = script.world.drawToken(uses: 1)
    try script.expect(script.isCommitted(.issueToken(token)), "an invitation is acknowledged")
    try script.settle()
    // The leader sends its report once a second.
    script.world.run(for: 2 * second)
    return token.id
  }
}
