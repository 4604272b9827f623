// What one node needs for its pods: a pure function of the nodes' numbers and addresses.
//
// Pods hang on routed veth pairs, so no bridge and no br_netfilter is needed. Two nodes on one link
// route directly. All others use a VXLAN device that learns nothing: a route leads to the first
// address of the peer's range, a neighbour entry from there to a MAC that follows from its number,
// and a forwarding entry from that to the peer. WireGuard replaces both ways: see `PeerPaths`.

package import Basics
package import Membership
import Rules

/// One thing that the kernel has for a peer.
enum NetworkEntry: Hashable, Sendable {
  case member(Host)
  case forwarding(mac: String, to: Host)
  case neighbour(Host, mac: String)
  case route(AddressRange, via: Host, isTunnel: Bool)
  /// A route into WireGuard's device.
  case encrypted(AddressRange)
  /// Keeps packets for unknown pods off the default route.
  case unreachable(AddressRange)

  /// The addresses of a peer that it leads to; nil unless it is such a route.
  var destination: AddressRange? {
    switch self {
    case .route(let range, _, _), .encrypted(let range): range
    case .member, .forwarding, .neighbour, .unreachable: nil
    }
  }

  /// An entry replaces the one with its key.
  var key: String {
    switch self {
    case .member(let host): "member \(host)"
    case .forwarding(let mac, _): mac
    case .neighbour(let host, _): "neighbour \(host)"
    case .route(let range, _, _), .encrypted(let range), .unreachable(let range): "\(range)"
    }
  }
}

/// Lines for `nft -f`, `bridge -batch` and `ip -batch`, to be run in this order.
struct NetworkCommands: Equatable, Sendable {
  var nft: [String] = []
  var bridge: [String] = []
  var ip: [String] = []

  private let mtu: Int?

  /// - Parameter mtu: that of the routes; nil for that of their links.
  init(adding added: Set<NetworkEntry>, removing removed: Set<NetworkEntry>, mtu: Int? = nil) {
    self.mtu = mtu
    let replaced = Set(added.map(\.key))
    // IPv6 takes no gateway in the tunnel while a direct route leads to that address.
    for case .route(let range, let via, false) in removed
    where range.isIPv6 && replaced.contains("\(range)") {
      append(.route(range, via: via, isTunnel: false), isAdded: false)
    }
    // Neighbours sort before the routes that lead to them.
    for entry in added.sorted(by: { $0.key > $1.key }) {
      // Nor does it while WireGuard has that address. Pods would notice a gap between two routes.
      guard case .route(let range, let via, true) = entry, range.isIPv6,
        range.isSingle || removed.contains(.encrypted(range))
      else {
        append(entry, isAdded: true)
        continue
      }
      let gateway = "\(via)/128 dev \(NetworkLayout.device) proto \(NetworkLayout.routeProtocol)"
      ip.append("route replace \(gateway)")
      append(entry, isAdded: true)
      ip.append("route del \(gateway)")
    }
    for entry in removed where !replaced.contains(entry.key) { append(entry, isAdded: false) }
  }

  private mutating func append(_ entry: NetworkEntry, isAdded: Bool) {
    let verb = isAdded ? "replace" : "del"
    let tunnel = NetworkLayout.device
    let owner = "proto \(NetworkLayout.routeProtocol)"
    // Without the lock, older kernels forward larger packets all the same.
    let size = (isAdded ? mtu.map { " mtu lock \($0)" } : nil) ?? ""
    switch entry {
    case .member(let host):
      nft.append("\(isAdded ? "add" : "delete") element inet muster members { \(host) }")
    case .forwarding(let mac, let host):
      bridge.append("fdb \(verb) \(mac) dev \(tunnel) dst \(host) self permanent")
    case .neighbour(let host, let mac):
      ip.append("neighbour \(verb) \(host) dev \(tunnel) lladdr \(mac) nud permanent")
    case .route(let range, let via, let isTunnel):
      let way = isAdded ? " via \(via)" + (isTunnel ? " dev \(tunnel) onlink" : "") : ""
      ip.append("route \(verb) \(range)\(way) \(owner)\(size)")
    case .encrypted(let range):
      ip.append("route \(verb) \(range) dev \(WireGuardDevice.name) \(owner)\(size)")
    case .unreachable(let range): ip.append("route \(verb) unreachable \(range) \(owner)")
    }
  }
}

/// The network of one node.
package struct NetworkLayout: Equatable, Sendable {
  package static let device: String = "muster0"
  /// What the names of that device and of WireGuard's begin with.
  package static let devicePrefix: String = "muster"
  /// Not 8472 or 4789, which other overlays on the machine may have.
  package static let port: Int = 8473
  package static let dnsPort: Int = KubernetesNames.dnsPort
  /// Marks muster's routes.
  package static let routeProtocol: UInt8 = 77

  let ranges: PodRanges
  let number: Int
  let host: Host
  let stage: NodeEncryption.Stage
  /// The node's public key for WireGuard.
  let key: String?
  /// The device that has `host`. Behind NAT none has, and packets arrive at another address.
  var uplink: String?
  /// Nil if every machine may reach the pods.
  var firewall: PodFirewall?
  /// Nil if the pods may reach every machine.
  var isolation: PodIsolation?
  /// What firewalld accepts from the node's link; nil unless muster has to keep pods from the rest.
  var openings: [String]?
  private let link: AddressRange
  private let alwaysTunnels: Bool

  /// Returns nil if the node has no number or no address.
  package init?(_ own: NodeRange, in ranges: PodRanges, alwaysTunnels: Bool) {
    guard let number = own.number, let host = own.host, let link = AddressRange(own.address) else {
      return nil
    }
    self.ranges = ranges
    self.number = number
    self.host = host
    stage = own.stage
    key = own.key
    self.link = link
    self.alwaysTunnels = alwaysTunnels
  }

  /// The node's addresses among the pods, one of each family.
  package var addresses: [Host] { ranges[number].map { $0[0] } }
  var mac: String { Self.mac(number) }

  private static func mac(_ number: Int) -> String {
    "02:6d:75:00:"
      + [number >> 8, number].map { hex([UInt8(truncatingIfNeeded: $0)]) }
      .joined(separator: ":")
  }

  /// Running pods keep their MTU, so the tunnel's share is taken off even if no peer needs it.
  func mtu(onLinkWith mtu: Int) -> Int { mtu - (host.isIPv6 ? 70 : 50) }

  /// Both sides must decide alike, or rp_filter drops what comes the other way.
  func isDirect(to peer: NodeRange) -> Bool {
    !alwaysTunnels && peer.host.map(link.contains) == true
      && AddressRange(peer.address)?.contains(host) == true
  }

  func paths(to peer: NodeRange) -> PeerPaths {
    PeerPaths(stage, peer.stage, haveKeys: key != nil && peer.key != nil)
  }

  /// The UDP ports at which the pods' packets arrive.
  var ports: [Int] { stage == .plain ? [Self.port] : [Self.port, WireGuardDevice.port] }

  /// Whether a packet and its answer may take different ways, which `rp_filter` would forbid.
  var isSwitching: Bool { stage != .plain && stage != .sealed }

  /// Returns the peers of WireGuard's device, by their keys.
  func wireGuardPeers(among nodes: some Sequence<NodeRange>) -> [String: WireGuardPeer] {
    nodes.reduce(into: [:]) { peers, node in
      guard let key = node.key, let theirs = node.number, theirs != number, let other = node.host,
        other.isIPv6 == host.isIPv6
      else { return }
      peers[key] = WireGuardPeer(
        endpoint: "\(other.bracketed):\(WireGuardDevice.port)",
        ranges: Set(ranges[theirs].map(\.description)))
    }
  }

  /// Returns what the node needs for a peer, or for itself.
  func entries(for peer: NodeRange) -> [NetworkEntry] {
    guard let theirs = peer.number, let other = peer.host, other.isIPv6 == host.isIPv6 else {
      return []
    }
    guard theirs != number else { return ranges.whole.map(NetworkEntry.unreachable) }
    let paths = paths(to: peer)
    if paths.isSealed {
      // Without both keys there is no route at all, and so never a plain one.
      return key == nil || peer.key == nil ? [] : ranges[theirs].map(NetworkEntry.encrypted)
    }
    let isDirect = isDirect(to: peer)
    var entries: [NetworkEntry] = [.member(other)]
    let tunnelled = ranges[theirs].filter { !isDirect || $0.isIPv6 != other.isIPv6 }
    if !tunnelled.isEmpty { entries.append(.forwarding(mac: Self.mac(theirs), to: other)) }
    for range in ranges[theirs] {
      let isTunnel = tunnelled.contains(range)
      func route(to target: AddressRange, isEncrypted: Bool) -> NetworkEntry {
        isEncrypted
          ? .encrypted(target)
          : .route(target, via: isTunnel ? range[0] : other, isTunnel: isTunnel)
      }
      if isTunnel { entries.append(.neighbour(range[0], mac: Self.mac(theirs))) }
      entries.append(route(to: range, isEncrypted: paths.encryptsPods))
      if paths.encryptsProbes != paths.encryptsPods,
        let probes = AddressRange(only: ProbeNamespaces.address(in: range))
      {
        entries.append(route(to: probes, isEncrypted: paths.encryptsProbes))
      }
    }
    return entries
  }

  // MARK: The firewall

  /// The rules of each chain in muster's table of nftables, with the chain's head.
  var chains: [(name: String, head: String, rules: [String])] {
    let outer = host.isIPv6 ? "ip6" : "ip"
    let tunnel = "udp dport \(Self.port)"
    let masquerade = zip(ranges.whole, ranges[number]).flatMap { all, own in
      let (ip, multicast) = all.isIPv6 ? ("ip6", "ff00::/8") : ("ip", "224.0.0.0/4")
      var matches = [
        "\(ip) saddr \(own) \(ip) daddr != \(all) \(ip) daddr != \(multicast)",
        // The answer to any other source would not come back through the tunnel.
        "oifname \"\(Self.device)\" \(ip) saddr != \(all)",
      ]
      // The node's own pods take the probes' address for their broadcast address.
      if !own.isIPv6 {
        matches.append("ip saddr \(ProbeNamespaces.address(in: own)) ip daddr \(own)")
      }
      return matches.map { $0 + " masquerade fully-random" }
    }
    // To any other address of this node, a pod's packet comes with its own node's as the source.
    let toHost = uplink == nil ? "" : "\(outer) daddr \(host) "
    let notUplink = uplink.map { $0.hasPrefix("veth") ? "iifname != \(quoted($0)) " : "" } ?? ""
    // A pod may forge a member's address.
    let forged = #"iifname "veth*" \#(notUplink)\#(outer) saddr @members"#
    let isolationRules: [String] = isolation?.rules(for: self) ?? []
    // Untracked, so that no rule translates a packet of the tunnel a second time.
    return [
      (
        "arriving", "filter hook prerouting priority -300",
        ["\(tunnel) \(forged) drop", "\(tunnel) \(outer) saddr @members notrack"] + seal
      ),
      (
        "leaving", "filter hook output priority -300", ["\(tunnel) \(outer) daddr @members notrack"]
      ),
      (
        "incoming", "filter hook input priority -10",
        ["\(tunnel) \(outer) saddr @members \(toHost)accept", "\(tunnel) drop"] + closedPorts
      ),
      // A pod's packets would have a member's address there.
      (
        "forwarded", "filter hook forward priority -10",
        ["\(tunnel) \(outer) daddr @members drop"] + segmentLimit + isolationRules
      ),
      ("translated", "nat hook postrouting priority 101", masquerade),
      // Before kube-proxy masquerades.
      (
        "identified", "nat hook postrouting priority 99", maySwitch ? steadySources : identification
      ),
      // After connection tracking, and before a published port becomes a pod's.
      ("guarded", "filter hook prerouting priority -150", firewall?.rules(for: self) ?? []),
    ]
  }

  /// Drops what claims to come from another node's pod, unless WireGuard has vouched for it.
  private var seal: [String] {
    guard stage == .sealed else { return [] }
    return zip(ranges.whole, ranges[number]).map { all, own in
      let ip = all.isIPv6 ? "ip6" : "ip"
      return "iifname != \"\(WireGuardDevice.name)\" \(ip) saddr \(all) \(ip) saddr != \(own) drop"
    }
  }

  /// Has TCP ask for segments that fit into WireGuard. A pod from before the switch asks for larger
  /// ones, and the ICMP message that corrects this does not reach every visitor.
  private var segmentLimit: [String] {
    guard stage != .plain else { return [] }
    return ["oifname \"\(WireGuardDevice.name)\" tcp flags syn tcp option maxseg size set rt mtu"]
  }

  /// The TCP ports of its node that a pod needs, whatever the firewall says.
  private static let portsForPods = [dnsPort, 6443, 10250]

  /// Keeps pods from the ports that firewalld closes to others.
  private var closedPorts: [String] {
    guard let openings else { return [] }
    let usual = [
      "ct state established,related", "ct status dnat", #"iifname "lo""#, "meta l4proto { 1, 58 }",
      "udp dport \(Self.dnsPort)",
    ]
    return (usual + Self.portsForPods.map { "tcp dport \($0)" } + openings).map { "\($0) accept" }
      + ranges.whole.map { "\($0.isIPv6 ? "ip6" : "ip") saddr \($0) counter reject" }
  }

  private var maySwitch: Bool { stage != .plain || host.isPublic }

  /// Gives packets to the pods of peers a source that holds on every way. WireGuard takes only
  /// the addresses of pods, and a masqueraded connection ends when its route gets another device.
  private var steadySources: [String] {
    zip(ranges.whole, ranges[number]).flatMap { all, own in
      let ip = all.isIPv6 ? "ip6" : "ip"
      return [Self.markedByKubeProxy, "\(ip) saddr != \(all)"].map {
        "\(ip) daddr \(all) \(ip) daddr != \(own) \($0) snat \(ip) to \(own[0]) fully-random"
      }
    }
  }

  /// kube-proxy marks what it would masquerade, and then removes the mark.
  private static let markedByKubeProxy = "meta mark & 0x4000 != 0 meta mark set meta mark ^ 0x4000"

  /// Gives the node's own packets to the pods of peers the address by which peers know it. The
  /// kernel may choose another address of the link, which their firewalls would drop.
  private var identification: [String] {
    guard uplink != nil, let family = ranges.whole.firstIndex(where: { $0.isIPv6 == host.isIPv6 })
    else { return [] }
    let ip = host.isIPv6 ? "ip6" : "ip"
    let pods = ranges.whole[family]
    let direct =
      "oifname != \"\(Self.device)\" \(ip) daddr \(pods) \(ip) daddr != \(ranges[number][family])"
    let sources = [
      Self.markedByKubeProxy,
      // The machine's own packets have arrived at no device.
      "meta iif 0 \(ip) saddr != \(host) \(ip) saddr != \(pods)",
    ]
    return sources.map { "\(direct) \($0) snat \(ip) to \(host) fully-random" }
  }

  /// Replaces the table in one transaction.
  func table(members: [Host]) -> String {
    let elements = members.map { "add element inet muster members { \($0) }\n" }.joined()
    let body = chains.map { name, head, rules in
      "chain \(name) {\ntype \(head)\n\(rules.joined(separator: "\n"))\n}\n"
    }
    return "table inet muster\ndelete table inet muster\ntable inet muster {\n"
      + "set members { type ipv\(host.isIPv6 ? 6 : 4)_addr; }\n\(body.joined())}\n" + elements
  }

  /// Returns the rules for iptables' own chains, by their comments. Docker and ufw drop there what
  /// no rule accepts, whatever another table has accepted.
  func exceptions(for pods: AddressRange) -> [String: String] {
    // A rule's comment has its place, so new ones go to the end.
    var rules = [
      "FORWARD -s \(pods)", "FORWARD -d \(pods)",
      "INPUT -s \(pods) -p udp --dport \(Self.dnsPort)",
    ]
    rules += Self.portsForPods.map { "INPUT -s \(pods) -p tcp --dport \($0)" }
    if pods.isIPv6 == host.isIPv6 {
      rules += ["INPUT", "OUTPUT"].map { "\($0) -p udp --dport \(Self.port)" }
    }
    rules.append("OUTPUT -d \(pods)")
    if pods.isIPv6 == host.isIPv6, stage != .plain {
      rules += ["INPUT", "OUTPUT"].map { "\($0) -p udp --dport \(WireGuardDevice.port)" }
    }
    return Dictionary(
      uniqueKeysWithValues: rules.enumerated().map { place, rule in
        let comment = "muster-pods-\(place)-\(pods)"
        return (comment, "\(rule) -m comment --comment \(comment) -j ACCEPT")
      })
  }

  /// An operator's rule, or one for a namespace, may begin with the same words.
  static func isOwn(comment: Substring) -> Bool {
    let parts = comment.split(separator: "-")
    return parts.count == 4 && comment.hasPrefix("muster-pods-") && AddressRange(parts[3]) != nil
  }

  // MARK: The pods

  /// Returns the plugins that the container runtime calls for each pod.
  /// - Parameter prefix: what their names begin with.
  func plugins(mtu: Int, prefix: String, hasIptables: Bool = true) -> [JSONValue] {
    let subnets = ranges[number].map { range -> JSONValue in
      // The last address is the probes'. With IPv4, host-local leaves it out by itself.
      guard case .ipv6(let high, let low) = range.last else { return [["subnet": "\(range)"]] }
      return [["subnet": "\(range)", "rangeEnd": "\(Host.ipv6(high: high, low: low - 1))"]]
    }
    let routes = ranges.whole.map { range -> JSONValue in
      ["dst": range.isIPv6 ? "::/0" : "0.0.0.0/0"]
    }
    // Below /run, so that a reboot frees addresses that have leaked.
    let addresses: JSONValue = [
      "type": "\(prefix)host-local", "dataDir": .string(Self.leases), "ranges": .array(subnets),
      "routes": .array(routes),
    ]
    let capabilities: JSONValue = ["portMappings": true]
    // By itself, portmap takes iptables wherever that program is installed.
    let portmap: JSONValue =
      hasIptables
      ? ["type": "\(prefix)portmap", "capabilities": capabilities]
      : ["type": "\(prefix)portmap", "capabilities": capabilities, "backend": "nftables"]
    return [["type": "\(prefix)ptp", "mtu": .number(mtu), "ipam": addresses], portmap]
  }

  static let leases = "/run/muster/addresses"
}
