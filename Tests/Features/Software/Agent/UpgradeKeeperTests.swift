import FeatureKit
import Membership
import Platform
import Projections
import Testing

@testable import Agent

@Suite("What follows an upgrade of muster") struct UpgradeKeeperTests {
  @Test("The defaults come once the last node is upgraded, in one rollout")
  func defaults() async throws {
    try await FakeNode.with { node in
      node.log.admit(2)
      let bench = KeeperBench([node.makeDefaultsKeeper(settings: ["probes": "off"])])
      await bench.pass(.seconds(60))
      #expect(await node.log.cluster().setup.rollout == nil)

      node.reportUpgrade(of: 2)
      let index = node.log.applied.version
      await bench.pass(.seconds(3600))
      let setup = await node.log.cluster().setup
      #expect(setup.rollout?.index == index + 1 && bench.alerts == [])
      #expect(setup[\.networkPolicy] && !setup[\.probes] && setup["network"] == "off")
    }
  }

  @Test("A rollout that was taken back is not repeated, and health names the command")
  func abortedDefaults() async throws {
    try await FakeNode.with { node in
      let bench = KeeperBench([node.makeDefaultsKeeper(settings: [:], ending: .aborted)])
      let index = node.log.applied.version
      await bench.pass(.seconds(3600))
      let setup = await node.log.cluster().setup
      #expect(setup.rollout?.index == index + 1)
      let fix = try #require(bench.board.alerts.first?.fix)
      let words = try #require(fix.split(separator: "muster set --force ").last).split(
        separator: " ")
      #expect(words.map { Setting(typed: String($0)) } == setup.missingDefaults)
    }
  }

  @Test("Only older programs are replaced, and only once", arguments: ["1.4.1", "9.0.0"])
  func pins(runc: String) async throws {
    try await FakeNode.with { node in
      let bench = KeeperBench([node.makePinKeeper(runc: runc[...])])
      let before = await node.log.cluster()
      await bench.pass(.seconds(7200))
      let setup = await node.log.cluster().setup
      #expect(setup.rollout?.index == before.lastIndex + 1 && bench.alerts == [])
      #expect((setup.programs == before.setup.programs) == (runc == "9.0.0"))
    }
  }

  @Test("A runc with a hole that stays fails health", arguments: [false, true])
  func hole(hasSource: Bool) async throws {
    try await FakeNode.with { node in
      let keeper = node.makePinKeeper(runc: "1.4.1", hasSource: hasSource, ending: .aborted)
      let bench = KeeperBench([keeper])
      let index = node.log.applied.version
      await bench.pass(.seconds(7200))
      #expect(node.log.applied.version == index + (hasSource ? 2 : 0))
      let alert = try #require(bench.board.alerts.first)
      #expect(alert.kind == Alert.kubernetes && alert.text.contains("runc 1.4.1"))
      #expect(alert.fix.contains("muster upgrade 1.34.3"))
    }
  }
}
