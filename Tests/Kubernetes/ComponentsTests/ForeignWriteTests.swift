import Basics
import Membership
import Platform
import Testing

@testable import PodNetwork

@Suite("What a foreign write leaves in the firewall")
struct ForeignWriteTests {
  private let own = String(repeating: "a", count: 64)
  private let other = String(repeating: "b", count: 64)

  private func tables(_ handles: [String: Int]) throws -> ServiceTables {
    let items = handles.map { table, handle in
      let words = table.split(separator: " ")
      return #"{"table": {"family": "\#(words[0])", "name": "\#(words[1])", "handle": \#(handle)}}"#
    }
    return try ServiceTables(
      listing: #"{"nftables": [{"metainfo": {}}, \#(items.joined(separator: ", "))]}"#)
  }

  @Test("An empty chain counts only if something leads to it", arguments: ["full", "empty"])
  func emptied(target: String) throws {
    let listing = """
      {"nftables": [{"map": {"name": "m", "elem": [["key", {"goto": {"target": "\(target)"}}]]}},
      {"chain": {"name": "full"}}, {"chain": {"name": "empty"}}, {"rule": {"chain": "full"}}]}
      """.replacing("\n", with: " ")
    #expect(try ServiceTables.leadsToEmptyChain(listing) == (target == "empty"))
  }

  @Test("A table of Services that is replaced or gone is a reload, and nothing else is")
  func reloads() throws {
    let before = ["ip nat": 1, "ip6 kube-proxy": 2, "inet firewalld": 3]
    func isReload(_ table: String, _ handle: Int?) throws -> Bool {
      var after = before
      after[table] = handle
      return try tables(after).wereReloaded(since: tables(before))
    }
    let found = try [
      isReload("ip nat", 4), isReload("ip6 kube-proxy", nil), isReload("inet firewalld", 4),
      isReload("ip filter", 4),
    ]
    #expect(found == [true, true, false, false])
  }

  @Test("An unreadable table loses the chains of Kubernetes, and keeps the operator's rules")
  func unreadable() {
    let listing = """
      table ip filter { # handle 3
        chain INPUT { # handle 1
          type filter hook input priority filter; policy accept;
          counter packets 0 bytes 0 jump KUBE-FIREWALL # handle 5
          tcp dport 23 jump own # handle 6
        }
        chain KUBE-FIREWALL { # handle 2
          goto KUBE-FIREWALL # handle 7
        }
        chain own { # handle 4
        }
      }
      """
    #expect(
      IptablesTable("filter", isIPv6: false)
        .removal(ofChainsIn: listing, where: ServiceTables.isOwn) == [
          "delete rule ip filter INPUT handle 5", "flush chain ip filter KUBE-FIREWALL",
          "delete chain ip filter KUBE-FIREWALL",
        ])
  }

  @Test("The hostPorts of another runtime are not taken for muster's")
  func owners() throws {
    let chain = #"""
      -N CNI-HOSTPORT-DNAT
      -A CNI-HOSTPORT-DNAT -m comment --comment "dnat name: \"muster\" id: \"\#(own)\"" -j CNI-DN-1
      -A CNI-HOSTPORT-DNAT -m comment --comment "dnat name: \"k3s\" id: \"\#(other)\"" -j CNI-DN-2
      """#
    #expect(HostPorts.sandboxes(inChain: chain) == [own])
    let table = """
      tcp dport 80 dnat to 10.244.0.5:80 comment "\(own)"
      tcp dport 81 dnat to 10.88.0.5:80 comment "\(other)"
      """
    let range = try #require(AddressRange("10.244.0.0/24"))
    #expect(HostPorts.sandboxes(inTable: table, of: range) == [own])
  }

  @Test("A hostPort is tried in each of its families, unless it is for UDP or loopback")
  func publishedPorts() throws {
    let text = """
      {"containerId": "\(own)", "ifName": "eth0", "capabilityArgs": {"portMappings": [
        {"HostPort": 81, "ContainerPort": 1, "Protocol": "tcp", "HostIP": ""},
        {"HostPort": 82, "ContainerPort": 2, "Protocol": "tcp", "HostIP": "10.0.0.1"},
        {"HostPort": 83, "ContainerPort": 3, "Protocol": "tcp", "HostIP": "127.0.0.1"},
        {"HostPort": 84, "ContainerPort": 4, "Protocol": "udp", "HostIP": ""}]},
       "result": {"cniVersion": "0.4.0", "interfaces": [], "ips": [
        {"address": "10.244.0.5/24", "gateway": "10.244.0.1"},
        {"address": "fd00::5/64", "gateway": "fd00::1"}]}}
      """
    let ports = PublishedPort.all(of: try JSON.decode(PodAttachment.self, Array(text.utf8)))
    #expect(
      ports.map { "\($0.address) \($0.pod)" } == [
        "10.244.0.1:81 10.244.0.5:1", "10.0.0.1:82 10.244.0.5:2", "[fd00::1]:81 [fd00::5]:1",
      ])
  }
}
