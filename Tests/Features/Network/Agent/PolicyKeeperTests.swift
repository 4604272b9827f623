import Basics
import Fakes
import FeatureKit
import Membership
import NodeKit
import Platform
import Testing

@testable import NetworkFeature
@testable import PodNetwork
@testable import Rules

private final class FakeFirewall: PolicyFirewall {
  let note = Shared<Bool?>(nil)
  let table = Shared<String?>(nil)
  let isBroken = Shared(false)
  let isBypassed = Shared(false)
  let changes = VersionSignal()
  private let found = Shared<TableWatch.Damage?>(nil)

  var damage: TableWatch.Damage? { found.value }
  var hasPolicies: Bool? { note.value }

  func note(hasPolicies: Bool) { note.replace(by: hasPolicies) }
  func isLoaded() -> Bool { table.value != nil }
  func leaks() -> Bool { isBypassed.value }
  func remove() { unload() }
  func unload() { table.replace(by: nil) }
  func pods(known: [String: LocalPod]) -> [String: LocalPod] { known }
  func forgetConnections(of address: Host) {}

  func load(_ text: String) throws {
    if isBroken.value { throw Failure("no such module") }
    table.replace(by: text)
    found.replace(by: nil)
  }

  /// Changes the table in a way that no check finds.
  func edit(noticedAs damage: TableWatch.Damage) {
    table.replace(by: "edited")
    found.replace(by: damage)
    changes.raise()
  }
}

@Suite(.timeLimit(.minutes(5)))
struct PolicyKeeperTests {
  private let clock = FakeClock.forKeepers()
  private let firewall = FakeFirewall()
  private let starting = StartingPods()
  /// What the control plane says; nil while it is away.
  private let rules = Shared<NodePolicy?>(nil)

  private func start() -> KeeperBench {
    let components = FakeComponents()
    components.set(FakeComponents.network)
    let policy = Shared<NodePolicy?>(nil)
    let follower = PolicyFetchKeeper(components: components, policy: policy, starting: starting) {
      known in
      clock.advance(by: .milliseconds(500))
      guard let policy = rules.value else { throw Failure("no answer") }
      let version = String(decoding: try JSON.encode(policy), as: UTF8.self)
      return version == known ? nil : PolicyUpdate(version: version, policy: policy)
    }
    let keeper = PolicyKeeper(
      components: components, firewall: firewall, policy: policy, starting: starting,
      publish: { pod in rules.withLock { $0?.pods[pod.uid] = pod } })
    return KeeperBench([follower, keeper], clock: clock)
  }

  private var closedPod: NodePolicy {
    var policy = NodePolicy()
    policy.isActive = true
    policy.profiles = [[]]
    policy.pods["u"] = .init(namespace: "a", name: "web", uid: "u", addresses: [], egress: 0)
    return policy
  }

  @Test("A new pod gets its rules and its address is published, also after a flush")
  func newPod() async throws {
    rules.replace(by: closedPod)
    let bench = start()
    await bench.pass(.seconds(35))
    #expect(firewall.isLoaded())
    let pod = try #require(LocalPod(sandbox: "s", uid: "u", device: "veth1", addresses: [.ipv4(9)]))
    async let held: Void = starting.hold(pod, atMost: .seconds(600))
    while rules.value?.knows(pod) != true {
      try await Task.sleep(for: .milliseconds(1))
      await bench.pass(.seconds(0))
    }
    await bench.pass(.seconds(35))
    #expect(starting.waiting.isEmpty)
    try await held
    firewall.unload()
    await bench.pass(.seconds(35))
    #expect(firewall.isLoaded())
    #expect(firewall.table.value?.contains(#""veth1" : goto sent0"#) == true)

    rules.replace(by: NodePolicy())
    await bench.pass(.seconds(35))
    #expect(!firewall.isLoaded() && firewall.hasPolicies == false)
  }

  @Test(
    "Without a control plane, the last table stays, or a closed one comes",
    arguments: ["last", nil])
  func withoutControlPlane(table: String?) async throws {
    firewall.note(hasPolicies: true)
    firewall.table.replace(by: table)
    let bench = start()
    await bench.pass(.seconds(35))
    #expect(bench.alerts.first?.hasSuffix("no answer") == true)
    #expect(firewall.table.value?.contains(table ?? "ip saddr 10.244.0.0/16 drop") == true)
  }

  @Test("A table that cannot be loaded is reported, and noted so that no pod starts")
  func brokenKernel() async throws {
    rules.replace(by: closedPod)
    firewall.isBroken.replace(by: true)
    let bench = start()
    await bench.pass(.seconds(35))
    #expect(bench.alerts.first?.hasSuffix("no such module") == true)
    #expect(firewall.hasPolicies == true)
    firewall.isBroken.replace(by: false)
    await bench.pass(.seconds(35))
    #expect(firewall.isLoaded() && bench.alerts == [])
  }

  @Test("A table without effect is reported for as long as loading it again does not help")
  func bypassedTable() async throws {
    rules.replace(by: closedPod)
    firewall.isBypassed.replace(by: true)
    let bench = start()
    await bench.pass(.seconds(35))
    #expect(bench.alerts.first?.contains("bypassing") == true)
    firewall.isBypassed.replace(by: false)
    await bench.pass(.seconds(35))
    #expect(bench.alerts == [])
  }

  @Test(
    "A damaged table is restored at once, and only edits that go on are reported",
    arguments: [TableWatch.Damage.edited, .possible])
  func damagedTable(damage: TableWatch.Damage) async throws {
    rules.replace(by: closedPod)
    let bench = start()
    await bench.pass(.seconds(35))
    let intact = firewall.table.value
    for second in 0..<35 {
      firewall.edit(noticedAs: damage)
      await bench.pass(.seconds(1))
      #expect(firewall.table.value == intact)
      if second == 0 { #expect(bench.alerts == []) }
    }
    #expect(bench.alerts.contains { $0.contains("keeps changing") } == (damage == .edited))
    await bench.pass(.seconds(35))
    #expect(bench.alerts == [])
  }

  @Test(
    "Without a control plane, an edit closes the last agent's table, and lost notices do not",
    arguments: [TableWatch.Damage.edited, .possible])
  func editWithoutControlPlane(damage: TableWatch.Damage) async throws {
    firewall.note(hasPolicies: true)
    firewall.edit(noticedAs: damage)
    await start().pass(.seconds(35))
    #expect((firewall.table.value == "edited") == (damage == .possible))
  }

  @Test("Sets with other ranges have other names, so that a saved table loads beside a newer one")
  func setNames() throws {
    let pods = try #require(AddressRange("10.244.0.0/16"))
    let heads = try ["10.0.0.1/32", "10.0.0.0/8", "10.0.0.0/16"].map { text in
      var policy = NodePolicy()
      policy.peers = [[try #require(AddressRange(text))]]
      let lines = PolicyTable(policy, for: [], in: [pods]).text.split(separator: "\n")
      return lines.first { $0.hasPrefix("set peers") }
    }
    #expect(Set(heads).count == 3)
  }

  @Test("A plugin that another program has chained stays while it is installed")
  func chainedPlugins() {
    let old: JSONValue = [
      "plugins": [["type": "muster-ptp"], ["type": "portmap"], ["type": "mesh"], ["type": "gone"]]
    ]
    let new = NetworkPlugins.configuration(of: [["type": "ptp"]], after: old) { $0 != "gone" }
    #expect(new["plugins"] == [["type": "ptp"], ["type": "mesh"]])
  }

  @Test("The table opens a sandbox only by the rights of a pod with its namespace and name")
  func sandboxName() throws {
    let result = #"{"interfaces": [{"name": "veth1"}], "ips": []}"#
    let plugin = try PolicyPlugin(
      configuration: Array(#"{"cniVersion": "0.4.0", "prevResult": \#(result)}"#.utf8),
      sandbox: "s", arguments: "K8S_POD_NAMESPACE=shop;K8S_POD_NAME=db;K8S_POD_UID=u")
    let pod = try #require(plugin.pod)
    for namespace in ["shop", "team"] {
      var policy = NodePolicy()
      policy.pods["u"] = .init(namespace: namespace, name: "db", uid: "m", addresses: [])
      let isOpen = PolicyTable(policy, for: [pod], in: []).text.firstRange(of: "veth1") != nil
      #expect(isOpen == (namespace == "shop"))
    }
  }
}
