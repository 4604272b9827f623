import AgentAPI
import Membership
import Testing

@testable import NodeCommands

@Suite("Asking peers whether they reach a node")
struct ReachFindingsTests {
  @Test("A peer that does not answer counts neither as reaching the node nor as failing to")
  func silentPeer() async throws {
    let answers = ["n1": [:], "n2": ["n4": "n4 is not reachable from n2"]]
    let nodes = TestNodes { answers[$0.name].map(ReachAnswer.init(problems:)) }
    let (address, key) = (try #require(Address("10.0.0.1:25000")), Digest(words: [1, 2, 3, 4]))
    let findings = await nodes.ask(
      ["n1", "n2", "n3"].map { NodeAddress($0, at: address, key: key) },
      toReach: [ReachRequest.Target(name: "n4", key: "", addresses: [])])
    #expect(findings.problems == ["n4 is not reachable from n2"])
    #expect(findings.unknown == ["n3 did not say whether it reaches n4: no answer"])
  }
}
