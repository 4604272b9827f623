// All views of a past moment have one answer, which is never better than the truth.

import Basics
import Membership
import Projections
import Replay
import Testing

@Suite("The past")
struct PastTests {
  private func answer(_ story: HistoryBuilder, at moment: Timestamp) throws -> String {
    let state = try #require(story.states.last { $0.isFormed && $0.lastTime <= moment })
    let past = try story.history.past(of: state, at: moment)
    let line = "high-availability: \(past.answer)"
    var facts = StatusFacts(state, now: moment, observedHealth: nil, basis: .replayed)
    facts.past = past
    #expect(StatusReport(facts).pretty.hasPrefix(line + "\n"))
    #expect(try Why(story.history, "ha", at: state.lastIndex, past: past).verdict.first == line)
    #expect(Facts(state, past: past)["ha.highAvailability"] == past.answer)
    return past.answer
  }

  /// Returns the sample, and a moment ten quiet minutes after its last event.
  private func calm() throws -> (HistoryBuilder, Timestamp) {
    let story = try HistoryBuilder.sample()
    return (story, story.now + .seconds(600))
  }

  private func elect(
    _ cause: LeaderElected.Cause, knowing contact: Timestamp?, _ story: inout HistoryBuilder
  ) {
    let elected = LeaderElected(node: NodeID(3), cause: cause, lastContact: contact)
    story.append(.leaderElected(elected), term: story.cluster.term + 1)
  }

  @Test("A trouble reaches back to its true beginning, and so does a suspicion")
  func beginnings() throws {
    for isSuspicion in [false, true] {
      var (story, begin) = try calm()
      story.now = begin + .seconds(9)
      let trouble = Trouble(of: NodeID(2), in: story.cluster, .stalled, since: begin)
      try story.request(isSuspicion ? .suspect(NodeID(2)) : .recordTrouble(.began(trouble)))
      #expect(try answer(story, at: begin - .seconds(2)) == "yes")
      #expect(try answer(story, at: begin + .seconds(2)) == "no")
    }
  }

  @Test("A gap is unknown until a note makes it an outage, which a search by index finds")
  func outage() throws {
    var (story, begin) = try calm()
    story.now = begin + .seconds(60)
    elect(.start, knowing: nil, &story)
    let election = story.cluster
    #expect(try answer(story, at: begin - .seconds(30)) == "unknown")
    #expect(try answer(story, at: begin + .seconds(30)) == "unknown")
    let note = Trouble(
      .init(Trouble.noLeader, of: "n1"), node: NodeID(1), cause: "n1 had no leader", since: begin)
    try story.request(.recordTrouble(.ended(note, at: election.lastTime)))
    #expect(try answer(story, at: begin - .seconds(30)) == "yes")
    #expect(try answer(story, at: begin - .seconds(5)) == "unknown", "no leader vouches for it")
    #expect(try answer(story, at: begin + .seconds(30)) == "no")
    #expect(try answer(story, at: election.lastTime) == "no")
    #expect(try answer(story, at: story.cluster.lastTime) == "yes")
    let page = try TimelinePage(story.history).html
    #expect(page.contains("\"g\":[\(begin.milliseconds),true],\"s\":["))
    #expect(page.contains("[\(begin.milliseconds + 1),0,false]]"))
  }

  @Test("Before a recovery, the last event does not vouch for the moments just before it")
  func recovery() throws {
    var (story, last) = try calm()
    story.now = last
    let trouble = Trouble(.init("backup", of: "cluster"), cause: "the target is full", since: last)
    try story.request(.recordTrouble(.began(trouble)))
    story.now = last + .seconds(300)
    let recovered = story.cluster.recovery(by: NodeID(1), with: [NodeID(1)], incarnation: 2)
    story.append(.clusterRecovered(recovered), term: story.cluster.term + 1)
    #expect(try answer(story, at: last - .seconds(30)) == "yes")
    #expect(try answer(story, at: last - .seconds(5)) == "unknown")
  }

  @Test("A handover in a quiet cluster is no gap")
  func handover() throws {
    var (story, time) = try calm()
    story.now = time
    elect(.handover, knowing: time, &story)
    #expect(try answer(story, at: time - .seconds(300)) == "yes")
    let verdict = try Why(story.history, "leader", at: story.history.head).verdict
    #expect(verdict.last == "n3 was elected because n1 handed over")
    #expect(!verdict.contains { $0.contains("no leader") })
  }

  @Test("The time of an older release is unknown, and so is that of a summary")
  func unrecorded() throws {
    var (story, time) = try calm()
    var flapping = story
    let report = EndpointRefreshed(
      node: NodeID(2), endpoints: record(2).endpoints, apiserverReady: true, version: "0.6.0")
    try story.request(.refreshEndpoints(report))
    #expect(try answer(story, at: time) == "unknown")
    var summary = Trouble(of: NodeID(2), in: flapping.cluster, .slow, since: flapping.now)
    summary.isSummary = true
    try flapping.request(.recordTrouble(.began(summary)))
    time = time + .seconds(1)
    #expect(try answer(flapping, at: time) == "unknown")
  }

  @Test("A scan of a range and a question about one index agree")
  func agreement() throws {
    var (story, begin) = try calm()
    story.now = begin + .seconds(60)
    elect(.leaderLost, knowing: begin, &story)
    try story.request(.suspect(NodeID(1)))
    let later = try story.history.laterEvidence(for: 1...story.history.head)
    for state in story.states where state.isFormed {
      let scanned = PastAvailability(state, at: state.lastTime, later)
      let asked = try story.history.past(of: state)
      #expect(scanned.verdict == asked.verdict && scanned.doubt == asked.doubt)
    }
  }
}
