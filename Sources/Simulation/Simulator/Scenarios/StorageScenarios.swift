// Scenarios 45 to 62: snapshots and storage. The agent does not trim its log, so only bare cores
// send snapshots. EventLogTests cover what needs a real disk.

import Raft

enum StorageScenarios {
  private static let three = Configuration(voters: [1, 2, 3])
  private static let four = Configuration(voters: [1, 2, 3, 4])

  /// Creates three cores and trims entries that the third one has not received.
  private static func behind(_ cores: CoreCluster, change: [ConfigurationChange.Step] = []) throws {
    try cores.form([1, 2, 3], electing: 1)
    cores.cut = [3]
    try cores.replicate(1, "0", "1", "2")
    if !change.isEmpty { try cores.change(1, change) }
    try cores.advance(1)
    cores.disk(1).trim(to: cores[1].appliedIndex)
    try cores.expect(cores[1].firstIndex > 2, "1 has trimmed its log")
  }

  static let all: [Scenario] = [
    .withCores(
      "45-old-snapshot",
      "A snapshot below the commit index arrives, then one within the log. The state must not go "
        + "back, and the entries after the snapshot must stay."
    ) { cores in
      try cores.add(1, three, log: [1, 1, 1, 2, 2], commit: 4)
      try cores.settle()
      cores.disk(1).trim(to: 3)
      for index in 1...4 as ClosedRange<Index> {
        let old = Snapshot(index: index, term: index < 4 ? 1 : 2, configuration: four)
        try cores.settle(after: .init(from: 2, to: 1, term: 2, .snapshot(old)))
        try cores.expect(cores[1].appliedIndex == 4, "the state is as of 4")
        try cores.expect(
          cores.terms(1) == [2, 2] && cores[1].configuration == three,
          "log and voters are unchanged")
      }
      try cores.add(3, three, log: [1, 1, 1, 2, 2], commit: 2)
      let inside = Snapshot(index: 4, term: 2, configuration: three)
      try cores.settle(after: .init(from: 2, to: 3, term: 2, .snapshot(inside)))
      try cores.expect(cores.terms(3) == [1, 1, 1, 2, 2], "entries after the snapshot stay")
      try cores.expect(cores[3].commitIndex == 4, "entries up to the snapshot are committed")
    },
    .withCores(
      "46-configuration-of-a-snapshot",
      "A node that missed a change of voters receives a snapshot. It must use the snapshot's "
        + "voters, also after a restart, and ignore older changes in its log."
    ) { cores in
      try behind(cores, change: [.addVoter(4)])
      cores.cut = []
      try cores.advance(1)
      for id in cores[1].progress.filter({ $0.state == .snapshot }).map(\.id) {
        try cores.step(1, .snapshotReported(id, failed: false))
      }
      try cores.advance(2)
      try cores.expect(
        cores.sent.contains { $0.kind == .snapshot && $0.to == 3 }, "3 was sent a snapshot")
      try cores.expect(cores[3].configuration == four, "3 has four voters")
      try cores.restart(3)
      try cores.expect(cores[3].configuration == four, "3 has four voters after a restart")
    },
    .withCores(
      "47-snapshot-while-applying",
      "A snapshot arrives while the host still applies older entries. These must have no effect: "
        + "neither the state nor the voters may go back."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.busy = [3]
      try cores.change(1, [.addLearner(9)])
      try cores.advance(1)
      let commit = cores[3].commitIndex
      try cores.expect(cores[3].appliedIndex < commit, "3 has not applied \(commit)")
      let snapshot = Snapshot(index: 9, term: 1, configuration: four)
      cores.stalled = [3]
      try cores.inject(.init(from: 1, to: 3, term: 1, .snapshot(snapshot)))
      try cores.collectEffects(3, ignoringSnapshot: true)
      cores.busy = []
      try cores.apply(3)
      try cores.expect(cores[3].configuration == four, "the voters are the snapshot's")
      cores.stalled = []
      try cores.work(3)
      try cores.expect(cores[3].appliedIndex == 9, "the state is the snapshot's")
      try cores.step(3, .applied(commit))
      try cores.expect(cores[3].appliedIndex == 9, "the state does not go back")
    },
    .withCores(
      "48-log-trimmed-to-its-tip",
      "The leader has trimmed its whole log, and a follower has nothing. The follower must receive "
        + "a snapshot at once instead of endless probes."
    ) { cores in
      try behind(cores)
      try cores.expect(cores[1].firstIndex == cores[1].lastIndex + 1, "the whole log is trimmed")
      cores.cut = []
      try cores.advance(2)
      try cores.step(1, .snapshotReported(3, failed: false))
      try cores.propose(1, "more")
      try cores.advance(2)
      try cores.expect(cores[3].commitIndex == cores[1].lastIndex, "3 has everything")
    },
    .withCores(
      "49-older-snapshot-will-do",
      "A follower accepts an older snapshot than the one in flight to it. If the leader's log "
        + "reaches back that far, this must count as progress."
    ) { cores in
      try behind(cores)
      let base = cores[1].firstIndex - 1
      try cores.replicate(1, "more")
      cores.holds = { $0.kind == .snapshot }
      cores.cut = []
      try cores.advance(2)
      let pending = cores[1].progress(of: 3)?.pendingSnapshot ?? 0
      try cores.expect(pending > base, "a snapshot at \(pending) is in flight")
      cores.dropInFlight()
      let old = Snapshot(index: base, term: 1, configuration: three)
      try cores.settle(after: .init(from: 1, to: 3, term: 1, .snapshot(old)))
      try cores.expect(cores[1].progress(of: 3)?.state == .replicate, "1 replicates to 3 again")
      try cores.expect(cores[3].lastIndex == cores[1].lastIndex, "3 has all entries")
    },
    .withCores(
      "50-snapshot-ack-lost",
      "A follower receives a snapshot, but its acknowledgement is lost. Once the host reports the "
        + "snapshot as sent, the next heartbeats must resume replication."
    ) { cores in
      try behind(cores)
      cores.cut = []
      cores.loses = { $0.from == 3 && $0.acknowledged > 0 }
      try cores.advance(2)
      try cores.expect(cores[3].commitIndex > 1, "3 has the snapshot")
      try cores.expect(cores[1].progress(of: 3)?.state == .snapshot, "1 does not know it")
      cores.loses = { _ in false }
      try cores.step(1, .snapshotReported(3, failed: false))
      try cores.advance(2)
      try cores.replicate(1, "more")
      try cores.expect(cores[3].lastIndex == cores[1].lastIndex, "3 has all entries")
    },
    .withCores(
      "51-start-behind-a-snapshot",
      "A node with a trimmed log restarts, and so does one whose log ends before its commit index. "
        + "The first must keep its tail; the second must halt instead of leaving a gap."
    ) { cores in
      try behind(cores)
      try cores.replicate(1, "tail")
      let before = cores.terms(1)
      try cores.restart(1)
      try cores.expect(cores.terms(1) == before && before.count == 1, "the tail is there")
      cores.crash(2)
      cores.disk(2).change { $0.entries.removeLast(2) }
      cores.mayHalt = [2]
      try cores.start(2)
      try cores.expect(cores[2].halted != nil, "2 stops: \(cores[2].halted ?? "")")
      try cores.campaign(2)
      try cores.advance(30)
      try cores.expect(cores.leaders.allSatisfy { $0 != 2 }, "2 never leads")
    },
    .withCores(
      "52-one-transaction",
      "A snapshot, entries, term and vote arrive together. They must form one append job, so that "
        + "a crash before it is written leaves the old state complete."
    ) { cores in
      try cores.add(3, three, log: [1], commit: 1)
      try cores.settle()
      let before = cores.disk(3).now
      cores.stalled = [3]
      let snapshot = Snapshot(index: 5, term: 2, configuration: four)
      try cores.inject(.init(from: 1, to: 3, term: 3, .snapshot(snapshot)))
      let append = Message.Append(
        previousIndex: 5, previousTerm: 2, commit: 5, entries: [Entry(index: 6, term: 3)])
      try cores.inject(.init(from: 1, to: 3, term: 3, .append(append)))
      try cores.collectEffects(3)
      let job = cores.jobs(3).first
      try cores.expect(
        job?.snapshot == snapshot && job?.hardState?.term == 3 && job?.hardState?.commit == 5
          && job?.entries.count == 1 && cores.jobs(3).count == 1, "it is one job")
      cores.crash(3)
      try cores.expect(cores.disk(3).now == before, "nothing of the job is on the disk")
      try cores.start(3)
      try cores.expect(cores[3].term == 1 && cores[3].commitIndex == 1, "3 has its old state")
    },
    .withCores(
      "53-word-before-sync",
      "Two of three nodes lose power before entries are synced. They must not have acknowledged "
        + "them, so that nothing committed is lost."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.stalled = [2, 3]
      let index = try cores.replicate(1, "x")
      try cores.expect(cores[2].lastIndex == index, "2 and 3 have it in memory")
      try cores.expect(cores[1].commitIndex < index, "the entry is not committed")
      for id in [2, 3] as [PeerID] { cores.crash(id) }
      cores.stalled = []
      for id in [2, 3] as [PeerID] { try cores.start(id) }
      try cores.expect(cores[2].lastIndex < index, "2 has lost the entry")
      try cores.advance(3)
      try cores.expect(cores[1].commitIndex == index, "the entry is committed in the end")
    },
    .withCores(
      "54-alone-and-not-yet-durable",
      "The only voter takes a proposal while its disk is slow. The entry must not be committed "
        + "before it is durable there."
    ) { cores in
      try cores.form([1], electing: 1)
      cores.stalled = [1]
      let index = try cores.propose(1, "x")
      try cores.advance(3)
      try cores.expect(cores[1].commitIndex < index, "the entry is not committed")
      try cores.expect(!cores.applied(1).contains { $0.index == index }, "the entry is not applied")
      cores.stalled = []
      try cores.settle()
      try cores.expect(
        cores.applied(1).last?.index == index, "the entry is applied once it is durable")
    },
    .withCores(
      "55-failed-sync",
      "A sync fails and the process ends. No acknowledgement may have relied on the lost data, and "
        + "the restarted node must receive it again."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.stalled = [2]
      for text in ["a", "b"] { try cores.replicate(1, text) }
      let words = cores.sent.count { $0.from == 2 && $0.acknowledged > 1 }
      try cores.expect(
        cores.jobs(2).count > 1 && words == 0, "2 acknowledged nothing in several jobs")
      try cores.restart(2)
      try cores.expect(cores[2].lastIndex == 1, "2 has lost the entries")
      cores.stalled = []
      try cores.advance(3)
      try cores.expect(cores.disk(2).lastIndex == cores[1].lastIndex, "2 has all entries again")
    },
    .withCores(
      "56-commit-index-not-synced",
      "All nodes lose power after entries and votes are synced, but before the commit index is. "
        + "They restart with a lower one, and must commit the same entries again."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      try cores.replicate(1, "x")
      for id in three.voters {
        cores.crash(id)
        cores.disk(id).change {
          $0.hardState.commit = 1
          $0.applied = 1
        }
        try cores.start(id)
      }
      try cores.expect(cores[1].commitIndex == 1, "1 has a lower commit index")
      try cores.advance(60)
      let leader = cores.leaders.first ?? 0
      try cores.expect(
        leader > 0 && cores[leader].commitIndex == 3, "entries up to 3 are committed")
      try cores.expect(cores[leader].term(at: 2) == 1, "entry 2 is the old one")
    },
    .withCores(
      "57-aba",
      "An entry is written, replaced, and written again. The late report of the first write must "
        + "not make the last one count as durable."
    ) { cores in
      try cores.add(1, three)
      cores.stalled = [1]
      for (term, entryTerm, leader) in [(1, 1, 2), (2, 2, 3), (3, 1, 2)] as [(Term, Term, PeerID)] {
        let append = Message.Append(
          previousIndex: 0, previousTerm: 0, commit: 0,
          entries: [Entry(index: 1, term: entryTerm)])
        try cores.inject(.init(from: leader, to: 1, term: term, .append(append)))
        try cores.collectEffects(1)
      }
      for _ in 0..<2 {
        try cores.write(1)
        try cores.expect(
          cores[1].firstUnsyncedIndex == 1, "the last write of entry 1 is not durable")
      }
      try cores.write(1)
      try cores.expect(cores[1].firstUnsyncedIndex == 2, "entry 1 is durable with the third write")
    },
    .withCores(
      "58-completions-out-of-order",
      "Two writes are reported in the wrong order. The late report of the earlier one must not "
        + "lower the durable index."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.stalled = [1]
      for text in ["a", "b"] {
        try cores.propose(1, text)
        try cores.collectEffects(1)
      }
      let acks = cores.jobs(1).map(\.ack)
      for _ in 0..<2 { try cores.write(1, acking: false) }
      for ack in acks.reversed() {
        try cores.step(1, .appended(ack))
        try cores.expect(cores[1].firstUnsyncedIndex == 4, "all entries are durable")
        try cores.expect(cores[1].progress(of: 1)?.match == 3, "all entries count")
      }
    },
    .withCores(
      "59-committed-not-durable-here",
      "The followers commit an entry before the leader's own disk has it. The leader must not "
        + "apply it yet, because a crash could still take it."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.stalled = [1]
      let index = try cores.replicate(1, "x")
      try cores.expect(cores[1].commitIndex == index, "the entry is committed")
      try cores.expect(cores[1].appliedIndex < index, "1 has not applied it")
      try cores.expect(cores[2].commitIndex == index, "2 knows of the commit")
      cores.stalled = []
      try cores.settle()
      try cores.expect(cores[1].appliedIndex == index, "1 applies it once it is durable")
    },
    .withCores(
      "60-corrupt-is-not-torn",
      "Committed entries are cut off as if they were a torn tail. The node must halt, and neither "
        + "vote nor lead."
    ) { cores in
      try cores.add(1, three, log: [1, 1, 1], commit: 3)
      cores.crash(1)
      cores.disk(1).change { $0.entries.removeLast(2) }
      cores.mayHalt = [1]
      try cores.start(1)
      try cores.expect(cores[1].halted != nil, "it stops: \(cores[1].halted ?? "")")
      let vote = Message.Vote(isPreVote: false, lastIndex: 1, lastTerm: 1)
      try cores.inject(.init(from: 2, to: 1, term: 2, .vote(vote)))
      try cores.holdElection(1)
      try cores.expect(cores.sent.isEmpty, "1 sends nothing")
    },
    .withCores(
      "61-disk-full-in-a-replacement",
      "The disk is full while new entries replace old ones. The log must have either all old "
        + "entries or all new ones."
    ) { cores in
      try cores.form(logs: [[1, 2, 2, 2], [1, 3], [1, 3]], commit: 1)
      cores.holds = { $0.to == 1 && $0.carriesAny { $0.term == 3 } }
      try cores.elect(2)
      cores.stalled = [1]
      try cores.deliver(.append, from: 2, to: 1)
      try cores.settle()
      try cores.expect(
        cores.jobs(1).contains { !$0.entries.isEmpty }, "1 has a job that replaces three entries")
      cores.holds = { _ in false }
      try cores.restart(1)
      try cores.expect(cores.terms(1) == [1, 2, 2, 2], "the old entries are complete")
      cores.stalled = []
      try cores.advance(3)
      try cores.expect(cores.terms(1) == [1, 3, 4], "the new entries have replaced them")
    },
    .withCores(
      "62-truncate-and-apply",
      "One append replaces entries and commits them. The host must apply the new ones, and once "
        + "committed they must not be replaced."
    ) { cores in
      try cores.add(1, three, log: [1, 2, 2], commit: 1)
      let new = [2, 3].map { Entry(index: $0, term: 3, payload: [7]) }
      let append = Message.Append(previousIndex: 1, previousTerm: 1, commit: 3, entries: new)
      try cores.settle(after: .init(from: 2, to: 1, term: 3, .append(append)))
      try cores.expect(cores.applied(1).suffix(2) == new[...], "the new entries were applied")
      cores.mayHalt = [1]
      let late = Message.Append(
        previousIndex: 3, previousTerm: 3, commit: 3, entries: [Entry(index: 4, term: 4)])
      try cores.inject(.init(from: 3, to: 1, term: 4, .append(late)))
      let conflicting = Message.Append(
        previousIndex: 1, previousTerm: 1, commit: 3, entries: [Entry(index: 2, term: 4)])
      try cores.inject(.init(from: 3, to: 1, term: 4, .append(conflicting)))
      try cores.expect(cores[1].term(at: 2) == 3, "committed entries are not replaced")
    },
  ]
}
