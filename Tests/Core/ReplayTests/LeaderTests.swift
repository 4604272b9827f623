// Why leader names the leader and its election, and only reasons that the log holds.

import Basics
import Membership
import Replay
import Testing

@Suite("Why, of the leader")
struct LeaderTests {
  private func why(_ story: HistoryBuilder, at index: UInt64? = nil) throws -> Why {
    try Why(story.history, "leader", at: index ?? story.history.head)
  }

  private func elect(_ n: Int, after seconds: Int64 = 1, _ story: inout HistoryBuilder) {
    story.now = story.now + .seconds(seconds - 1)
    let elected = LeaderElected(node: NodeID(UInt64(n)))
    story.append(.leaderElected(elected), term: story.cluster.term + 1)
  }

  private func place(_ story: HistoryBuilder, _ index: UInt64) throws -> String {
    "index \(index) (\(try story.history.event(at: index).envelope.time.rfc3339))"
  }

  private func expect(
    _ story: HistoryBuilder, _ words: String, at index: UInt64? = nil,
    sourceLocation: SourceLocation = #_sourceLocation
  ) throws {
    let verdict = try why(story, at: index).verdict
    #expect(
      verdict.contains { $0.hasPrefix(words) }, "\(verdict)", sourceLocation: sourceLocation)
    #expect(
      verdict.contains { $0.hasPrefix("no event says why") } == words.hasPrefix("no event"),
      sourceLocation: sourceLocation)
  }

  @Test("At every index, why names the newest election, the one before it, and their number")
  func elections() throws {
    var story = try HistoryBuilder.sample()
    for n in [3, 1, 1] { elect(n, &story) }
    try story.continueInNewCluster()
    var elections: [UInt64] = []
    for state in story.states where state.isFormed {
      let index = state.lastIndex
      if story.states[Int(index) - 1].term < state.term, state.leader != nil {
        if case .leaderElected = try story.history.event(at: index).envelope.event {
          elections.append(index)
        }
      }
      let why = try why(story, at: index)
      guard let leader = state.leader, let newest = elections.last else {
        #expect(why.verdict == ["no leader is recorded: nobody was elected yet"])
        #expect(why.chain.map(\.line.recorded.index) == [index])
        continue
      }
      let name = state.name(of: leader)
      #expect(
        why.verdict.first
          == "\(name) leads in term \(state.term), since \(try place(story, newest)), as recorded")
      let number = elections.count == 1 ? "1 election is" : "\(elections.count) elections are"
      #expect(why.verdict.dropFirst().first == "\(number) recorded up to index \(index)")
      let chain = Set(why.chain.map(\.line.recorded.index))
      let isFirst = story.states[Int(newest) - 1].leader == nil
      #expect(chain.isSuperset(of: isFirst ? [newest - 1, newest] : Set(elections.suffix(2))))
    }
    #expect(elections.count == 5)
  }

  @Test("Only an event directly before the election explains the loss of the old leader")
  func reasons() throws {
    var story = try HistoryBuilder.sample()
    let calm = story
    elect(3, &story)
    try expect(story, "no event says why the leadership changed from n1")
    elect(3, &story)
    try expect(story, "no event says why n3, which led before as well, was elected anew")

    story = calm
    try story.request(
      .enterMaintenance(.init(target: "n1", duration: .seconds(600))), actor: "root@n2")
    let upkeep = story.history.head
    elect(3, &story)
    let place = try place(story, upkeep)
    try expect(
      story,
      "directly before that election n1, which led, was taken into maintenance: \(place) by root@n2"
    )
    #expect(
      try why(story).chain.contains {
        $0.line.recorded.index == upkeep && $0.words == "n1, which led, was taken into maintenance"
      })

    // Maintenance of another node is no reason.
    story = calm
    try story.request(.enterMaintenance(.init(target: "n2", duration: .seconds(600))))
    elect(3, &story)
    try expect(story, "no event says why the leadership changed from n1")
  }

  @Test("A leader that lost its vote is explained by the event that took it")
  func votes() throws {
    for isSettled in [false, true] {
      var story = try HistoryBuilder.sample()
      for n in 6...7 { try story.join(n) }
      try story.request(.leave(NodeID(1)), actor: "root@n1")
      let taken = story.history.head
      #expect(story.cluster.joint != nil)
      if isSettled { try story.request(.settle, actor: "n1") }
      elect(3, &story)
      try expect(
        story, "directly before that election n1, which led, lost its vote: index \(taken) (")
    }
  }

  @Test("A gap before the election is reported, and the suspicion of the old leader after it")
  func silence() throws {
    var story = try HistoryBuilder.sample()
    let last = story.history.head
    elect(3, after: 70, &story)
    let time = try story.history.event(at: last).envelope.time
    let words = "there may have been no leader from \(time.rfc3339) "
    try expect(story, words)
    story.now = story.now + .seconds(9)
    let calm = story
    try story.request(.suspect(NodeID(1)), actor: "n3")
    let suspected = try self.place(story, story.history.head)
    try expect(story, words)
    try expect(
      story,
      "n1, which led before, was suspected at \(suspected), 10 s after that election, after 10 s ")
    // Later suspicions, and those of other nodes, are not related to the election.
    story = calm
    try story.request(.suspect(NodeID(2)), actor: "n3")
    story.now = story.now + .seconds(10)
    try story.request(.suspect(NodeID(1)), actor: "n3")
    #expect(!(try why(story)).text.contains("which led before, was suspected"))
  }
}
