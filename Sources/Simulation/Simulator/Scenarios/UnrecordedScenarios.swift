// Scenarios 3.8.1 to 3.8.10: bugs that no recorded test data of other implementations catches.

import Raft

enum UnrecordedScenarios {
  private static let three = Configuration(voters: [1, 2, 3])

  static let all: [Scenario] = [
    .withCores(
      "3.8.1-older-term-by-counting",
      "Acknowledgements cover an entry of an older term, but none of the leader's own. The entry "
        + "must not be committed before one of the current term."
    ) { cores in
      for id in three.voters {
        try cores.add(id, three, log: id == 1 ? [1, 2] : [1], term: 3, commit: 1) {
          $0.maxMessageBytes = 1
        }
      }
      cores.stalled = [2, 3]
      try cores.campaign(1)
      for _ in 0..<4 {
        try cores.settle()
        for id in [2, 3] as [PeerID] where cores[1].role != .leader {
          while !cores.jobs(id).isEmpty { try cores.write(id) }
        }
      }
      cores.loses = { $0.acknowledged > 2 }
      cores.stalled = []
      try cores.advance(2)
      let matched = [2, 3].allSatisfy { cores[1].progress(of: $0)?.match == 2 }
      try cores.expect(matched, "both have acknowledged entry 2")
      try cores.expect(cores[1].commitIndex == 1, "entry 2 is not committed")
      cores.loses = { _ in false }
      try cores.advance(2)
      try cores.expect(cores[1].commitIndex == 3, "entry 2 is committed with entry 3 of term 4")
    },
    .withCores(
      "3.8.2-commit-beyond-the-append",
      "A follower with unverified entries receives an append of two entries and a higher commit "
        + "index. It must commit up to the second entry only."
    ) { cores in
      try cores.add(1, three, log: [1, 1, 1, 2, 2], commit: 1)
      let append = Message.Append(
        previousIndex: 1, previousTerm: 1, commit: 5,
        entries: [Entry(index: 2, term: 1), Entry(index: 3, term: 1)])
      try cores.inject(.init(from: 2, to: 1, term: 3, .append(append)))
      try cores.expect(cores[1].commitIndex == 3, "entries up to 3 are committed")
    },
    .withCores(
      "3.8.3-low-pre-vote",
      "A node asks for a pre-vote in an old term. It must be told the current term, and enter it."
    ) { cores in
      try cores.add(1, three, log: [1], term: 1)
      try cores.add(2, three, log: [1], term: 8)
      try cores.restart(2)
      try cores.holdElection(1)
      try cores.expect(cores[1].term == 8, "1 is in term 8")
    },
    .withCores(
      "3.8.4-snapshot-at-commit",
      "A stale snapshot ends exactly at the commit index, once even with another term. It must be "
        + "ignored, and the log must stay complete."
    ) { cores in
      try cores.add(1, three, log: [1, 1, 2, 2], commit: 2)
      for term in [1, 2] as [Term] {
        let stale = Snapshot(index: 2, term: term, configuration: Configuration(voters: [1, 9]))
        try cores.settle(after: .init(from: 2, to: 1, term: 2, .snapshot(stale)))
        try cores.expect(cores.terms(1) == [1, 1, 2, 2], "the log is unchanged")
        try cores.expect(cores[1].configuration == three, "the voters are unchanged")
      }
    },
    .withCores(
      "3.8.5-stale-rejection",
      "An old rejection arrives while a follower is probed. The leader must not lower the next "
        + "index to entries that the follower has acknowledged."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      try cores.replicate(1, "a", "b", "c")
      let match = cores[1].progress(of: 2)?.match ?? 0
      for isProbe in [false, true] {
        if isProbe { try cores.step(1, .unreachable(2)) }
        for index in 0...match + 1 {
          let no = Message.AppendResponse(index: index, rejected: true, hint: 0, hintTerm: 0)
          try cores.inject(.init(from: 2, to: 1, term: 1, .appendResponse(no)))
          let progress = cores[1].progress(of: 2)
          guard let progress, progress.match == match, progress.next > match else {
            throw Violation(
              .expectation, "next is \(progress?.next ?? 0), but \(match) is acknowledged")
          }
        }
      }
      try cores.expect(match == 4, "2 has 4 entries and receives none again")
    },
    .withCores(
      "3.8.6-learners-hold-no-office",
      "All voters except the leader are cut off, while its learners respond. Learners are no "
        + "quorum, so the leader must step down."
    ) { cores in
      try cores.form([1, 2, 3], learners: [4, 5], electing: 1)
      cores.cut = [2, 3]
      try cores.advance(25)
      try cores.expect(cores[1].role != .leader, "1 has stepped down")
    },
    .withCores(
      "3.8.7-read-before-the-first-commit",
      "A new leader receives reads, its own and a follower's, before it has committed an entry in "
        + "its term. It must not answer them until it has."
    ) { cores in
      try cores.form([1, 2, 3])
      cores.loses = { $0.acknowledged > 0 }
      try cores.elect(1)
      try cores.step(1, .readIndex(context: 7))
      try cores.step(2, .readIndex(context: 8))
      try cores.advance(3)
      try cores.expect(cores.reads(1) == [] && cores.reads(2) == [], "no read is answered")
      cores.loses = { _ in false }
      try cores.propose(1, "x")
      try cores.advance(2)
      try cores.expect(cores.reads(1) == [7] && cores.reads(2) == [8], "both reads are answered")
    },
    .withCores(
      "3.8.8-read-without-quorum",
      "An isolated leader receives a read. It must never confirm it, even while it still believes "
        + "that it leads."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.cut = [1]
      try cores.step(1, .readIndex(context: 7))
      try cores.advance(9, only: 1)
      try cores.expect(
        cores[1].role == .leader && cores.reads(1) == [], "the read is not confirmed")
      try cores.advance(30)
      try cores.expect(cores.reads(1) == [], "the read is not confirmed later either")
    },
    .withCores(
      "3.8.9-vote-remembered",
      "A node votes and loses power right after. When another candidate asks in the same term, it "
        + "must remember its vote."
    ) { cores in
      try cores.form([1, 2, 3]) { $0.preVote = false }
      cores.cut = [3]
      cores.holds = { $0.kind == .voteResponse }
      try cores.holdElection(1)
      try cores.restart(2)
      cores.cut = [1]
      try cores.holdElection(3)
      try cores.deliver(.voteResponse, from: 2, to: 3)
      try cores.expect(cores[3].term == 1 && cores[3].role != .leader, "3 is not elected")
      cores.cut = []
      try cores.deliver(.voteResponse, from: 2, to: 1)
      try cores.expect(cores[1].role == .leader, "1 is elected")
    },
    .withCores(
      "3.8.10-uncommitted-tail",
      "A leader without a quorum receives proposals. It must accept them up to its limit, reject "
        + "the rest, and accept more once it has committed some."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1) { $0.maxUncommittedBytes = 100 }
      cores.cut = [2, 3]
      let text = String(repeating: "x", count: 40)
      var refused: Rejection?
      for _ in 0..<50 {
        refused = try cores.rejection { try cores.propose(1, text) } ?? refused
        try cores.settle()
      }
      try cores.expect(refused == .tailFull(limit: 100), "a proposal is rejected")
      try cores.expect(cores[1].lastIndex == 3, "two proposals were accepted")
      cores.cut = []
      try cores.advance(2)
      try cores.expect(try cores.propose(1, text) == 4, "another proposal is accepted")
    },
  ]
}
