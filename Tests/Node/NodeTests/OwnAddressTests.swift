import Basics
import Membership
import Testing

@testable import NodeKit

@Suite("The default address of a node")
struct OwnAddressTests {
  private func address(
    _ host: String, _ interface: String, isDefault: Bool = false, isTemporary: Bool = false
  ) throws -> MachineAddress {
    MachineAddress(
      host: try Host(parsing: host), interface: interface, isDefault: isDefault,
      isTemporary: isTemporary)
  }

  private func best(_ addresses: [MachineAddress]) -> String? {
    MachineAddress.best(of: addresses)?.host.description
  }

  @Test("is that of the default route, or else the first that others can reach")
  func order() throws {
    let loopback = [try address("127.0.0.1", "lo"), try address("::1", "lo")]
    let lan = try address("10.0.0.1", "eth0")
    let second = try address("10.1.0.1", "eth1")
    let six = try address("2001:db8::1", "eth0")
    #expect(best(loopback) == nil)
    #expect(best(loopback + [lan, second]) == "10.0.0.1")
    #expect(best(loopback + [lan, try address("10.1.0.1", "eth1", isDefault: true)]) == "10.1.0.1")
    #expect(best(loopback + [six]) == "2001:db8::1")
    #expect(best(loopback + [six, lan]) == "10.0.0.1")
    #expect(best([lan, try address("2001:db8::1", "eth0", isDefault: true)]) == "2001:db8::1")
  }

  @Test("is not an address of a container network or VPN, and not a temporary one")
  func unsuited() throws {
    let lan = try address("10.0.0.1", "enp3s0")
    for interface in ["docker0", "br-0123456789ab", "virbr0", "cni0", "wg0", "tun0", "tailscale0"] {
      let other = try address("172.17.0.1", interface, isDefault: true)
      #expect(best([other, lan]) == "10.0.0.1", "\(interface)")
      #expect(best([other]) == "172.17.0.1", "\(interface), without another interface")
    }
    #expect(try !address("10.0.0.1", "br-lan").isVirtual)
    let temporary = try address("2001:db8::77", "eth0", isDefault: true, isTemporary: true)
    #expect(best([temporary]) == nil)
    #expect(
      best([try address("2001:db8:1::1", "eth1"), temporary, try address("fd00::1", "eth0")])
        == "fd00::1")
  }

  /// Returns the address of a node whose previous address was `recorded`.
  private func resolvedAddress(
    _ recorded: String?, isChosen: Bool? = nil, _ own: [MachineAddress], given: String? = nil,
    takesVirtual: Bool = false
  ) throws -> String? {
    var options = AgentOptions()
    options.dataDirectory = "/nowhere"
    options.address = given
    let file = recorded.map {
      NodeFile(
        cluster: "1", node: "00000000000000aa", name: "n1", role: .controlPlane, address: $0,
        isAddressChosen: isChosen, clusterPort: 25000, datastorePort: 19001, apiserverPort: 16443)
    }
    let found = try options.ownAddress(file, among: own, takesVirtual: takesVirtual)
    return found.map { "\($0.host) \($0.isChosen.map { "\($0)" } ?? "unknown")" }
  }

  @Test("is kept while the machine has it, and chosen again when it does not")
  func restart() throws {
    let lan = try address("10.0.0.1", "eth0", isDefault: true)
    let other = try address("10.1.0.1", "eth1")
    let docker = try address("172.17.0.1", "docker0")
    #expect(try resolvedAddress(nil, [lan, other]) == "10.0.0.1 false")
    #expect(try resolvedAddress("10.1.0.1", isChosen: false, [lan, other]) == "10.1.0.1 false")
    #expect(try resolvedAddress("10.9.9.9", isChosen: false, [lan, other]) == "10.0.0.1 false")
    #expect(try resolvedAddress("172.17.0.1", isChosen: false, [lan, docker]) == "10.0.0.1 false")
    #expect(try resolvedAddress("10.9.9.9", isChosen: false, [docker]) == nil)
    #expect(try resolvedAddress(nil, [docker], takesVirtual: true) == "172.17.0.1 false")
    let others = [docker, try address("fd00::1", "eth0", isDefault: true)]
    #expect(try resolvedAddress("10.9.9.9", isChosen: false, others, takesVirtual: true) == nil)
    #expect(try resolvedAddress(nil, []) == nil)
  }

  @Test("is kept if the operator set it, even while the machine does not have it")
  func chosen() throws {
    let lan = try address("10.0.0.1", "eth0", isDefault: true)
    #expect(try resolvedAddress("10.9.9.9", isChosen: true, [lan]) == "10.9.9.9 true")
    #expect(try resolvedAddress("127.0.0.1", isChosen: true, [lan]) == "127.0.0.1 true")
    #expect(
      try resolvedAddress("10.9.9.9", isChosen: false, [lan], given: "10.8.8.8") == "10.8.8.8 true")
    #expect(throws: MissingAddress.self) {
      try MissingAddress.require(try Host(parsing: "10.9.9.9"), among: [lan])
    }
    for host in ["10.0.0.1", "127.9.9.9", "0.0.0.0", "localhost"] {
      try MissingAddress.require(try Host(parsing: host), among: [lan])
    }
  }

  @Test("has another at which packets arrive only if the machine lacks it")
  func behindNAT() throws {
    let own = [try address("127.0.0.1", "lo"), try address("10.0.0.1", "eth0", isDefault: true)]
    func arrival(_ address: String, listen: String?) throws -> String? {
      var options = AgentOptions()
      options.dataDirectory = "/nowhere"
      options.name = "n1"
      options.address = address
      options.listen = listen
      let settings = try options.settings(recorded: nil, among: own, takesVirtual: false).settings
      return settings.arrivalAddress(among: own)?.description
    }
    #expect(try arrival("203.0.113.1", listen: "10.0.0.1") == "10.0.0.1")
    #expect(try arrival("203.0.113.1", listen: "0.0.0.0") == "10.0.0.1")
    #expect(try arrival("203.0.113.1", listen: "127.0.0.1") == nil)
    #expect(try arrival("203.0.113.1", listen: nil) == nil)
    #expect(try arrival("10.0.0.1", listen: "0.0.0.0") == nil)
  }

  @Test("is kept if an earlier version recorded it and the machine has it")
  func earlier() throws {
    let lan = try address("10.0.0.1", "eth0", isDefault: true)
    let vpn = try address("10.8.0.1", "wg0")
    #expect(try resolvedAddress("10.8.0.1", [lan, vpn]) == "10.8.0.1 unknown")
    #expect(try resolvedAddress("10.9.9.9", [lan, vpn]) == "10.0.0.1 false")
    #expect(try resolvedAddress("127.0.0.2", [lan]) == "127.0.0.2 unknown")
    #expect(try resolvedAddress("127.0.0.1", []) == "127.0.0.1 unknown")
  }
}
