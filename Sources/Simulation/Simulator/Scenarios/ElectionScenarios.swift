// Scenarios 1 to 15: elections and terms.

import Raft

enum ElectionScenarios {
  private static let three = Configuration(voters: [1, 2, 3])
  private static let five = Configuration(voters: [1, 2, 3, 4, 5])

  static let all: [Scenario] = [
    .withCores(
      "01-figure-8",
      "A leader replicates an entry of an older term to a majority and crashes. The entry must not "
        + "count as committed, because a node with a newer term may overwrite it."
    ) { cores in
      for id in five.voters {
        let log: [Term] = id == 1 ? [1, 2] : id == 5 ? [1, 3] : [1]
        try cores.add(id, five, log: log, term: 3, commit: 1) { $0.maxMessageBytes = 1 }
      }
      cores.cut = [5]
      cores.loses = { [unowned cores] message in
        message.carriesAny { $0.term == 4 } && cores.disk(message.to).lastIndex == 2
      }
      try cores.elect(1)
      try cores.advance(2)
      let holders = [1, 2, 3, 4].filter { cores.disk($0).now.term(at: 2) == 2 }
      try cores.expect(holders.count == 4, "four have the entry of term 2")
      try cores.expect(cores[1].commitIndex == 1, "the entry is not committed")
      cores.crash(1)
      cores.cut = []
      cores.loses = { _ in false }
      try cores.advance(12)
      try cores.elect(5)
      try cores.expect(cores.terms(2).prefix(2) == [1, 3], "the node with term 3 overwrote it")
    },
    .withCores(
      "02-vote-crash-vote",
      "A node votes and crashes before the vote is durable. Another candidate asks it in the same "
        + "term. Only one vote of that term may ever be sent."
    ) { cores in
      try cores.form([1, 2, 3]) { $0.preVote = false }
      cores.stalled = [2]
      cores.cut = [3]
      try cores.holdElection(1)
      try cores.expect(!cores.jobs(2).isEmpty, "2 has voted for 1, but not durably")
      try cores.expect(!cores.sent.contains { $0.kind == .voteResponse }, "2 has not sent its vote")
      cores.crash(2)
      cores.stalled = []
      cores.cut = [1]
      try cores.start(2)
      try cores.elect(3)
      try cores.expect(cores[3].term == 1 && cores[2].vote == 3, "2 votes for 3 in that term")
      let request = Message.Vote(isPreVote: false, lastIndex: 9, lastTerm: 1)
      try cores.settle(after: .init(from: 1, to: 2, term: 1, .vote(request)))
      let granted = cores.sent.filter { $0.kind == .voteResponse && $0.from == 2 && $0.grants }
      try cores.expect(granted.map(\.to) == [3], "2 has sent no other vote")
    },
    .withCores(
      "03-logs-by-term-then-index",
      "One candidate has a long log that ends in an old term, another a short log that ends in a "
        + "newer term. The newer last term must win, whatever the lengths and current terms are."
    ) { cores in
      try cores.add(1, three, log: [1, 1, 1, 1, 1], term: 9)
      try cores.add(2, three, log: [1, 2], term: 2)
      try cores.add(3, three, log: [1, 2, 2], term: 2)
      try cores.holdElection(1)
      try cores.expect(cores.leaders == [], "nobody votes for five entries of term 1")
      cores.cut = [3]
      try cores.holdElection(2)
      try cores.elect(2)
      try cores.expect(
        cores.terms(1).prefix(2) == [1, 2], "two entries win if the last one has term 2")
    },
    .withCores(
      "04-late-grants",
      "A granted pre-vote arrives during the election that follows it, and a vote of an older term "
        + "during a later one. Neither may count."
    ) { cores in
      try cores.form([1, 2, 3, 4, 5])
      cores.holds = { $0.to == 1 }
      try cores.holdElection(1)
      for id in [2, 3] as [PeerID] { try cores.deliver(.preVoteResponse, from: id, to: 1) }
      try cores.settle()
      try cores.deliver(.voteResponse, from: 2, to: 1)
      for id in [4, 5] as [PeerID] { try cores.deliver(.preVoteResponse, from: id, to: 1) }
      try cores.expect(
        cores[1].role == .candidate, "2 of 5 votes are not enough, even with 4 pre-votes")
      let late = try cores.intercept(.voteResponse, from: 3, to: 1)
      cores.dropInFlight()
      try cores.advance(25, only: 1)
      for id in [2, 3] as [PeerID] { try cores.deliver(.preVoteResponse, from: id, to: 1) }
      try cores.settle()
      try cores.deliver(.voteResponse, from: 2, to: 1)
      let old = cores[1].term
      try cores.inject(late)
      try cores.expect(
        late.term < old && cores[1].role == .candidate, "a vote of an earlier term does not count")
      try cores.deliver(.voteResponse, from: 4, to: 1)
      try cores.expect(cores[1].role == .leader, "the third vote of this term elects 1")
    },
    .withCores(
      "05-one-leader-a-term",
      "A candidate with a slow disk loses power and campaigns again in the same term. It must not "
        + "ask for votes before its own is durable, or it might win the same term twice."
    ) { cores in
      try cores.form([1, 2, 3])
      cores.stalled = [1]
      cores.loses = { $0.kind == .append && $0.to == 3 }
      try cores.holdElection(1)
      cores.crash(1)
      cores.stalled = []
      cores.loses = { message in
        message.to == 3
          ? message.kind == .append : message.from == 2 && message.kind == .preVoteResponse
      }
      try cores.start(1)
      cores.now += 1
      try cores.holdElection(1)
      if cores.leaders == [1] { try cores.propose(1, "y") }
      cores.loses = { _ in false }
      try cores.advance(60)
      try cores.expect(cores.leaders.count == 1, "there is one leader")
      let asked = cores.sent.contains { $0.kind == .vote }
      try cores.expect(asked, "it has asked for votes")
    },
    .withCores(
      "05-grant-of-a-former-start",
      "A candidate receives votes, then loses power and the unsynced end of its log. When it asks "
        + "again, the old votes must not make it the leader without committed entries."
    ) { cores in
      try cores.form([1, 2, 3], electing: 2) { $0.preVote = false }
      cores.stalled = [1]
      let index = try cores.replicate(2, "x")
      try cores.expect(cores[2].commitIndex == index, "2 and 3 have committed the entry")
      try cores.expect(cores[1].lastIndex == index, "1 has the entry in memory")
      try cores.restart(2)
      cores.now += 30
      cores.holds = { $0.kind == .voteResponse && $0.to == 1 }
      try cores.holdElection(1)
      let grants = cores.inFlight.filter(\.grants)
      cores.crash(1)
      cores.stalled = []
      cores.loses = { $0.kind == .voteResponse && !$0.grants }
      try cores.start(1)
      try cores.expect(cores[1].lastIndex < index, "1 has lost the entry")
      try cores.holdElection(1)
      for grant in grants { try cores.inject(grant) }
      try cores.settle()
      try cores.expect(cores[1].role != .leader, "1 does not lead")
      cores.dropInFlight()
      cores.holds = { _ in false }
      cores.loses = { _ in false }
      try cores.advance(60)
      try cores.expect(cores.leaders.count == 1, "there is one leader in the end")
    },
    .withCores(
      "06-low-term-node-rejoins",
      "The leader is dead. One survivor has the longer log, the other the higher term. The first "
        + "must learn the higher term and win."
    ) { cores in
      try cores.add(1, three, log: [1])
      try cores.add(2, three, log: [1], term: 7)
      try cores.add(3, three, log: [1, 1], term: 1)
      cores.crash(1)
      try cores.advance(60)
      try cores.expect(cores.leaders == [3] && cores[3].term > 7, "3 leads")
    },
    .withCores(
      "07-higher-term-in-a-lease",
      "Without pre-vote, an isolated node returns with a high term, for which nobody votes while "
        + "there is a leader. Its response to a heartbeat must bring it back into the cluster."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1) { $0.preVote = false }
      cores.cut = [3]
      try cores.advance(60)
      let high = cores[3].term
      try cores.expect(high > 3, "3 has reached term \(high)")
      cores.cut = []
      try cores.advance(60)
      try cores.expect(cores.leaders.count == 1, "there is one leader")
      let leader = cores.leaders[0]
      let same = [1, 2, 3].allSatisfy { cores[$0].term == cores[leader].term }
      try cores.expect(same && cores[leader].term >= high, "all nodes are in its term")
    },
    .withCores(
      "08-pre-vote-of-a-former-leader",
      "One of three nodes is dead, and the leader, which has the longest log, restarts. The "
        + "follower still believes in that leader, but must let it win within a few timeouts."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.loses = { $0.carriesAny { _ in true } }
      let index = try cores.replicate(1, "x")
      cores.loses = { _ in false }
      cores.crash(3)
      try cores.restart(1)
      try cores.expect(cores[2].leader == 1, "2 still believes that 1 leads")
      try cores.advance(50)
      try cores.expect(cores.leaders == [1], "1 leads")
      try cores.expect(cores[2].commitIndex > index, "the entry is committed")
    },
    .withCores(
      "09-prober-blocks-nobody",
      "A misconfigured node asks for pre-votes all the time and gets them. Granting one must not "
        + "delay a node's own election."
    ) { cores in
      try cores.form([1, 2, 3], electing: 1)
      cores.crash(1)
      for _ in 0..<100 where cores.leaders.isEmpty {
        let term = cores[2].term + 1
        for id in [2, 3] as [PeerID] {
          let request = Message.Vote(isPreVote: true, lastIndex: 99, lastTerm: 1)
          try cores.inject(.init(from: 9, to: id, term: term, .vote(request)))
        }
        try cores.advance(1)
      }
      let granted = cores.sent.filter { $0.kind == .preVoteResponse && $0.to == 9 && $0.grants }
      try cores.expect(!granted.isEmpty, "the prober is granted pre-votes")
      try cores.expect(!cores.leaders.isEmpty, "a leader is elected nevertheless")
    },
    .withCores(
      "10-racing-pre-candidates",
      "Two nodes ask for pre-votes at the same moment. The one with the longer log must win "
        + "without waiting for a timeout."
    ) { cores in
      try cores.form(logs: [[1, 1], [1, 1], [1, 1, 1]])
      cores.crash(1)
      try cores.campaign(2)
      try cores.holdElection(3)
      try cores.expect(cores.leaders == [3] && cores.now == 0, "3 leads at once")
    },
    .withCores(
      "11-partial-connectivity",
      "Some links are cut, so that the nodes are connected in a chain, or through one node only. "
        + "Terms must not keep rising, no entry may be lost, and a leader must return once the "
        + "links work."
    ) { cores in
      try cores.form([1, 2, 3, 4, 5], electing: 1)
      func play(_ name: String, _ links: Set<Set<PeerID>>, stable: Bool) throws {
        cores.loses = { !links.contains([$0.from, $0.to]) }
        try cores.advance(100)
        let term = cores.hosts.values.map(\.machine.term).max() ?? 0
        try cores.advance(200)
        let later = cores.hosts.values.map(\.machine.term).max() ?? 0
        if stable {
          try cores.expect(cores.leaders.count == 1, "\(name): there is one leader")
          try cores.expect(later == term, "\(name): the term stays the same")
        }
        cores.loses = { _ in false }
        try cores.advance(60)
        try cores.expect(cores.leaders.count == 1, "\(name), healed: there is one leader")
        try cores.replicate(cores.leaders[0], name)
      }
      try play("chained", [[1, 2], [2, 3], [3, 4], [4, 5]], stable: true)
      try play("quorum loss", [[3, 1], [3, 2], [3, 4], [3, 5]], stable: true)
      // The only node with links to a majority lacks the newest entry. This known limit of Raft
      // costs availability, not safety.
      try cores.step(cores.leaders[0], .transferLeader(to: 1))
      try cores.settle()
      cores.cut = [3]
      try cores.replicate(1, "z")
      cores.cut = []
      try play("constrained", [[3, 2], [3, 4], [3, 5]], stable: false)
    },
    .withCores(
      "12-self-vote-in-the-old-half",
      "A node that a joint configuration is about to demote stands for election. Its own vote must "
        + "count in the outgoing half."
    ) { cores in
      let joint = Configuration(voters: [2, 3, 4], outgoing: [1, 2, 3], learnersNext: [1])
      for id in joint.members { try cores.add(id, joint, log: [1]) }
      cores.cut = [3]
      try cores.elect(1)
    },
    .withCores(
      "13-forced-election-of-a-leader",
      "A leader is told to campaign, and receives a late vote and a late order to take over. It "
        + "must go on leading in the same term."
    ) { cores in
      try cores.form([1, 2, 3])
      cores.holds = { $0.from == 3 }
      try cores.elect(1)
      let term = cores[1].term
      try cores.campaign(1)
      try cores.deliver(.preVoteResponse, from: 3, to: 1)
      try cores.deliver(.voteResponse, from: 3, to: 1)
      try cores.settle(after: .init(from: 2, to: 1, term: term, .timeoutNow))
      try cores.expect(
        cores[1].role == .leader && cores[1].term == term, "1 still leads in the same term")
    },
    .withCores(
      "14-strangers-answers",
      "A removed node and an unknown one send responses and requests with a far higher term. The "
        + "leader must stay."
    ) { cores in
      try cores.form([1, 2, 3, 4], electing: 1)
      try cores.change(1, [.remove(4)])
      try cores.settle()
      try cores.expect(!cores[1].configuration.contains(4), "4 is removed")
      let bodies: [Message.Body] = [
        .appendResponse(.init(index: 1)), .appendResponse(.init(index: 1, rejected: true)),
        .heartbeatResponse(.init()), .voteResponse(.init(isPreVote: false)),
        .voteResponse(.init(isPreVote: true, rejected: true)),
        .readIndexResponse(index: 1, context: 1),
        .vote(.init(isPreVote: false, lastIndex: 99, lastTerm: 99)),
        .vote(.init(isPreVote: true, lastIndex: 99, lastTerm: 99)),
      ]
      for from in [4, 9] as [PeerID] {
        for body in bodies {
          for to in [1, 2] as [PeerID] {
            try cores.inject(.init(from: from, to: to, term: 99, body))
          }
        }
      }
      try cores.advance(3)
      try cores.expect(cores.leaders == [1] && cores[1].term == 1, "1 leads term 1")
    },
    .withCores(
      "15-split-votes",
      "Two survivors time out at the same moment and split the votes. Every election must draw a "
        + "new random timeout, so that one of them soon comes first."
    ) { cores in
      for seed in 0..<8 as Range<UInt64> {
        let round = CoreCluster { _ in }
        try round.form([1, 2, 3]) {
          $0.preVote = false
          $0.seed = seed &* 100 + $0.id
        }
        try round.elect(1)
        round.crash(1)
        // Both time out at the same moment, counted from the same heartbeat.
        for id in [2, 3] as [PeerID] { round.setElectionWait(12, of: id) }
        try round.advance(100)
        try cores.expect(round.leaders.count == 1, "seed \(seed): there is one leader")
      }
      let alone = CoreCluster { _ in }
      try alone.form([1, 2, 3]) { $0.preVote = false }
      alone.cut = [1]
      var waits: Set<UInt64> = []
      for _ in 0..<200 {
        let term = alone[1].term
        try alone.advance(1, only: 1)
        if alone[1].term > term { waits.insert(alone[1].deadline - alone.now) }
      }
      try cores.expect(waits.count > 3, "timeouts are random: \(waits.sorted())")
    },
  ]
}
