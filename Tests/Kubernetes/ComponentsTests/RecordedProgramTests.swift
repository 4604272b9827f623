import Basics
import Fakes
import Membership
import Platform
import Testing

@testable import Kubernetes
@testable import PodNetwork
@testable import VolumesFeature

private func fixture(_ name: String) throws -> String {
  let root = #filePath.split(separator: "/").dropLast(4).joined(separator: "/")
  return try #require(try PathReader.text(of: "/\(root)/Fixtures/\(name)"))
}

extension FakeMachine {
  /// Answers as in a file of `Fixtures/network-tools`, and fails any other command.
  /// - Parameter changes: other output for some commands.
  fileprivate convenience init(replaying system: String, changes: [String: String] = [:]) throws {
    var outputs: [String: ProgramOutput] = [:]
    for record in try ("\n" + fixture("network-tools/\(system).txt")).split(separator: "\n$ ") {
      let command = String(record.prefix { $0 != "\n" })
      let text = changes[command] ?? String(record.dropFirst(command.count + 1))
      outputs[command] =
        text.hasPrefix("! ")
        ? ProgramOutput(.exited(1), errors: text) : ProgramOutput(.exited(0), text: text)
    }
    self.init(devices: [NetworkLayout.device]) { [outputs] words, _ in
      outputs[words.joined(separator: " ")] ?? ProgramOutput(.exited(2), errors: "not recorded")
    }
  }
}

@Suite("What muster reads from several versions of other programs")
struct RecordedProgramTests {
  private func host(_ text: String) throws -> Host { try Host(parsing: text) }
  private func range(_ text: String) throws -> AddressRange { try #require(AddressRange(text)) }

  @Test("Devices, routes and rules are read", arguments: ["debian-12", "debian-sid"])
  func network(system: String) async throws {
    let (near, far, gateway) = try (host("192.0.2.2"), host("198.51.100.3"), host("10.244.2.0"))
    let mac = "02:6d:75:00:00:02"
    let routes: [NetworkEntry] = try [
      .unreachable(range("10.244.0.0/16")),
      .route(range("10.244.1.0/24"), via: near, isTunnel: false),
      .route(range("10.244.2.0/24"), via: gateway, isTunnel: true),
    ]
    let entries: [NetworkEntry] = [.neighbour(gateway, mac: mac), .forwarding(mac: mac, to: far)]
    try await FakeMachine(replaying: system).use {
      let tunnel = try #require(try await KernelNetwork.link(named: NetworkLayout.device))
      #expect(try tunnel.mtu == 1450 && tunnel.hosts == [host("10.244.0.0")])
      #expect(try await KernelNetwork.link(with: host("192.0.2.1"))?.ifname == "eth0")
      #expect(try await KernelNetwork.routes(isIPv6: false) == routes)
      #expect(try await !KernelNetwork.hasRoute(to: host("10.244.0.5"), over: "veth1"))
      #expect(try await KernelNetwork.tunnelEntries() == entries)
      let table = try #require(try await KernelNetwork.table())
      #expect(table.members == [.member(near), .member(far)] && table.rules == 2)
      #expect(try await Firewalld.rules() == nil)
      // The rule is there. An attempt to write it would throw.
      try await KernelNetwork.setExceptions(
        ["muster-pods-0-10.244.0.0/16": "FORWARD"], isIPv6: false)
    }
  }

  @Test("An answer in an unknown form is named with the program's version")
  func unknownForms() async throws {
    let other = #"{"other": []}"#
    let changes = [
      "ip -json -4 route show proto 77": other, "nft --json list table inet muster": other,
    ]
    try await FakeMachine(replaying: "debian-sid", changes: changes).use {
      let routes = await failure { _ = try await KernelNetwork.routes(isIPv6: false) }
      #expect(routes.contains("iproute2-7.3.0") && routes.contains("does not know"))
      #expect(await failure { _ = try await KernelNetwork.table() }.contains("nftables v1.1.7"))
    }
  }

  @Test("Only runc's own word counts as an empty list of containers")
  func runcList() async throws {
    let machine = FakeMachine { _, _ in ProgramOutput(.exited(0), text: "runc version 9\n") }
    try await machine.use {
      let containers = try await PodCommand.containers(in: "null\n", of: "runc")
      #expect(containers.isEmpty)
      let words = await failure { _ = try await PodCommand.containers(in: "{}", of: "runc") }
      #expect(words.contains("runc version 9"))
    }
  }

  @Test(
    "containerd's configuration names the directories of plugins", arguments: ["1.6.20", "2.1.9"])
  func containerd(version: String) throws {
    let dump = try fixture("containerd/\(version).toml")
    let facts = RuntimeFacts(configuration: dump, version: "")
    #expect(facts.plugins.programs == "/usr/lib/cni" && !facts.usesSystemd)
    #expect(facts.plugins.configurations == "/etc/cni/net.d")
    let changed = dump.replacing("SystemdCgroup = false", with: "SystemdCgroup = true")
    #expect(RuntimeFacts(configuration: changed, version: "").usesSystemd)
  }
}
