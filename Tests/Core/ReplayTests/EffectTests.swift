// What events did, in words. The transcripts of `ToolTests` show the other types.

import Basics
import Membership
import Replay
import Testing

@Suite struct EffectTests {
  /// Appends an event, and returns what it did.
  private func effect(_ event: Event, in story: inout HistoryBuilder) throws -> String {
    let isElection = event.type == .leaderElected
    story.append(event, term: isElection ? story.cluster.term + 1 : nil)
    return try #require(try story.history.lines().last?.effect)
  }

  @Test("An election after a long gap mentions it: without a quorum nothing else is recorded")
  func silence() throws {
    var story = try HistoryBuilder.sample()
    // The builder adds a second to each gap.
    for (gap, words) in [(8, ""), (145, " · the first event after 2m26s")] as [(Int64, String)] {
      story.now = story.now + .seconds(gap)
      let effect = try effect(.leaderElected(LeaderElected(node: NodeID(2))), in: &story)
      #expect(effect == "n2 leads in term \(story.cluster.term)" + words)
    }
  }

  @Test("Only what changed about a node's addresses and API server is shown")
  func endpoints() throws {
    var story = try HistoryBuilder.sample()
    let member = try #require(story.cluster.node(NodeID(2)))
    var refreshed = EndpointRefreshed(
      node: member.id, endpoints: member.record.endpoints, apiserverReady: member.apiserverReady,
      version: member.record.version)
    func check(_ words: String, _ change: (inout EndpointRefreshed) -> Void) throws {
      change(&refreshed)
      let effect = try effect(.endpointRefreshed(refreshed), in: &story)
      #expect(effect == "n2 " + words)
    }
    try check("further addresses 10.9.0.1:25000") {
      $0.endpoints.extra = [address("10.9.0.1:25000")]
    }
    try check("no further addresses") { $0.endpoints.extra = [] }
    try check("api server now at 10.0.0.2:6443") {
      $0.endpoints.apiserver = address("10.0.0.2:6443")
    }
    try check("api server not ready") { $0.apiserverReady = false }
    try check("now at 10.0.0.7:25000") { $0.endpoints.cluster = address("10.0.0.7:25000") }
  }

  @Test("Removing a node that had left closes its record")
  func closing() throws {
    var story = try HistoryBuilder.sample()
    let removed = Event.nodeRemoved(NodeRemoved(node: NodeID(4), forced: false))
    let effect = try effect(removed, in: &story)
    #expect(effect == "the record of n4, which had left, is closed")
  }
}
