import Basics
import Membership
import NodeKit
import Testing

@testable import PodNetwork

@Suite struct NetworkLayoutTests {
  private static let addresses = [
    "10.0.0.1/24", "10.0.0.2/24", "10.0.0.3/16", "10.0.1.4/16", "10.0.1.5/24", "192.0.2.6/32",
  ]
  private let nodes = addresses.enumerated().map {
    NodeRange(node: NodeID(UInt64($0 + 1)), number: $0 * 50, address: $1)
  }

  private func layout(_ own: NodeRange, _ pods: String = "10.244.0.0/16", tunnels: Bool = false)
    throws -> NetworkLayout
  {
    try #require(PodRanges(pods).flatMap { NetworkLayout(own, in: $0, alwaysTunnels: tunnels) })
  }

  private func tunnelled(_ layout: NetworkLayout, _ peer: NodeRange) -> [Bool] {
    layout.entries(for: peer).compactMap { if case .route(_, _, let way) = $0 { way } else { nil } }
  }

  @Test("Two nodes take the same way to one another: direct only if each has the other on its link")
  func symmetry() throws {
    var direct: Set<[Int]> = []
    for (a, one) in nodes.enumerated() {
      for (b, other) in nodes.enumerated() where a < b {
        let way = tunnelled(try layout(one), other)
        #expect(way.count == 1)
        #expect(tunnelled(try layout(other), one) == way)
        #expect(tunnelled(try layout(one, tunnels: true), other) == [true])
        if way == [false] { direct.insert([a, b]) }
      }
    }
    #expect(direct == [[0, 1], [0, 2], [1, 2], [2, 3], [3, 4]])
  }

  @Test("The second family goes through the tunnel, to the MAC that the peer gives its own")
  func dualStack() throws {
    let pods = "10.244.0.0/16,fd00:10:244::/56"
    let own = try layout(nodes[0], pods)
    let peer = try layout(nodes[1], pods)
    #expect(peer.addresses.map(\.description) == ["10.244.50.0", "fd00:10:244:32::"])
    #expect(tunnelled(own, nodes[1]) == [false, true])
    let entries = own.entries(for: nodes[1])
    #expect(entries.contains(.neighbour(peer.addresses[1], mac: peer.mac)))
    #expect(entries.contains(.forwarding(mac: peer.mac, to: peer.host)))
  }

  @Test("The firewall admits peers, pods and named networks before it drops, in both families")
  func firewall() throws {
    var own = try layout(nodes[0], "10.244.0.0/16,fd00:10:244::/56")
    var rules: [String] { own.chains.first { $0.name == "guarded" }?.rules ?? [] }
    #expect(rules.isEmpty)
    let services = try #require(AddressRange.list("10.96.0.0/16,fd00:10:96::/112"))
    let allowed = try #require(AddressRange.list("192.168.1.0/24"))
    own.firewall = PodFirewall(services: services, allowed: allowed)
    let accepted = rules.prefix { $0.hasSuffix(" accept") }
    for source in ["ip saddr @members", "ip saddr 192.168.1.0/24", "ip6 saddr fd00:10:244::/56"] {
      #expect(accepted.contains(source + " accept"))
    }
    #expect(accepted.contains(#"iifname "vethmuster1" accept"#))
    #expect(accepted.contains { $0.firstRange(of: "nd-neighbor-advert") != nil })
    #expect(
      rules.dropFirst(accepted.count).map { $0.replacing(" counter drop", with: "") } == [
        "ip daddr 10.244.0.0/16", "ip6 daddr fd00:10:244::/56", "ip daddr 10.96.0.0/16",
        "ip6 daddr fd00:10:96::/112",
      ])
  }

  @Test("Isolated pods reach peers, the API, pods and named networks, and no other Service's ends")
  func isolation() throws {
    var own = try layout(nodes[0], "10.244.0.0/16,fd00:10:244::/56")
    own.isolation = PodIsolation(
      services: try #require(AddressRange.list("10.96.0.0/16,fd00:10:96::/112")),
      allowed: try #require(AddressRange.list("192.168.1.0/24")))
    let rules = try #require(own.chains.first { $0.name == "forwarded" }).rules
    #expect(
      rules.dropFirst() == [
        "ct state established,related accept", "ip daddr @members accept",
        "ct original ip daddr 10.96.0.1 accept", "ip daddr 10.244.0.0/16 accept",
        "ip6 daddr fd00:10:244::/56 accept", "ip daddr 192.168.1.0/24 accept",
        "ip saddr 10.244.0.0/16 counter reject", "ip6 saddr fd00:10:244::/56 counter reject",
      ])
  }

  @Test("What is replaced is never deleted, and a neighbour comes before its route")
  func commands() throws {
    var moved = nodes[1]
    moved.address = "192.0.2.9/24"
    let own = try layout(nodes[0])
    let commands = NetworkCommands(
      adding: Set(own.entries(for: moved)), removing: Set(own.entries(for: nodes[1])))
    #expect(commands.ip.map { $0.prefix(13) } == ["neighbour rep", "route replace"])
    #expect(commands.nft.map { $0.prefix(3) } == ["add", "del"])
  }
}
