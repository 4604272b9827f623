// What why ha says about earlier losses, and about times without records.

import Basics
import Membership
import Projections
import Raft
import Replay
import Replication
import Testing

@Suite("Why, of losses and silences")
struct OutageTests {
  private func isHigh(_ state: Cluster) -> Bool { HighAvailability(state).isHighlyAvailable }

  /// n2 is out of contact three times; the second time its vote goes to n4, and n4 leaves then.
  private func story() throws -> HistoryBuilder {
    var story = try HistoryBuilder.sample()
    for _ in 1...2 {
      try story.request(.suspect(NodeID(2)), actor: "n1")
      try story.request(.recover(NodeID(2)), actor: "n1")
    }
    return story
  }

  @Test("Why ha tells how often high availability was lost before, and what lists every loss")
  func earlier() throws {
    var story = try story()
    try story.continueInNewCluster()
    var most = 0
    for state in story.states where state.isFormed {
      let index = Int(state.lastIndex)
      let losses = (1...index).filter { !isHigh(story.states[$0]) && isHigh(story.states[$0 - 1]) }
      let why = try Why(story.history, "ha", at: state.lastIndex, option: " --file x")
      let told = losses.last.map { loss in
        why.verdict.contains {
          $0.contains("until index \(loss) (") || $0.contains("lost at index \(loss) (")
        }
      }
      let line = why.verdict.filter { $0.contains("high availability was lost ") }
        .first { $0.hasPrefix("before index ") || $0.hasPrefix("up to index ") }
      let before = told == true ? losses.dropLast() : losses[...]
      most = max(most, before.count)
      guard let last = before.last else {
        #expect(line == nil, "\(why.verdict)")
        #expect(
          why.verdict.contains { $0.contains("was never lost") } == (told == true),
          "\(why.verdict)")
        continue
      }
      let words = before.count == 1 ? "once, " : "\(before.count) times, the last time "
      #expect(
        line?.contains(" was lost \(words)at index \(last) (") == true, "\(why.verdict)")
      #expect(
        line?.hasSuffix(": muster bisect --scan --expect ha.highAvailability=yes --file x") == true)
    }
    #expect(most > 1)
    let expectation = try Expectation("ha.highAvailability=yes")
    try expectation.check(story.history)
    let scan = try Bisection(story.history, 1...story.history.head, condition: "x", scan: true) {
      expectation.holds($0) ? .holds : .fails
    }
    let changes = story.states.indices.dropFirst().filter {
      isHigh(story.states[$0]) != isHigh(story.states[$0 - 1])
    }
    #expect(scan.changes == changes.map { UInt64($0) })
  }

  @Test("Of a long history only the newest part is searched, and why ha says which")
  func long() throws {
    var story = try story()
    let loss = try #require(try Why(story.history, "ha", at: story.history.head).lost)
    story.lengthen(by: 20_010)
    for _ in 1...2 {
      try story.request(.suspect(NodeID(2)), actor: "n1")
      try story.request(.recover(NodeID(2)), actor: "n1")
    }
    let newest = story.history.head - 1
    let why = try Why(story.history, "ha", at: story.history.head)
    #expect(why.lost == newest && loss < newest)
    #expect(
      why.verdict.contains {
        $0.hasPrefix("before index \(newest), from index \(newest - 20_000) on, ")
          && $0.contains(" was lost once, at index \(newest - 2) (")
      }, "\(why.verdict)")
  }

  @Test("The delay of a recorded loss is reported, unless a command caused the loss")
  func lag() throws {
    var story = try HistoryBuilder.sample()
    try story.request(.changePolicy(PolicyChanged(suspectAfter: 25_000, recoverAfter: 7_000)))
    try story.request(.suspect(NodeID(2)), actor: "n1")
    let lost = story.history.head
    let words = "the loss at index \(lost) was recorded after 25 s of silence or more: n2 was "
    func lines() throws -> [String] {
      try Why(story.history, "ha", at: story.history.head).verdict.filter {
        $0.contains(" of silence ")
      }
    }
    #expect(try lines().first?.hasPrefix(words) == true)
    #expect(try lines().first?.contains("contact or more") == false)
    try story.request(.recover(NodeID(2)), actor: "n1")
    #expect(try lines().first?.hasPrefix(words) == true)
    #expect(try lines().first?.contains("; its end after 7 s of contact or more: n2 ") == true)
    try story.request(.removeNode(.init(target: "n3", force: true)), reason: "sold")
    #expect(!isHigh(story.cluster))
    #expect(try lines().isEmpty)
    // The default delay applies if the policy sets none.
    let early = try Why(try HistoryBuilder.sample().history, "ha", at: 19).verdict
    #expect(early.contains { $0.hasPrefix("the loss at index 19 was recorded after 10 s of ") })
  }

  @Test("Why ha reports the newest long gap before one of the last elections")
  func silence() throws {
    var story = try HistoryBuilder.sample()
    func told() throws -> [String] {
      try Why(story.history, "ha", at: story.history.head).verdict.filter {
        $0.contains("no leader")
      }
    }
    func elect(_ n: Int, after seconds: Int64) {
      story.now = story.now + .seconds(seconds - 1)
      let elected = LeaderElected(node: NodeID(UInt64(n)))
      story.append(.leaderElected(elected), term: story.cluster.term + 1)
    }
    elect(3, after: 4)
    #expect(try told().isEmpty)
    #expect(try !TimelinePage(story.history).html.contains("\"g\":"))
    elect(1, after: 53)
    #expect(try TimelinePage(story.history).html.contains("\"g\":"))
    let index = story.history.head
    let times = try [index - 1, index].map {
      try story.history.event(at: $0).envelope.time.rfc3339
    }
    let words = "there may have been no leader from \(times[0]) until \(times[1]), for up to 53 s"
    for n in 1...19 {
      #expect(try told() == [words], "\(n)")
      elect(n % 3 + 1, after: 1)
    }
    #expect(try told() == [words])
    let chain = try Why(story.history, "ha", at: story.history.head).chain
    #expect(chain.contains { $0.line.recorded.index == index && $0.words.contains("a silence") })
    elect(1, after: 1)
    #expect(try told().isEmpty)
    // Before the first election there is no leader, so no gap is reported.
    story.now = story.now + .seconds(3600)
    try story.importCluster(201, as: ClusterID(20))
    elect(201, after: 3600)
    #expect(try told().isEmpty)
  }
}

extension HistoryBuilder {
  /// Adds events that change little. Their states are not kept, since there are many.
  fileprivate mutating func lengthen(by count: Int) {
    for _ in 0..<count {
      let index = cluster.lastIndex + 1
      let envelope = Envelope(
        time: now, command: CommandID(high: 9, low: index), fingerprint: 0, actor: "n1",
        event: .policyChanged(PolicyChanged(standbys: 3)))
      #expect(
        cluster.evolve(RecordedEvent(index: index, term: cluster.term, envelope: envelope)) == nil)
      entries.append(
        Entry(index: index, term: cluster.term, kind: .normal, payload: envelope.encoded()))
    }
  }
}

extension Why {
  /// The index of the loss that has a sentence of its own.
  fileprivate var lost: UInt64? {
    chain.last { $0.words.contains("high availability ended here") }?.line.recorded.index
  }
}
