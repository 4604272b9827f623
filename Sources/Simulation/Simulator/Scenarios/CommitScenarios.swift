// Scenarios 16 to 29: replication and commit.

import Membership
import Raft

enum CommitScenarios {
  private static let three = Configuration(voters: [1, 2, 3])

  static let all: [Scenario] = [
    .withCores(
      "16-late-append",
      "An append arrives again, long after longer ones were acknowledged. It must neither truncate "
        + "the log nor lower the match index."
    ) { cores in
      try cores.form([1, 2, 3, 4, 5], electing: 1)
      cores.cut = [3, 4, 5]
      cores.holds = { $0.to == 2 }
      try cores.propose(1, "a")
      try cores.work(1)
      let late = try cores.intercept(.append, from: 1, to: 2)
      cores.holds = { _ in false }
      try cores.inject(late)
      try cores.replicate(1, "b", "c")
      try cores.expect(cores.disk(2).lastIndex == 4, "2 has 4 entries")
      try cores.settle(after: late)
      try cores.expect(cores.disk(2).lastIndex == 4, "2 still has 4 entries")
      try cores.expect(cores[1].progress(of: 2)?.match == 4, "1 knows that 2 has 4 entries")
    },
    .withCores(
      "17-commit-of-what-was-verified",
      "A follower with entries of an old leader receives a commit index beyond what the append "
        + "verifies. It must not commit further than that."
    ) { cores in
      try cores.form(logs: [[1, 2, 2, 2], [1, 3, 3, 3], [1, 3, 3, 3]], commit: 1)
      cores.cut = [1]
      try cores.elect(2)
      try cores.expect(cores[2].commitIndex == 5, "2 commits entry 5")
      cores.cut = []
      cores.loses = { $0.to == 1 && $0.carriesAny { _ in true } }
      let empty = Message.Append(previousIndex: 1, previousTerm: 1, commit: 5)
      try cores.settle(after: .init(from: 2, to: 1, term: 4, .append(empty)))
      try cores.expect(cores[1].commitIndex == 1, "1 has verified entry 1 and no more")
      cores.loses = { _ in false }
      try cores.advance(3)
      try cores.expect(cores[1].commitIndex == 5, "1 commits all 5 entries in the end")
    },
    .withCores(
      "18-heartbeat-commit",
      "The leader sends heartbeats to a follower whose log conflicts. They must not carry a commit "
        + "index beyond what the follower has acknowledged."
    ) { cores in
      try cores.form(logs: [[1, 3, 3], [1, 3, 3], [1, 2, 2, 2]], commit: 1)
      cores.loses = { $0.to == 3 && $0.kind == .append }
      try cores.elect(1)
      try cores.advance(5)
      try cores.expect(cores[1].commitIndex == 4, "the leader has committed 4")
      let commits = cores.sent.compactMap { message -> Index? in
        guard message.to == 3, case .heartbeat(let heartbeat) = message.body else { return nil }
        return heartbeat.commit
      }
      try cores.expect(
        !commits.isEmpty && commits.allSatisfy { $0 == 0 }, "3 is told no commit index")
      try cores.expect(cores[3].commitIndex == 1, "3 commits nothing more")
      let forged = Message.Heartbeat(commit: 99)
      try cores.inject(.init(from: 1, to: 3, term: cores[1].term, .heartbeat(forged)))
      try cores.expect(cores[3].commitIndex == 1, "3 ignores even a forged commit index")
    },
    .withCores(
      "19-quorum-scan",
      "The commit index of a quorum is computed for all possible acknowledgements, in plain and in "
        + "joint configurations. It must match the naive definition."
    ) { cores in
      func naive(_ voters: [PeerID], _ acked: [Index]) -> Index {
        (0...3).last { index in voters.count { acked[Int($0)] >= index } * 2 > voters.count } ?? 0
      }
      for combination in 0..<1024 {
        let acked: [Index] = [0] + (0..<5).map { Index(combination >> (2 * $0) & 3) }
        for size in 1...5 as ClosedRange<PeerID> {
          let voters = Array(1...size)
          let outgoing = Array(size...5)
          let whole = Quorum.committed(voters) { acked[Int($0)] }
          let both = Quorum.committed(Configuration(voters: voters, outgoing: outgoing)) {
            acked[Int($0)]
          }
          guard whole == naive(voters, acked),
            both == min(naive(voters, acked), naive(outgoing, acked))
          else {
            throw Violation(.expectation, "\(voters) and \(outgoing), \(acked): \(whole), \(both)")
          }
        }
      }
      try cores.expect(true, "all 1,024 times 5 results are equal")
    },
    .withCores(
      "20-ack-of-a-former-log",
      "Acknowledgements arrive late, after their entries were overwritten and their leader has "
        + "returned. Those of an earlier term must not count."
    ) { cores in
      try cores.form([1, 2, 3, 4, 5], electing: 1)
      cores.cut = [3, 4, 5]
      cores.holds = { $0.from == 2 }
      try cores.replicate(1, "a", "b", "c")
      var acks: [Message] = []
      for _ in 0..<3 { acks.append(try cores.intercept(.appendResponse, from: 2, to: 1)) }
      cores.holds = { _ in false }
      cores.cut = [1, 2]
      try cores.elect(3, after: 30)
      cores.cut = []
      try cores.advance(3)
      try cores.expect(cores.terms(2) == cores.terms(3), "2 has lost the three entries")
      try cores.step(3, .transferLeader(to: 1))
      try cores.settle()
      cores.stalled = [2]
      for _ in 0..<3 { try cores.propose(1, "d") }
      let match = cores[1].progress(of: 2)?.match
      for ack in acks { try cores.inject(ack) }
      try cores.expect(
        cores[1].progress(of: 2)?.match == match, "the match index of 2 is unchanged")
    },
    .withCores(
      "20-ack-of-a-former-disk",
      "A follower acknowledges an entry, then its disk is restored from before that, and it "
        + "abstains. The old acknowledgement must not count for a majority."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.cut = [3]
      cores.stalled = [1]
      let index = try cores.replicate(1, "x")
      try cores.expect(cores[1].progress(of: 2)?.match == index, "2 has acknowledged the entry")
      cores.crash(2)
      cores.disk(2).change { _ = $0.entries.removeLast() }
      try cores.start(2)
      try cores.step(2, .abstain(true))
      cores.loses = { $0.kind == .append }
      try cores.advance(2)
      try cores.step(2, .abstain(false))
      try cores.advance(1)
      cores.stalled = []
      try cores.settle()
      try cores.expect(cores.disk(1).lastIndex == index, "1 has the entry")
      try cores.expect(cores[1].commitIndex < index, "1 alone does not commit it")
    },
    .withCores(
      "21-unreadable-log",
      "The leader cannot read its log while a follower needs it. It must not send later entries in "
        + "place of the missing ones, and must halt when it has to apply an entry that it cannot "
        + "read."
    ) { cores in
      for id in [1, 2] as [PeerID] { try cores.add(id, three, log: [1, 1, 1, 1]) }
      try cores.add(3, three)
      cores.disk(1).change { $0.isReadable = false }
      cores.mayHalt = [1]
      cores.holds = { $0.acknowledged > 0 }
      try cores.elect(1)
      try cores.advance(3)
      let appends = cores.sent.compactMap { message -> Message.Append? in
        if message.to == 3, case .append(let append) = message.body { append } else { nil }
      }
      let isContiguous = appends.allSatisfy {
        $0.entries.isEmpty || $0.entries[0].index == $0.previousIndex + 1
      }
      try cores.expect(isContiguous, "every append starts right after its previous entry")
      try cores.expect(!appends.isEmpty && cores[3].lastIndex == 0, "3 has received no entries")
      cores.holds = { _ in false }
      try cores.settle()
      try cores.expect(cores[1].halted != nil, "1 stops: \(cores[1].halted ?? "")")
    },
    .withCores(
      "22-empty-append-finds-conflict",
      "An empty append follows an entry that the follower has with another term. The follower must "
        + "reject it, like any other conflict."
    ) { cores in
      try cores.form(logs: [[1, 3, 3], [1, 2, 2], [1, 3, 3]], commit: 1)
      let empty = Message.Append(previousIndex: 3, previousTerm: 3, commit: 3)
      try cores.settle(after: .init(from: 1, to: 2, term: 4, .append(empty)))
      let answer = cores.sent.last { $0.kind == .appendResponse && $0.from == 2 }
      try cores.expect(answer?.isRejection == true, "the append is rejected")
      try cores.expect(cores[2].commitIndex == 1, "2 commits nothing")
    },
    .withCores(
      "23-long-divergent-tail",
      "The logs of a leader and a follower differ in hundreds of entries. The search for the last "
        + "common entry must skip whole terms."
    ) { cores in
      let common = [Term](repeating: 1, count: 10)
      let long = common + [Term](repeating: 4, count: 290)
      let tail = [Term](repeating: 2, count: 150) + [Term](repeating: 3, count: 150)
      try cores.form(logs: [long, long, common + tail], commit: 1)
      try cores.elect(1)
      try cores.advance(2)
      let probes = cores.sent.count { $0.kind == .append && $0.to == 3 }
      try cores.expect(cores.terms(3) == cores.terms(1), "the logs are equal")
      try cores.expect(probes <= 6, "\(probes) appends were enough")
    },
    .withCores(
      "24-window-lost",
      "All appends in flight to a follower are lost, and its window is full. A heartbeat response "
        + "must allow one probe, which resumes replication."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1) { $0.maxInflightMessages = 3 }
      cores.loses = { $0.kind == .append && $0.to == 2 }
      try cores.replicate(1, "a", "b", "c", "d", "e")
      try cores.expect(cores[1].progress(of: 2)?.inflightIsFull == true, "the window is full")
      cores.loses = { _ in false }
      try cores.advance(3)
      try cores.expect(cores[2].lastIndex == cores[1].lastIndex, "2 has everything")
    },
    .withCores(
      "25-probe-of-the-caught-up",
      "A follower that has all entries is reported unreachable. The next heartbeats must return it "
        + "from probing to replication."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      try cores.step(1, .unreachable(2))
      try cores.expect(cores[1].progress(of: 2)?.state == .probe, "2 is probed")
      try cores.advance(2)
      try cores.expect(cores[1].progress(of: 2)?.state == .replicate, "2 is replicated to again")
    },
    .withCores(
      "26-commit-reaches-the-slow",
      "A follower's window is full when an entry is committed, and it acknowledges late, without "
        + "any heartbeat. It must still learn the commit index, so that its reads do not wait."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1) { $0.maxInflightMessages = 1 }
      cores.loses = { $0.kind == .heartbeat }
      cores.stalled = [3]
      let index = try cores.replicate(1, "a")
      try cores.expect(cores[1].commitIndex == index, "1 and 2 commit")
      try cores.expect(cores.applied(3).last?.index != index, "3 does not know of the commit")
      cores.stalled = []
      try cores.settle()
      try cores.expect(cores.applied(3).last?.index == index, "3 applies it")
    },
    .withReplicas(
      "27-retries-without-quorum",
      "A client repeats a request to a leader without a quorum, under one command id. The leader's "
        + "log must grow by one entry only."
    ) { script, world in
      let old = try script.leader()
      world.isolate(old)
      let before = old.lastIndex
      let number = world.ask(.issueToken(world.drawToken(uses: 1)), at: old.id)
      for _ in 0..<20 {
        world.run(for: 10 * millisecond)
        world.attempt(number)
      }
      try script.expect(old.isLeader, "the old leader still believes that it leads")
      try script.expect(old.lastIndex <= before + 1, "the log has grown by one at most")
      world.run(for: 20 * second)
      world.restoreLinks()
      try script.expectOneEvent(for: number)
    },
    .withReplicas(
      "28-unknown-is-not-failed",
      "A leader accepts a request and is cut off, and its followers commit the entry. When the "
        + "client asks again, the answer must name that event."
    ) { script, world in
      let old = try script.leader()
      let last = world.truth.lastIndex
      let number = world.ask(.issueToken(world.drawToken(uses: 1)), at: old.id)
      try script.wait(until: "a follower has the entry") { world in
        world.nodes.contains { $0.id != old.id && $0.disk.lastIndex > last }
      }
      try script.expect(world.operations[number].state == .open, "nobody has been answered")
      world.isolate(old)
      try script.wait(until: "another leads") { $0.leader.map { $0.id != old.id } ?? false }
      world.restoreLinks()
      try script.expectOneEvent(for: number)
    },
    .withReplicas(
      "29-callers-below-a-truncation",
      "A request is in a part of an isolated leader's log that another leader overwrites. Its "
        + "caller must still be answered by its deadline."
    ) { script, world in
      let old = try script.leader()
      world.isolate(old)
      let number = world.ask(.issueToken(world.drawToken(uses: 1)), at: old.id)
      try script.wait(until: "it is in the old leader's log") { _ in
        old.disk.lastIndex > world.truth.lastIndex
      }
      let place = Int(old.disk.lastIndex)
      try script.expectService("the others go on", at: script.followers()[0].id)
      world.restoreLinks()
      let state = script.answer(to: number)
      try script.expect(
        world.history[place - 1].envelope.command != world.operations[number].request.id,
        "another entry has taken its place")
      if case .committed(let first, _) = state {
        try script.expect(first > place, "the request is carried out later")
      } else {
        try script.expect(false, "the answer is \(state)")
      }
    },
  ]
}

extension Message {
  /// Whether this message rejects an append.
  fileprivate var isRejection: Bool {
    if case .appendResponse(let response) = body { response.rejected } else { false }
  }
}
