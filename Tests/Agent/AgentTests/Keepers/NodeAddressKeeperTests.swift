import Basics
import FeatureKit
import Foundation
import Membership
import Platform
import Testing

@testable import Agent
@testable import NodeKit

@Suite("The keeper of the node's address")
struct NodeAddressKeeperTests {
  private let hosts = Shared<[String]>([])
  private let moves = Shared<[String]>([])

  private var addresses: [MachineAddress] {
    hosts.value.compactMap { try? Basics.Host(parsing: $0) }
      .map { MachineAddress(host: $0, interface: "eth0") }
  }

  private func makeBench(_ settings: AgentSettings, isClusterIPv6: Bool? = nil) -> KeeperBench {
    var settings = settings
    settings.isAddressChosen = false
    let keeper = NodeAddressKeeper(
      settings: settings, addresses: { addresses }, isClusterIPv6: { isClusterIPv6 },
      moved: { host in moves.withLock { $0.append("\(host)") } })
    return KeeperBench([keeper])
  }

  /// Gives the machine these addresses for one pass.
  private func show(_ own: String..., to bench: KeeperBench) async {
    hosts.replace(by: own)
    await bench.leap(by: .seconds(4))
  }

  /// Returns the address with which the agent would start now.
  private func addressAtStart(_ settings: AgentSettings) throws -> String? {
    var options = AgentOptions()
    options.dataDirectory = settings.dataDirectory.path
    let file = NodeFile(
      cluster: "1", node: "1", name: "n1", role: .worker, address: "\(settings.address)",
      isAddressChosen: false, clusterPort: 1, datastorePort: 2, apiserverPort: 3)
    return try options.ownAddress(file, among: addresses, takesVirtual: true)?.host.description
  }

  @Test("The agent moves only once the machine has had the same other address twice")
  func steady() async throws {
    try await withDataDirectory { settings in
      let bench = makeBench(settings)
      for host in ["10.0.0.2", "10.0.0.1", "10.0.0.3"] { await show(host, to: bench) }
      #expect(moves.value == [])
      await show("10.0.0.3", to: bench)
      #expect(moves.value == ["10.0.0.3"])
      let atStart = try addressAtStart(settings)
      #expect(atStart == "10.0.0.3")
    }
  }

  @Test("Without a successor, the node says that it waits, and its next start waits too")
  func lost() async throws {
    try await withDataDirectory { settings in
      let bench = makeBench(settings)
      await show("10.0.0.1", "10.0.0.7", "fd00::1", to: bench)
      for _ in 1...3 { await show("10.0.0.7", "fd00::1", to: bench) }
      #expect(bench.alerts == ["n1 waits for its address 10.0.0.1, which its machine has lost"])
      let atStart = try addressAtStart(settings)
      #expect(atStart == nil)
      await show("10.0.0.1", "fd00::1", to: bench)
      #expect(bench.alerts == [] && moves.value == [])
    }
  }

  @Test("A node that has left its cluster's family restarts once, with an address of that family")
  func wrongFamily() async throws {
    try await withDataDirectory { settings in
      var moved = settings
      moved.address = try Basics.Host(parsing: "fd00::1")
      let bench = makeBench(moved, isClusterIPv6: false)
      for _ in 1...2 { await show("10.0.0.1", "fd00::1", to: bench) }
      let atStart = try addressAtStart(moved)
      #expect(atStart == "10.0.0.1")
      let next = makeBench(settings, isClusterIPv6: false)
      for _ in 1...3 { await show("10.0.0.1", "fd00::1", to: next) }
      #expect(moves.value == ["10.0.0.1"])
    }
  }

  @Test("A history that cannot be written is reported, and does not keep the node from moving")
  func unwritable() async throws {
    try await withDataDirectory { settings in
      let bench = makeBench(settings)
      await show("10.0.0.1", to: bench)
      let path = settings.dataDirectory.path + "/addresses.json"
      try FileManager.default.removeItem(atPath: path)
      try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: false)
      hosts.replace(by: ["10.0.0.3"])
      await bench.pass(.seconds(60))
      #expect(moves.value.first == "10.0.0.3")
      #expect(bench.alerts.map { $0.contains("addresses.json") } == [true])
    }
  }
}
