// kube-proxy forwards whatever stands in the status of a Service, so that is also where an address
// of the pool is remembered.

import Basics
import Membership
import Projections

/// The addresses that each Service of the type LoadBalancer is to have, by its full name.
struct ServiceAddresses: Sendable {
  /// A machine that is up.
  struct Machine: Sendable {
    /// SSH, the API server, the kubelet, kube-proxy and Raft. They may be closed just now.
    private static let reservedPorts = [22, 6443, 10250, 10256, 19001]
    private static let tunnelPort = 8473

    var name: String
    var host: Host
    /// Behind NAT, the address that packets for `host` have when they arrive.
    var arrival: Host?
    var ports: Set<String>
    /// The host ports of its pods.
    var podPorts: Set<String> = []
    /// The ports that the machine's programs had a short while ago.
    var recentPorts: Set<String> = []

    init(_ member: Member, ports: MachinePorts) {
      let endpoints = member.record.endpoints
      let tcp = Self.reservedPorts + endpoints.all.map { Int($0.port) }
      let udp = [Self.tunnelPort, Int(endpoints.cluster.port)]
      name = member.name
      host = endpoints.cluster.host
      arrival = ports.arrival.flatMap { AddressPool.host($0.description) }
      if arrival?.isIPv6 != host.isIPv6 { arrival = nil }
      self.ports = ports.used.union(tcp.map { "TCP/\($0)" }).union(udp.map { "UDP/\($0)" })
    }
  }

  private(set) var addresses: [String: [Host]] = [:]
  /// What a Service lacks, like `has no address: ...`.
  private(set) var problems: [String: String] = [:]
  /// The Services that have each address of the pool.
  private var users: [Host: [Service]] = [:]

  /// Gives each Service one address of a pool for each of its families. It keeps those that it has.
  /// - Parameters:
  ///   - services: in the order of their ranks.
  ///   - isUsable: returns whether an address may be given out anew.
  init(_ services: [Service], pool: AddressPool, isUsable: (Host) -> Bool) {
    for service in services { take(from: pool, for: service, service.addresses.contains) }
    let byAge = services.sorted {
      ($0.metadata.creationTimestamp, $0.fullName) < ($1.metadata.creationTimestamp, $1.fullName)
    }
    let choosy = byAge.filter { !$0.requests(in: pool).isEmpty }
    for service in choosy + byAge { take(from: pool, for: service, isUsable) }
    for service in services where addresses[service.fullName] == nil && !service.families.isEmpty {
      let namesAddress = service.spec.loadBalancerIP != nil || !service.requests(in: pool).isEmpty
      problems[service.fullName] =
        namesAddress
        ? "has no address: its loadBalancerIP is not in the pool, or another Service uses it"
        : "has no address: the pool has no free address of its family"
    }
    for service in services { noteMissingFamily(of: service) }
  }

  /// Gives a Service an address of each family that it still lacks, if one fits.
  private mutating func take(from pool: AddressPool, for service: Service, _ fits: (Host) -> Bool) {
    let requests = service.requests(in: pool)
    if service.spec.loadBalancerIP != nil, requests.isEmpty { return }
    var own = addresses[service.fullName] ?? []
    for isIPv6 in service.families where !own.contains(where: { $0.isIPv6 == isIPv6 }) {
      let named = requests.filter { $0.isIPv6 == isIPv6 }
      let hosts = named.isEmpty ? pool.hosts.filter { $0.isIPv6 == isIPv6 } : named
      let shared = hosts.filter { host in
        users[host]?.allSatisfy { service.mayShare(host, with: $0, in: pool) } == true
      }
      guard let host = (shared + hosts.filter { users[$0] == nil }).first(where: fits) else {
        continue
      }
      users[host, default: []].append(service)
      own.append(host)
    }
    guard !own.isEmpty else { return }
    addresses[service.fullName] = service.families.flatMap { family in
      own.filter { $0.isIPv6 == family }
    }
  }

  private mutating func noteMissingFamily(of service: Service) {
    let own = addresses[service.fullName] ?? []
    guard service.spec.ipFamilyPolicy == "RequireDualStack", service.families.count == 2,
      let first = own.first, own.allSatisfy({ $0.isIPv6 == first.isIPv6 })
    else { return }
    let family = first.isIPv6 ? "IPv4" : "IPv6"
    problems[service.fullName] = "has no \(family) address: no pool has a free one"
  }

  /// Gives each Service the addresses of the machines on which its ports are free.
  /// - Parameter homes: the names of the nodes with a ready pod, for each local Service.
  init(_ services: [Service], on machines: [Machine], homes: [String: Set<String>]) {
    var machines = machines.filter { AddressPool.host($0.host.description) != nil }
    var holders: [String: Service] = [:]
    for service in services.reversed() {
      for port in service.heldPorts { holders[port] = service }
    }
    for service in services {
      // Where a holder has no pod just now, another Service would get its clients.
      let contested = service.ports.subtracting(service.heldPorts).filter { port in
        guard let holder = holders[port] else { return false }
        return holder.metadata.namespace != service.metadata.namespace || holder.addresses.isEmpty
      }
      if let port = contested.min(), let holder = holders[port] {
        problems[service.fullName] = "has no address: the Service \(holder.fullName) has \(port)"
        continue
      }
      let fitting = machines.indices.filter { place in
        let hasPod = homes[service.fullName]?.contains(machines[place].name) ?? true
        return hasPod && service.families.contains(machines[place].host.isIPv6)
      }
      let ports = service.ports
      // A later pod takes no address away. A program of the machine does: it may be SSH.
      let held = service.tenure == nil ? [] : service.addresses
      let free = fitting.filter { place in
        let machine = machines[place]
        if !held.isEmpty, !held.contains(machine.host), !machine.recentPorts.isDisjoint(with: ports)
        {
          return false
        }
        return machine.ports.isDisjoint(with: ports)
          && (held.contains(machine.host) || machine.podPorts.isDisjoint(with: ports))
      }
      for place in free { machines[place].ports.formUnion(ports) }
      addresses[service.fullName] = Self.hosts(of: free, among: machines)
      if free.isEmpty, let first = fitting.first {
        let taken = machines[first].ports.union(machines[first].podPorts).intersection(ports)
          .sorted()
        problems[service.fullName] =
          "has no address: the nodes or another Service use \(shortList(taken))"
      }
      noteMissingFamily(of: service)
    }
  }

  /// Returns the addresses of some machines: first those that others use, then those behind NAT.
  private static func hosts(of chosen: [Int], among machines: [Machine]) -> [Host] {
    // Private addresses repeat between sites, and kube-proxy takes the port on every machine.
    let others = machines.indices.filter { !chosen.contains($0) }.map { machines[$0] }
    let taken = others.map(\.host) + others.compactMap(\.arrival)
    var hosts = chosen.map { machines[$0].host }
    for arrival in chosen.compactMap({ machines[$0].arrival })
    where !hosts.contains(arrival) && !taken.contains(arrival) {
      hosts.append(arrival)
    }
    return hosts
  }
}

extension Service {
  /// Whether muster gives it its addresses.
  package var isBalanced: Bool {
    spec.type == "LoadBalancer" && spec.loadBalancerClass == nil && !metadata.isEnding
  }

  /// Whether only nodes that have one of its pods forward to it.
  var isLocal: Bool { spec.externalTrafficPolicy == "Local" }

  var addresses: [Host] { status.loadBalancer.ingress.compactMap { AddressPool.host($0.ip) } }

  /// All by which it can compete with another Service for an address.
  var terms: String {
    let requests = [
      spec.externalTrafficPolicy, spec.loadBalancerIP, annotation("loadBalancerIPs"),
      annotation("allow-shared-ip"),
    ]
    let parts = [ports.sorted(), spec.ipFamilies, requests.map { $0 ?? "-" }]
    return parts.map { $0.joined(separator: " ") }.joined(separator: "; ")
  }

  /// Returns an annotation that charts set for MetalLB.
  private func annotation(_ name: String) -> String? {
    metadata.annotations["metallb.io/" + name]
      ?? metadata.annotations["metallb.universe.tf/" + name]
  }

  /// Returns the addresses of a pool that it asks for.
  fileprivate func requests(in pool: AddressPool) -> [Host] {
    let texts = (spec.loadBalancerIP ?? annotation("loadBalancerIPs") ?? "").split {
      ", ".contains($0)
    }.prefix(8)
    return texts.compactMap { AddressPool.host(String($0)) }.filter { host in
      pool.hosts.contains(host) && families.contains(host.isIPv6)
    }
  }

  /// Two Services share an address if both ask for it or have one key, and their ports differ.
  fileprivate func mayShare(_ host: Host, with other: Service, in pool: AddressPool) -> Bool {
    let key = annotation("allow-shared-ip")
    let hasSameKey = key != nil && key == other.annotation("allow-shared-ip")
    let isWanted =
      hasSameKey || requests(in: pool).contains(host) && other.requests(in: pool).contains(host)
    return isWanted && ports.isDisjoint(with: other.ports)
  }

  /// Like `TCP/80`.
  package var ports: Set<String> {
    Set(spec.ports.map { "\($0.protocol ?? "TCP")/\($0.port ?? 0)" })
  }

  /// For each of its families that may have clients, whether that is IPv6.
  fileprivate var families: [Bool] {
    (spec.ipFamilies.isEmpty ? [false] : spec.ipFamilies.map { $0 == "IPv6" }).filter(admitsClients)
  }
}
