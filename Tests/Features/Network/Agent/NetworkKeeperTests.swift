import Fakes
import FeatureKit
import NodeKit
import Platform
import PodNetwork
import Projections
import Testing

@testable import Kubernetes
@testable import Membership
@testable import NetworkFeature

@Suite(.timeLimit(.minutes(5)))
struct NetworkKeeperTests {
  private func withNetwork(_ body: (FakeNode, KeeperBench) async throws -> Void) async throws {
    try await FakeNode.with { node in
      try node.addWork(for: "PodNetworkFeature")
      let keepers = PodNetworkFeature(node).keepers(for: .components(node.components))
      // The fake node holds no long poll.
      try await body(
        node, KeeperBench(keepers.filter { !($0 is PolicyFetchKeeper) }, clock: node.machine.clock))
    }
  }

  @Test("Another network plugin is reported until muster's network is turned off")
  func rivalPlugin() async throws {
    try await withNetwork { node, bench in
      try node.machine.write("", to: "/etc/cni/net.d/10-calico.conflist")
      await bench.pass(.seconds(1))
      var answer = ComponentsAnswer(folder: "")
      bench.board.addFailures(to: &answer, on: "n1")
      #expect(answer.troubles?.first?.hasPrefix("the network of the pods: another network") == true)
      node.components.set([:])
      await bench.pass(.seconds(1))
      #expect(bench.alerts == [] && node.components.prerequisites.network.problem == nil)
    }
  }

  @Test("The network stays while the settings are not known")
  func unknownSettings() async throws {
    try await withNetwork { node, bench in
      await bench.pass(.seconds(1))
      let before = node.machine.state
      node.components.set(nil)
      await bench.pass(.seconds(5))
      #expect(before["route 10.244.1.0/24"] != nil && node.machine.differences(to: before) == [])
    }
  }

  @Test("A pod gets its route back although the probes get no places")
  func repairWithoutProbes() async throws {
    try await withNetwork { node, bench in
      node.machine.facts.withLock { $0["nsenter says"] = "no namespaces" }
      await bench.pass(.seconds(40))
      #expect(node.machine.facts.value.keys.contains { $0.hasPrefix("route 10.244.0.5") })
      #expect(bench.alerts.contains { $0.contains("no namespaces") })
    }
  }

  @Test("firewalld lets the pods through, with or without probes", arguments: ["on", "off"])
  func firewalld(probes: String) async throws {
    try await withNetwork { node, bench in
      node.components.set(FakeComponents.network.merging(["probes": probes]) { $1 })
      node.machine.facts.withLock { $0["firewalld"] = "table inet firewalld {}" }
      await bench.pass(.seconds(1))
      #expect(node.machine.facts.value["firewall-cmd --add-source=10.244.0.0/16"] != nil)
      #expect(TunnelChoice(node.settings.dataDirectory).isTaken)
    }
  }

  @Test("Another program's rule fails nothing, and the other chains get muster's exceptions")
  func foreignRule() async throws {
    try await withNetwork { node, bench in
      node.machine.facts.withLock { $0["nft wrote filter INPUT"] = "" }
      await bench.pass(.seconds(100))
      let chains = node.machine.facts.value.keys.filter { $0.hasPrefix("rule ") }
        .map { $0.split(separator: " ")[1] }
      let writes = node.machine.calls.value.count { $0.name.hasPrefix("iptables-restore") }
      #expect(Set(chains) == ["FORWARD", "OUTPUT"] && writes == 1 && bench.alerts == [])
    }
  }

  @Test("Another program's address on the tunnel is no reason to replace it")
  func foreignAddress() async throws {
    try await withNetwork { node, bench in
      await bench.pass(.seconds(1))
      node.machine.facts.withLock {
        $0["address muster0"]? += #", {"local": "169.254.7.7", "scope": "global"}"#
      }
      await bench.pass(.seconds(40))
      #expect(node.machine.facts.value["address muster0"]?.contains("169.254.7.7") == true)
    }
  }

  @Test("A kernel without nftables is named, with all that iptables says")
  func kernel() async throws {
    try await withNetwork { node, bench in
      try node.machine.write("6.1.0\n", to: "/proc/sys/kernel/osrelease")
      node.machine.facts.withLock {
        $0["iptables-restore says"] =
          "v1.8.9 (nf_tables): \nTABLE_ADD failed (Operation not supported)"
      }
      await bench.pass(.seconds(10))
      let problem = node.components.prerequisites.network.problem
      #expect(problem?.contains("(Operation not supported). The kernel 6.1.0 lacks") == true)
      #expect(bench.board.alerts.map(\.condition) == ["pod-network"])
    }
  }

  @Test("A probe that cannot open its port fails its condition")
  func closedPort() async throws {
    try await withNetwork { node, bench in
      await bench.pass(.seconds(1))
      node.machine.facts.withLock { $0["iptables says"] = "no repair" }
      for place in ["pod", "outside"] {
        try await LocalMachine.remove("/run/muster/probes/\(place)")
      }
      node.components.triesNetwork.replace(by: true)
      await bench.pass(.seconds(40))
      #expect(
        bench.alerts.contains { $0.contains("cannot open their port") }
          && bench.board.probes.isPending)
    }
  }

  @Test("Without a majority, only a node that has a range follows the others", arguments: [1, 2])
  func rangesWithoutMajority(node: UInt64) async throws {
    var setup = KubernetesSetup()
    func table(adding id: UInt64) throws -> RangeTable {
      let range = NodeRange(node: NodeID(id), number: Int(id), address: "10.0.0.\(id)/24")
      setup.nodeRanges[Int(id)] = .init(range, at: id)
      let cluster = Cluster(id: ClusterID(1), incarnation: 1, formed: .now, nodes: [], setup: setup)
      return try #require(RangeTable(cluster, since: []))
    }
    let feed = NetworkExchange.Feed(
      try #require(PodRanges("10.244.0.0/16")), after: try table(adding: 1))
    let next = try table(adding: 3)
    let shared = NetworkExchange()
    shared.replaceFeed(by: feed)
    let follower = PodRangeKeeper(
      node: NodeID(node), shared: shared, poll: { _ in next },
      claim: { _, _ in throw Failure("no majority") })
    let bench = KeeperBench([follower])
    await bench.pass(.seconds(10))
    #expect(feed.pending.value == (node == 1 ? [next] : []) && bench.alerts.count == 1)
  }
}
