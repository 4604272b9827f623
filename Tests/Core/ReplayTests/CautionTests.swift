import Membership
import Testing

@testable import Replay

@Suite("What costs availability")
struct CautionTests {
  private func story(_ count: Int) throws -> HistoryBuilder {
    var story = HistoryBuilder()
    story.append(.clusterFormed(ClusterFormed(cluster: ClusterID(7), first: record(1))))
    story.append(.leaderElected(LeaderElected(node: NodeID(1))), term: 2)
    for n in 2..<count + 1 { try story.join(n) }
    return story
  }

  private func costs(
    _ story: HistoryBuilder, _ change: WhatIfChange, without lost: Set<String> = []
  ) throws -> Bool {
    try WhatIf(change, on: story.cluster, unreachable: lost).costsAvailability
  }

  @Test(
    "A preview gets a proposed policy in the released form, and reads the same change from it",
    arguments: [
      ["voters", "5", "voters,5"], ["suspect-after", "20s", "suspect-after,20000"],
      ["recover-after", "30", "recover-after,30000"],
    ])
  func proposals(words: [String]) throws {
    let row = try #require(PolicyRow(named: words[0]))
    let proposal = try #require(PolicyProposal(row, typed: words[1]))
    #expect(proposal.previewTarget == words[2])
    #expect(try WhatIfChange(["policy", words[2]]) == .policy(proposal.change))
  }

  @Test("Losing the third voter costs availability, whether or not all voters are in contact")
  func thirdVoter() throws {
    let three = try story(3)
    for lost in [[], ["n2"]] as [Set<String>] {
      for change in [
        .leave("n3"), .demote("n3"), .removeNode("n3", forced: true), .fail(["n3"]),
        try WhatIfChange(["policy", "voters", "1"]),
      ] as [WhatIfChange] {
        #expect(try costs(three, change, without: lost), "\(change) without \(lost)")
      }
    }
    #expect(try costs(three, .leave("n1")))
  }

  @Test("Changes that are harmless, refused or only record a loss do not cost availability")
  func harmless() throws {
    var four = try story(4)
    try four.join(5, .worker)
    for change in [
      .leave("n4"), .leave("n3"), .demote("n2"), .leave("n5"), .promote("n5"),
      try WhatIfChange(["policy", "standbys", "0"]), try WhatIfChange(["policy", "voters", "2"]),
    ] as [WhatIfChange] {
      #expect(try !costs(four, change), "\(change)")
    }
    let three = try story(3)
    // A node that is lost is removed without force.
    #expect(try !costs(three, .removeNode("n3", forced: false), without: ["n3"]))
    #expect(try !costs(three, .removeNode("n3", forced: false)))
    #expect(try !costs(three, .leave("n3"), without: ["n1", "n2"]))
    #expect(try !costs(try story(2), .leave("n1")))
    #expect(throws: HistoryQueryError.self) { try WhatIfChange(["policy", "voters", "many"]) }
  }
}
