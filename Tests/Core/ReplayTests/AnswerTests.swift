// Answers about things that do not exist, and about clusters that cannot decide.

import Basics
import EventLog
import Foundation
import Membership
import Projections
import Raft
import Replay
import Testing

@Suite struct AnswerTests {
  private func refusal<R>(_ body: () throws -> R) -> String {
    let error = #expect(throws: HistoryQueryError.self) { _ = try body() }
    return error?.description ?? ""
  }

  private func part(
    _ history: EventHistory, _ range: ClosedRange<UInt64>, in directory: URL
  ) throws -> EventHistory {
    let url = directory.appending(path: "part-\(range.lowerBound)-\(range.upperBound)")
    var bytes: [UInt8] = []
    try history.export(range) { bytes += $0 }
    try Data(bytes).write(to: url)
    return EventHistory(try ExportSource(path: url.path))
  }

  @Test("An unknown node is refused with the names of present and departed nodes")
  func unknownNode() throws {
    let history = try HistoryBuilder.sample().history
    for name in ["n1", "n4", "n5", NodeID(5).description] {
      try history.check(EventFilter(node: name))
    }
    let words = refusal { try history.check(EventFilter(node: "n9")) }
    #expect(words.contains("there are: n1 n2 n3 n4; departed: n5"), "\(words)")
    #expect(refusal { try Why(history, "n9", at: history.head) }.contains("departed: n5"))
  }

  @Test("Of thousands of names, only the nearest are listed")
  func manyNames() throws {
    var source = try HistoryBuilder.sample().source
    let head = source.lastIndex
    source.stored[head] = Cluster(
      id: ClusterID(7), incarnation: 1, formed: Timestamp(milliseconds: 0),
      departed: (1...3000).map {
        DepartedNode(
          node: NodeID(UInt64(1000 + $0)), name: "w\($0)",
          key: Digest(words: [UInt64($0), 0, 0, 0]), how: .left,
          index: 9, time: Timestamp(milliseconds: 0), actor: "w\($0)", reason: "")
      }, lastIndex: head)
    let words = refusal { try Why(EventHistory(source), "w277x", at: head) }
    #expect(words.contains("departed: w277 ") && words.contains("and 2990 others"), "\(words)")
    #expect(words.utf8.count < 400)
  }

  @Test("In a part of history without a known state, nodes are filtered by id")
  func unknownNames() throws {
    let story = try HistoryBuilder.sample()
    try withTemporaryDirectory { directory in
      let part = try part(story.history, 9...20, in: directory)
      #expect(refusal { try part.check(EventFilter(node: "n2")) }.contains("ask by id"))
      try part.check(EventFilter(node: NodeID(2).description))
    }
  }

  @Test("An actor who never did anything is reported, with the actors that exist")
  func unknownActor() throws {
    let history = try HistoryBuilder.sample().history
    let nobody = try history.emptyResultReason(EventFilter(actor: "nobody"))
    #expect(nobody.contains("nobody") && nobody.contains("root@n1") && nobody.contains("root@n4"))
    #expect(
      try history.emptyResultReason(EventFilter(from: 2, to: 3, actor: "root@n4")).contains("2..3"))
    #expect(try history.emptyResultReason(EventFilter(from: 5, to: 4)).contains("no event lies"))
  }

  @Test("Every fact has a known path, and every known path can be expected")
  func shapes() throws {
    var story = try HistoryBuilder.sample()
    try story.continueInNewCluster()
    for path in Set(story.states.flatMap { Facts($0).all.map(\.path) }) {
      try Expectation(path).check(story.history)
      let isKnown = Facts.pathPatterns.contains { shape in
        let parts = shape.split(separator: "*", omittingEmptySubsequences: false)
        return parts.count == 1
          ? path == shape : path.hasPrefix(parts[0]) && path.hasSuffix(parts[1])
      }
      #expect(isKnown, "\(path)")
    }
  }

  @Test(
    "A fact that cannot exist is refused with the nearest paths",
    arguments: [
      ("ha.canLoose>=1", "ha.canLose"), ("nodes.n2.datastorRole=voter", "nodes.n2.datastoreRole"),
      ("leader=n1", "leader."), ("nodes.n99.role=worker", "nodes.n"), ("HA.voters>1", "ha.voters"),
    ])
  func misspelled(_ text: String, _ near: String) throws {
    let history = try HistoryBuilder.sample().history
    let words = refusal { try Expectation(text).check(history) }
    #expect(words.contains(near), "\(words)")
  }

  @Test("A bisection that finds nothing says why")
  func nothingToFind() throws {
    let history = try HistoryBuilder.sample().history
    func bisect(
      _ range: ClosedRange<UInt64>, scan: Bool, _ verdict: Bisection.ConditionResult?,
      _ text: String = "x"
    ) -> String {
      refusal {
        let expectation = try Expectation(text)
        return try Bisection(history, range, condition: text, scan: scan) {
          verdict ?? (expectation.holds($0) ? .holds : .fails)
        }
      }
    }
    let all = 1...history.head
    #expect(
      bisect(all, scan: false, .holds).contains(
        "nothing to find by binary search: x holds at both ends, index 1 and index \(history.head)")
    )
    #expect(bisect(all, scan: false, .fails).contains("x holds at neither end"))
    #expect(bisect(3...7, scan: true, .holds).contains("x holds at every index from 3 to 7"))
    #expect(bisect(all, scan: true, .fails).contains("does not hold at any index"))
    #expect(bisect(all, scan: false, .skip).contains("cannot be told at index 1 and index"))
    // A path without an operator checks that the node exists.
    #expect(try Expectation("nodes.n4").holds(history.state(at: history.head)))
    #expect(try !Expectation("nodes.n5").holds(history.state(at: history.head)))
  }

  @Test("Without a quorum, every simulated change says so and exits with 3")
  func lostQuorum() throws {
    let story = try HistoryBuilder.sample()
    let lost: Set<String> = ["n1", "n2"]
    for words in [
      ["remove", "n3"], ["leave", "n3"], ["promote", "n3"], ["demote", "n3"], ["fail", "n1"],
      ["fail", "n3"], ["join", "2", "voters"], ["join", "worker"], ["lose-zone", "b"],
    ] {
      let finding = try WhatIf(
        WhatIfChange(words), on: story.cluster, unreachable: lost)
      #expect(finding.exitCode == .dangerous, "\(words)")
      #expect(finding.text.contains("The quorum is lost already"), "\(finding.text)")
      #expect(finding.after.voters == finding.before.voters)
    }
    // The only voter, which was the leader, is lost.
    var alone = HistoryBuilder()
    alone.append(.clusterFormed(ClusterFormed(cluster: ClusterID(7), first: record(1))))
    alone.append(.leaderElected(LeaderElected(node: NodeID(1))), term: 2)
    try alone.join(2)
    for words in [["remove", "n1"], ["leave", "n2"], ["demote", "n2"], ["remove", "n2"]] {
      let finding = try WhatIf(
        WhatIfChange(words), on: alone.cluster, unreachable: ["n1"])
      #expect(finding.exitCode == .dangerous && finding.steps.isEmpty, "\(finding.text)")
    }
    let more = try WhatIf(
      WhatIfChange(["fail", "n3"]), on: story.cluster, unreachable: lost)
    #expect(more.text.contains("n3 lost: there is no quorum without that either"), "\(more.text)")
    // A returning voter restores the quorum.
    let back = try WhatIf(
      WhatIfChange(["reboot", "n1"]), on: story.cluster, unreachable: lost)
    #expect(back.after.quorumHeld && back.exitCode == .success, "\(back.text)")
  }

  @Test("Voters that are not healthy count as lost, even if they are not suspected")
  func uncounted() throws {
    var story = try HistoryBuilder.sample()
    let voters = story.cluster.nodes(.voter).map(\.name)
    try #require(voters.count == 3)
    func fail(unfit: [String: Fitness] = [:]) throws -> WhatIf {
      try WhatIf(
        .fail([voters[1]]), on: story.cluster, unreachable: [], fitness: unfit)
    }
    #expect(try fail().before.canLose == 1 && fail().exitCode == .success)
    let silent = try fail(unfit: [voters[2]: .stalled])
    #expect(silent.before.canLose == 0 && silent.before.quorumHeld, "\(silent.text)")
    #expect(silent.exitCode == .dangerous && !silent.after.quorumHeld, "\(silent.text)")
    // A voter that lost its copy of the log, as recorded, does not count either.
    let last = try #require(story.cluster.node(named: voters[2]))
    story.append(.replicaLost(ReplicaLost(node: last.id, acknowledged: 9, found: 5, boot: 2)))
    let lost = try fail()
    #expect(lost.before.canLose == 0 && lost.exitCode == .dangerous, "\(lost.text)")
  }

  @Test("A voter in contact counts, even if the log suspects it")
  func present() throws {
    var story = try HistoryBuilder.sample()
    let voters = story.cluster.nodes(.voter)
    try #require(voters.count == 3)
    story.append(.nodeSuspected(NodeSuspected(node: voters[0].id)))
    func supposed(seen: Set<String>) throws -> WhatIf {
      try WhatIf(
        .fail([voters[1].name]), on: story.cluster, unreachable: [voters[2].name],
        fitness: Dictionary(uniqueKeysWithValues: seen.map { ($0, .fit) }))
    }
    let alone = try supposed(seen: [voters[0].name])
    #expect(alone.before.quorumHeld)
    #expect(alone.after.sentence.contains("1 of 3 voters counts"), "\(alone.text)")
    #expect(try !supposed(seen: []).before.quorumHeld)
  }

  @Test("A reboot is a failure and a return")
  func reboot() throws {
    let story = try HistoryBuilder.sample()
    let voters = story.cluster.nodes(.voter).map(\.name)
    for name in voters {
      let finding = try WhatIf(WhatIfChange(["reboot", name]), on: story.cluster, basis: "")
      let gone = try WhatIf(WhatIfChange(["fail", name]), on: story.cluster, basis: "")
      #expect(finding.meanwhile?.canLose == gone.after.canLose)
      #expect(finding.after.canLose == finding.before.canLose && finding.exitCode == .success)
    }
    let all = try WhatIf(
      WhatIfChange(["reboot"] + voters.prefix(2)), on: story.cluster, basis: "")
    #expect(
      all.meanwhile?.quorumHeld == false && all.after.quorumHeld && all.exitCode == .dangerous)
    #expect(all.text.contains("would cost the quorum while it lasts"), "\(all.text)")
  }

  @Test("The preview of remove-node simulates the command exactly as typed")
  func typedRemoval() throws {
    let story = try HistoryBuilder.sample()
    func preview(_ forced: Bool, unreachable: Set<String> = [], alive: Set<String> = []) throws
      -> WhatIf
    {
      try WhatIf(
        .removeNode("n3", forced: forced), on: story.cluster, unreachable: unreachable,
        alive: alive)
    }
    // A node that is alive, by contact now or recently, is only removed by force.
    for (unreachable, alive) in [([], []), (["n3"], ["n3"])] as [(Set<String>, Set<String>)] {
      let plain = try preview(false, unreachable: unreachable, alive: alive)
      #expect(plain.refusals == [.nodeAlive("n3")] && plain.steps.isEmpty, "\(plain.text)")
      #expect(!plain.text.contains("cost the quorum"), "\(plain.text)")
      let forced = try preview(true, unreachable: unreachable, alive: alive)
      #expect(forced.refusals.isEmpty && forced.text.contains("n3 removed by force"))
      #expect(forced.text.contains("what if n3 is removed by force?"))
    }
    let itself = try WhatIf(
      .removeNode("n3", forced: true, by: NodeID(3)), on: story.cluster, basis: "")
    #expect(itself.refusals == [.nodeItself("n3")] && itself.steps.isEmpty, "\(itself.text)")
    let leader = try WhatIf(
      .removeNode("n1", forced: true, by: NodeID(1)), on: story.cluster, basis: "")
    #expect(leader.refusals == [.nodeItself("n1")] && leader.leaderMoves == nil, "\(leader.text)")
    let gone = try preview(false, unreachable: ["n3"])
    #expect(gone.refusals.isEmpty && gone.steps.last?.hasSuffix("n3 removed") == true)
  }

  @Test("Every sentence of why names its subject")
  func whole() throws {
    var story = try HistoryBuilder.sample()
    try story.request(.enterMaintenance(.init(target: "n2", duration: .seconds(600))))
    try story.reconcileRoles()
    try story.request(.enterMaintenance(.init(target: "n2", duration: nil)))
    let maintenance = try Why(story.history, "n2", at: story.history.head)
    #expect(maintenance.verdict.contains { $0.hasPrefix("n2 may be away until it is told") })
    #expect(maintenance.chain.last?.words == "the last word on maintenance of n2")
    try story.request(.exitMaintenance("n2"))
    try story.reconcileRoles()
    try story.continueInNewCluster()
    let history = story.history
    var told = 0
    for index in stride(from: history.first, through: history.head, by: 2) {
      let state = try history.state(at: index)
      let names = state.nodes.map(\.name) + state.departed.map(\.name)
      for question in ["ha", "leader", "endpoints"] + names + state.tokens.map(\.id.description) {
        let why = try Why(history, question, at: index)
        for sentence in why.verdict + why.chain.map(\.words) {
          #expect(
            !["it ", "so ", "its ", "they "].contains { sentence.hasPrefix($0) }, "\(sentence)")
          #expect(!sentence.contains("since then") && !sentence.contains(" it spent"))
          told += 1
        }
      }
    }
    #expect(told > 500)
  }

  @Test("Why of an invitation tells who issued it, who used it, and whom it still admits")
  func invitation() throws {
    var story = try HistoryBuilder.sample()
    let id = TokenID(40)
    let end = story.now + .seconds(60)
    try story.request(
      .issueToken(
        TokenIssued(
          id: id, secrets: [.init(hash: digest(1, 40), roles: [.worker])], uses: 2, expires: end)))
    let issued = story.history.head
    func says(_ words: String, now: Timestamp? = nil) throws {
      let why = try Why(story.history, id.description, at: story.history.head, now: now)
      let verdict = why.verdict
      #expect(verdict.contains { $0.contains(words) }, "\(verdict)")
    }
    try says("issued at index \(issued) (")
    try says("by root@n1, for workers, 2 uses")
    try says("nobody joined with")
    try says("admits 2 more nodes, until")
    try says("it expired at \(end.rfc3339)", now: end)
    let record = record(40, .worker)
    try story.request(.join(.init(node: record, secret: digest(1, 40))), actor: "token \(id)")
    try says("n40 joined with join token \(id) at index \(issued + 1)")
    try says("admits 1 more node")
    try story.request(.revokeToken(id), actor: "root@n2")
    try says("revoked at index \(issued + 2)")
    try says("by root@n2")
    let why = try Why(story.history, id.description, at: story.history.head)
    #expect(why.chain.map(\.line.recorded.index) == [issued, issued + 1, issued + 2])
    let spent = try Why(story.history, TokenID(4).description, at: story.history.head)
    #expect(spent.verdict.last?.hasSuffix("it is used up") == true)
  }

  @Test("Tables keep their columns, and describe unknown effects")
  func tables() throws {
    var story = try HistoryBuilder.sample()
    try story.request(.enterMaintenance(.init(target: "n2", duration: .seconds(600))))
    let history = story.history
    let names = ["a-machine-with-a-name-of-some-length"]
    for text in [EventText(isJSON: false), EventText(isJSON: false, names: names)] {
      let header = try #require(text.header)
      let event = try #require(header.firstRange(of: "EVENT")).lowerBound
      let effect = try #require(header.firstRange(of: "EFFECT")).lowerBound
      for line in try history.lines().map({ text.line($0) }) {
        #expect(line[line.index(before: event)] == " " && line[event] != " ", "\(line)")
        #expect(line[line.index(before: effect)] == " " && line[effect] != " ", "\(line)")
      }
    }
    var line = try history.line(at: 5)
    line.effect = nil
    #expect(EventText(isJSON: false).line(line).contains("unknown: the state before it"))
  }

  @Test("Entering maintenance again changes its end")
  func prolonged() throws {
    var story = try HistoryBuilder.sample()
    func effect() throws -> String { try story.history.lines().last?.effect ?? "" }
    try story.request(.enterMaintenance(.init(target: "n3", duration: nil)))
    try story.request(.enterMaintenance(.init(target: "n3", duration: .seconds(60))))
    #expect(
      try effect()
        == "n3 may stay away until 2026-10-24T03:13:29Z instead of until it is told to be back")
  }

  @Test("Durations use the largest exact unit")
  func durations() {
    #expect(formattedDuration(.milliseconds(5000)) == "5 s")
    #expect(formattedDuration(.milliseconds(90_000)) == "90 s")
    #expect(formattedDuration(.milliseconds(120_000)) == "2 min")
    #expect(formattedDuration(.milliseconds(3_600_000)) == "1 h")
    #expect(formattedDuration(.milliseconds(1250)) == "1250 ms")
    #expect(formattedDuration(.milliseconds(0)) == "0 ms")
    #expect(PolicyChanged(suspectAfter: 5000).summary == "suspect after 5 s")
  }

  @Test("A part of history is compared by hash, and by fact if the other side knows the state")
  func parts() throws {
    let story = try HistoryBuilder.sample()
    let whole = story.history
    try withTemporaryDirectory { directory in
      let part = try part(whole, 9...20, in: directory)
      // The part ends in the same state as the whole, since the hashes are equal.
      let ends = try HistoryDifference(part, 20, whole, whole.head)
      #expect(try ends.changes == HistoryDifference(whole, 20, whole.head).changes)
      #expect(ends.text.contains("through index 20, what lies before index 9 included"))
      #expect(
        try HistoryDifference(whole, 12, part, 20).changes
          == HistoryDifference(whole, 12, 20).changes)
      // Two parts know neither state, but equal hashes mean equal states.
      let later = try self.part(whole, 15...25, in: directory)
      let apart = try HistoryDifference(part, 20, later, 25)
      #expect(apart.changes == nil && !apart.isEmpty)
      #expect(apart.text.contains("which facts differ is not known"), "\(apart.text)")
      #expect(try HistoryDifference(part, 20, later, 20).isEmpty)
      // An event is shown without its changes.
      let shown = try EventDetails(part, index: 12).text
      #expect(shown.contains("event 12  roles.settled") && !shown.contains("nothing but"))
      #expect(shown.hasSuffix("changed\n  unknown: the state before it is not held\n"))
      // Within one part, the events are listed.
      let within = try HistoryDifference(part, 10, 14)
      #expect(within.changes == nil && within.events.count == 4)
      #expect(within.text.contains("which facts differ is not known"))
      // After a fork, the other history cannot provide the state.
      var other = story.entries
      for i in 17..<other.count { other[i].term += 1 }
      let fork = try HistoryDifference(part, 20, EventHistory(MemorySource(other)), 20)
      #expect(fork.changes == nil && fork.text.contains("FORK after index 17"), "\(fork.text)")
    }
  }
}
