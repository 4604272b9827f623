import Fakes
import Platform
import Projections
import Testing

@testable import NetworkFeature

@Suite("Restarts of kube-proxy for its rules", .timeLimit(.minutes(5)))
struct ServiceRulesKeeperTests {
  private let shared = NetworkExchange()

  private func withKeeper(_ body: (FakeNode, KeeperBench) async -> Void) async throws {
    try await FakeNode.with { node in
      let keeper = ServiceRulesKeeper(components: node.components, shared: shared)
      let bench = KeeperBench([keeper], clock: node.machine.clock)
      await bench.pass(.seconds(10))
      await body(node, bench)
    }
  }

  private func restarts(on node: FakeNode) -> Int32? {
    node.components.kubeProxy.value.map { $0 - 1 }
  }

  @Test("Each reload of the firewall causes one")
  func reload() async throws {
    try await withKeeper { node, bench in
      for count: Int32 in 1...2 {
        node.machine.facts.withLock { $0["nat handle"] = "\(count + 1)" }
        await bench.pass(.seconds(6))
        #expect(restarts(on: node) == count && shared.probeRequests.value.repair)
        await bench.pass(.seconds(60))
        #expect(restarts(on: node) == count && bench.alerts == [])
      }
    }
  }

  private func deletesChains(on node: FakeNode) -> Bool {
    node.machine.calls.value.contains { $0.name.contains("flush chain") }
  }

  @Test(
    "Another program's rule causes none, and fails nothing",
    arguments: ["nat ts-postrouting", "nat POSTROUTING", "filter INPUT"])
  func foreignRule(chain: String) async throws {
    try await withKeeper { node, bench in
      node.machine.facts.withLock { $0["nft wrote \(chain)"] = "" }
      node.components.restartKubeProxy()
      await bench.pass(.seconds(60))
      #expect(restarts(on: node) == 1 && bench.alerts == [] && !deletesChains(on: node))
    }
  }

  @Test(
    "A dead Service costs Kubernetes its chains only if they are unreadable themselves",
    arguments: ["ts-postrouting", "KUBE-POSTROUTING"])
  func unreadable(chain: String) async throws {
    try await withKeeper { node, bench in
      node.machine.facts.withLock { $0["nft wrote nat \(chain)"] = "" }
      node.components.restartKubeProxy()
      await bench.pass(.seconds(60))
      #expect(!deletesChains(on: node))
      shared.note(hasDeadService: true, by: "probe")
      await bench.pass(.seconds(1))
      #expect(restarts(on: node) == 2 && deletesChains(on: node) == chain.hasPrefix("KUBE-"))
    }
  }

  @Test("A reload that leaves portmap's chains unreadable is repaired once")
  func unreadableHostPorts() async throws {
    try await withKeeper { node, bench in
      node.machine.facts.withLock { facts in
        facts["nft wrote nat CNI-HOSTPORT-MASQ"] = ""
        facts["nat handle"] = "2"
      }
      await bench.pass(.seconds(120))
      #expect(restarts(on: node) == 1 && deletesChains(on: node) && bench.alerts == [])
    }
  }

  @Test("A kube-proxy that could not start again keeps running")
  func fatalRestart() async throws {
    try await withKeeper { node, bench in
      node.machine.facts.withLock { facts in
        facts["nft wrote nat POSTROUTING"] = ""
        facts["nat handle"] = "2"
      }
      await bench.pass(.seconds(10))
      #expect(bench.alerts == [])
      shared.note(hasDeadService: true, by: "probe")
      await bench.pass(.seconds(10))
      #expect(restarts(on: node) == 0 && bench.alerts.contains { $0.contains("POSTROUTING") })
    }
  }

  @Test("A reload while the API is away causes one once it is back")
  func withoutAPI() async throws {
    try await withKeeper { node, bench in
      node.components.kubeProxy.replace(by: nil)
      node.machine.facts.withLock { $0["nat handle"] = "2" }
      await bench.pass(.seconds(60))
      node.components.kubeProxy.replace(by: 1)
      await bench.pass(.seconds(6))
      #expect(restarts(on: node) == 1)
    }
  }
}
