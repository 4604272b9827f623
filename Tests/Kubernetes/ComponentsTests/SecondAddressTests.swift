import Basics
import Fakes
import Membership
import Platform
import Testing

@testable import Kubernetes
@testable import NodeKit

@Suite("A Node's second address")
struct SecondAddressTests {
  private static let dualStack = [
    SettingKey.podRange: "10.244.0.0/16,fd00:10:244::/56",
    SettingKey.serviceRange: "10.96.0.0/16,fd00:10:96::/112",
  ]

  /// Returns the `--node-ip` of each start of the kubelet, while the machine has these addresses
  /// beside its first, one list after another.
  private func starts(_ settings: [String: String], over lists: [[String]]) async throws -> [String]
  {
    var found: [String] = []
    try await SupervisorBench.run { bench in
      try await bench.beginSettled(settings)
      for list in lists {
        let own = try (["10.0.0.1"] + list).map {
          MachineAddress(host: try Host(parsing: $0), interface: "eth0")
        }
        bench.machine.ownAddresses.replace(by: own)
        try await bench.clock.pass(seconds: 90)
      }
      found = bench.machine.starts(of: .kubelet).compactMap { $0.plan.flags["node-ip"] }
    }
    return found
  }

  @Test("The kubelet restarts for the first one and for a successor, but not for a gap")
  func restarts() async throws {
    let both = ["fd00::1", "2001:db8::1"]
    let lists = [both, [], ["2001:db8::1"], both, ["fd00:2::1"]]
    #expect(
      try await starts(Self.dualStack, over: lists)
        == ["10.0.0.1", "10.0.0.1,fd00::1", "10.0.0.1,fd00:2::1"])
  }

  @Test("A cluster with one family gets none")
  func oneFamily() async throws {
    #expect(try await starts([:], over: [["fd00::1"]]) == ["10.0.0.1"])
  }
}
