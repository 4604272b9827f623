// A pod is known by its device, whose name is random, and not by its address. So a pod that gets
// the address of an earlier one does not get its rights, and one that no rule names yet is closed.
//
// Packets are dropped and never rejected, so that a client which comes too early tries again.

package import Membership
import Platform
package import Rules

/// The table of nftables that enforces NetworkPolicies on one node, as a pure function.
package struct PolicyTable: Sendable {
  static let shortName = "muster_policy"
  static let name = "inet \(shortName)"
  /// The chain without which the table has no effect.
  static let mainChain = "forwarded"

  private let policy: NodePolicy
  private let guarded: [(device: String, rights: NodePolicy.BoundPod)]
  private let ranges: [AddressRange]
  /// For each list of peers, the checksum of those that are no single addresses.
  private let checksums: [Int: UInt32]

  /// - Parameter ranges: those of all pods.
  package init(_ policy: NodePolicy, for pods: [LocalPod], in ranges: [AddressRange]) {
    self.policy = policy
    self.ranges = ranges
    checksums = policy.peers.enumerated().reduce(into: [:]) { checksums, list in
      let wide = list.element.filter { !$0.isSingle }.map(\.description).joined(separator: ",")
      checksums[list.offset] = Zlib.checksum(ArraySlice(wide.utf8))
    }
    guarded = pods.sorted { $0.device < $1.device }.compactMap { pod in
      policy.rights(of: pod).map { (pod.device, $0) }
    }
  }

  /// The input for `nft` that replaces the table in one transaction.
  package var text: String {
    let answers = "ct state established,related accept"
    let neighbours = "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept"
    let loops = guarded.map { "\"\($0.device)\" . \"\($0.device)\"" }.joined(separator: ", ")
    let toItself = guarded.isEmpty ? [] : ["iifname . oifname { \(loops) } accept"]
    let hooks = [
      // No pod sends with another's address.
      chain(
        "arriving", on: "prerouting priority -310",
        [#"iifname "veth*" fib saddr . iif oif missing drop"#]),
      // kube-proxy replaces the address of a Service before this hook.
      chain(
        Self.mainChain, on: "forward priority -5",
        [answers] + toItself + ["jump sent", "jump received"]),
      chain("incoming", on: "input priority -5", [answers, neighbours, "jump sent"]),
    ]
    let parts = sets + podSets + side(.sent) + side(.received) + hooks
    return "table \(Self.name)\ndelete table \(Self.name)\ntable \(Self.name) {\n\(parts.joined())}"
  }

  private func chain(_ name: String, on hook: String? = nil, _ rules: [String]) -> String {
    let head = hook.map { ["type filter hook \($0)"] } ?? []
    return "chain \(name) {\n\((head + rules).joined(separator: "\n"))\n}\n"
  }

  // MARK: Sets

  /// A saved ruleset may add an older copy of the table to this one. If a set there had the same
  /// name and overlapping ranges, the kernel would refuse the operator's whole file.
  private func setName(_ number: Int, isIPv6: Bool) -> String {
    "peers\(number)_v\(isIPv6 ? 6 : 4)_\(checksums[number, default: 0])"
  }

  private var sets: [String] {
    policy.peers.enumerated().flatMap { number, peers in
      ranges.map(\.isIPv6).map { isIPv6 in
        let members = peers.filter { $0.isIPv6 == isIPv6 }
        let elements = members.map { $0.isSingle ? "\($0[0])" : "\($0)" }.joined(separator: ", ")
        return "set \(setName(number, isIPv6: isIPv6)) {\ntype ipv\(isIPv6 ? 6 : 4)_addr\n"
          + (members.allSatisfy(\.isSingle) ? "" : "flags interval\n")
          + (members.isEmpty ? "" : "elements = { \(elements) }\n") + "}\n"
      }
    }
  }

  private var podSets: [String] {
    let byUID = Dictionary(grouping: guarded, by: \.rights.uid)
    return (policy.podSets ?? []).enumerated().map { number, uids in
      let devices = uids.flatMap { byUID[$0] ?? [] }.map { "\"\($0.device)\"" }
      let elements = devices.isEmpty ? "" : "elements = { \(devices.joined(separator: ", ")) }\n"
      return "set pods\(number) {\ntype ifname\n\(elements)}\n"
    }
  }

  // MARK: The two sides of a connection

  private enum Side: String {
    case sent, received

    var device: String { self == .sent ? "iifname" : "oifname" }
    var ownAddress: String { self == .sent ? "saddr" : "daddr" }
    var peerAddress: String { self == .sent ? "daddr" : "saddr" }

    var probedPort: UInt16 { self == .sent ? PolicyProbe.sentPort : PolicyProbe.receivedPort }

    func profile(of pod: NodePolicy.BoundPod) -> Int? { self == .sent ? pod.egress : pod.ingress }
  }

  /// Returns a chain for each profile, and the one that leads each device to its profile.
  private func side(_ side: Side) -> [String] {
    let used = Set(guarded.compactMap { side.profile(of: $0.rights) }).sorted()
    let profiles = used.map { number in
      let allowRules = policy.profiles.indices.contains(number) ? policy.profiles[number] : []
      return chain("\(side.rawValue)\(number)", allowRules.flatMap { rules($0, side) } + ["drop"])
    }
    let probed = "\(side.rawValue)_probe"
    let outside = ProbeNamespaces.outsideAddress(isIPv6: false)
    let probe = "ip daddr \(outside) tcp dport \(side.probedPort) drop"
    let verdicts =
      ProbeNamespaces.deviceNames.map { "\"\($0)\" : goto \(probed)" }
      + guarded.map { device, rights in
        let verdict = side.profile(of: rights).map { "goto \(side.rawValue)\($0)" }
        return "\"\(device)\" : \(verdict ?? "return")"
      }
    let unknown = ranges.map {
      "\(side.device) \"veth*\" \($0.isIPv6 ? "ip6" : "ip") \(side.ownAddress) \($0) drop"
    }
    let dispatch = "\(side.device) vmap { \(verdicts.joined(separator: ", ")) }"
    return profiles + [chain(probed, [probe]), chain(side.rawValue, [dispatch] + unknown)]
  }

  private func rules(_ allowRule: AllowRule, _ side: Side) -> [String] {
    let ports = allowRule.ports.map { ports in
      let numbers = ([ports] + (allowRule.furtherPorts ?? [])).map {
        $0.first == $0.last ? "\($0.first)" : "\($0.first)-\($0.last)"
      }
      let set = numbers.count == 1 ? numbers[0] : "{ \(numbers.joined(separator: ", ")) }"
      return "meta l4proto \(Self.number(of: ports.transport)) th dport \(set) "
    }
    let pods = allowRule.pods.map { "\(side.device) @pods\($0) " }
    let rest = (ports ?? "") + (pods ?? "") + "return"
    guard let peers = allowRule.peers else { return [rest] }
    return ranges.map(\.isIPv6).map { isIPv6 in
      "\(isIPv6 ? "ip6" : "ip") \(side.peerAddress) @\(setName(peers, isIPv6: isIPv6)) \(rest)"
    }
  }

  /// Names would need /etc/protocols.
  private static func number(of transport: PortRange.Transport) -> Int {
    switch transport {
    case .tcp: 6
    case .udp: 17
    case .sctp: 132
    }
  }
}
