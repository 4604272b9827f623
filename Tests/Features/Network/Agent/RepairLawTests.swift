import Basics
import Fakes
import FeatureKit
import Membership
import Platform
import Projections
import Testing

@testable import NetworkFeature
@testable import PodNetwork

/// Answers every connection, except at the ports that a test closes.
private struct PortSender: ProbeSender {
  let closed: Shared<Set<UInt16>>

  func knock(at host: Host, port: UInt16) throws(Failure) {
    if closed.value.contains(port) { throw SystemProbeSender.silence }
  }
  func ping(_ host: Host, size: Int, limit: Duration) { Issue.record("the trial pings") }
  func resolve(at host: Host, domain: String) { Issue.record("the trial asks for a name") }
}

/// A node with every keeper whose repair disturbs pods, and with five pods that have hostPorts.
private struct RepairBench {
  static let hostPorts: [UInt16] = [8081, 8082, 8083, 8084, 8085]

  let node: FakeNode
  let shared = NetworkExchange()
  let closedPorts = Shared<Set<UInt16>>([])
  let keepers: [any Keeper]
  let bench: KeeperBench

  init(_ node: FakeNode) throws {
    self.node = node
    let own = NodeRange(node: NodeID(1), number: 0, address: "10.0.0.1/24")
    let ranges = try #require(PodRanges("10.244.0.0/16"))
    let layout = try #require(NetworkLayout(own, in: ranges, alwaysTunnels: false))
    let network = ProbedNetwork(layout, family: 0, of: [0: own], mtu: 1500, isMTUFixed: false)
    shared.networks.replace(by: [try #require(network)])
    node.components.triesNetwork.replace(by: true)
    for (number, port) in zip(2..., Self.hostPorts) {
      let id = Self.sandbox(with: port)
      let pod = """
        {"containerId": "\(id)", "ifName": "eth0", "capabilityArgs": {"portMappings": [
          {"HostPort": \(port), "ContainerPort": 80, "Protocol": "tcp", "HostIP": ""}]},
         "result": {"cniVersion": "0.4.0", "interfaces": [],
                    "ips": [{"address": "10.244.0.\(number)/24", "gateway": "10.244.0.1"}]}}
        """
      try node.machine.write(id, to: "/run/muster/addresses/muster/10.244.0.\(number)")
      try node.machine.write(pod, to: "/var/lib/cni/results/muster-\(id)-eth0")
    }
    keepers = [
      ServiceRulesKeeper(components: node.components, shared: shared),
      ServiceProbeKeeper(
        components: node.components, shared: shared, addresses: ClusterAddressWatch(node),
        pod: PortSender(closed: closedPorts)),
    ]
    bench = KeeperBench(keepers, clock: node.machine.clock)
  }

  static func sandbox(with port: UInt16) -> String { String(repeating: "\(port)", count: 16) }

  /// Lets five seconds pass, and returns what the keepers have had repaired.
  func step() async -> Set<String> {
    let before = node.components.kubeProxy.value
    await bench.pass(.seconds(5))
    let sandboxes = shared.probeRequests.replace(by: .init()).brokenSandboxes
    return sandboxes.union(before == node.components.kubeProxy.value ? [] : ["kube-proxy"])
  }

  /// Returns the seconds at which repairs were made.
  /// - Parameter fault: runs before each step, with the seconds since the last repair.
  func repairs(in seconds: Int, fault: (Int?) -> Void) async -> [Int] {
    var times: [Int] = []
    for second in stride(from: 0, to: seconds, by: 5) {
      fault(times.last.map { second - $0 })
      if await !step().isEmpty { times.append(second) }
    }
    return times
  }

  var hasGivenUp: Bool { bench.alerts.contains { $0.contains("have not helped") } }
}

@Suite("Every repair that disturbs pods keeps one law", .timeLimit(.minutes(10)))
struct RepairLawTests {
  enum Fault: CaseIterable {
    case deadService, unreadableChains, deadHostPort

    fileprivate func set(_ isPresent: Bool, on bench: RepairBench) {
      switch self {
      case .deadService: bench.shared.note(hasDeadService: isPresent, by: "test")
      case .deadHostPort: bench.closedPorts.replace(by: isPresent ? [8081] : [])
      case .unreadableChains:
        bench.node.machine.facts.withLock {
          $0["nft wrote nat CNI-HOSTPORT-MASQ"] = isPresent ? "again" : nil
        }
      }
    }
  }

  @Test("Without harm there is none")
  func harmless() async throws {
    try await FakeNode.with { node in
      let bench = try RepairBench(node)
      #expect(await bench.repairs(in: 300) { _ in } == [] && bench.bench.alerts == [])
    }
  }

  @Test(
    "A fault that none can cure gets three, ever slower, and a report", arguments: Fault.allCases)
  func incurable(fault: Fault) async throws {
    try await FakeNode.with { node in
      let bench = try RepairBench(node)
      let times = await bench.repairs(in: 900) { _ in fault.set(true, on: bench) }
      try #require(times.count == 3, "\(times)")
      #expect(times[1] - times[0] >= 25 && times[2] - times[1] >= times[1] - times[0] + 20)
      #expect(bench.hasGivenUp)

      // Once the owner has removed the cause, all is as before.
      #expect(await bench.repairs(in: 90) { _ in fault.set(false, on: bench) } == [])
      #expect(bench.bench.alerts == [])
      node.components.restartKubeProxy()
      #expect(await bench.repairs(in: 25) { _ in fault.set(true, on: bench) }.count == 1)
    }
  }

  @Test(
    "A fault that each hides for a moment gets no more",
    arguments: [Fault.deadService, .deadHostPort])
  func hidden(fault: Fault) async throws {
    try await FakeNode.with { node in
      let bench = try RepairBench(node)
      let times = await bench.repairs(in: 900) { fault.set($0 ?? .max > 20, on: bench) }
      #expect(times.count == 3 && bench.hasGivenUp, "\(times)")
    }
  }

  @Test(
    "Each reload of the firewall gets its repair, if that helps",
    arguments: [Fault.deadService, .deadHostPort])
  func quickReloads(fault: Fault) async throws {
    try await FakeNode.with { node in
      let bench = try RepairBench(node)
      for reload in 2...6 {
        #expect(await bench.repairs(in: 10) { _ in fault.set(false, on: bench) } == [])
        node.machine.facts.withLock { $0["nat handle"] = "\(reload)" }
        #expect(await bench.step() == ["kube-proxy"])
        let times = await bench.repairs(in: 25) { fault.set($0 == nil, on: bench) }
        #expect(times.count == 1 && !bench.hasGivenUp, "reload \(reload): \(times)")
      }
    }
  }

  @Test("Repairs that help are not limited to three")
  func manyHostPorts() async throws {
    try await FakeNode.with { node in
      let bench = try RepairBench(node)
      bench.closedPorts.replace(by: Set(RepairBench.hostPorts))
      for _ in 0..<60 {
        let repaired = await bench.step()
        bench.closedPorts.withLock { ports in
          ports = ports.filter { !repaired.contains(RepairBench.sandbox(with: $0)) }
        }
      }
      #expect(bench.closedPorts.value == [] && bench.bench.alerts == [])
    }
  }

  @Test("No other keeper makes such a repair")
  func coverage() async throws {
    let root = "/" + #filePath.split(separator: "/").dropLast(5).joined(separator: "/")
    let repairs =
      #"RepairPacing|\.restartKubeProxy|\.remove\w*(Chains|Tables)|brokenSandboxes\.insert"#
    // The pacing itself, and the kernel's calls, are declared in `Kernel`.
    let skipped = ["--exclude-dir=Kernel", "--exclude=*.md"]
    let places = ["Agent", "Features"].map { "\(root)/Sources/\($0)" }
    let files = try await LocalMachine.run(
      ["grep", "-rlE", repairs] + skipped + places, .longTimeout)
    let found = files.split(separator: "\n").compactMap { $0.split(separator: "/").last }
    let covered = try await FakeNode.with { try RepairBench($0).keepers.map { "\(type(of: $0))" } }
    #expect(found.map(String.init).sorted() == covered.map { $0 + ".swift" }.sorted())
  }
}
