// kube-proxy forwards whatever stands in the status of a Service, so that is also where an address
// of the pool is remembered.

import KubernetesObjects
import Membership

/// The addresses that each Service of the type LoadBalancer is to have, by its full name.
struct ServiceAddresses: Sendable {
  /// A machine that is up.
  struct Machine: Sendable {
    /// SSH, the API server, the kubelet, kube-proxy and Raft. They may be closed just now.
    private static let reservedPorts = [22, 6443, 10250, 10256, 19001]
    private static let tunnelPort = 8473

    var name: String
    var host: Host
    var ports: Set<String>

    /// - Parameter ports: those that its programs and pods use, like `TCP/22`.
    init(_ member: Member, ports: [String]) {
      let endpoints = member.record.endpoints
      let tcp = Self.reservedPorts + endpoints.all.map { Int($0.port) }
      let udp = [Self.tunnelPort, Int(endpoints.cluster.port)]
      name = member.name
      host = endpoints.cluster.host
      self.ports = Set(ports).union(tcp.map { "TCP/\($0)" }).union(udp.map { "UDP/\($0)" })
    }
  }

  private(set) var addresses: [String: [Host]] = [:]
  /// Why a Service has none.
  private(set) var problems: [String: String] = [:]

  /// Gives each Service one address of a pool. It keeps the one that it has.
  /// - Parameters:
  ///   - services: the oldest first.
  ///   - isUsable: returns whether an address may be given out anew.
  init(_ services: [Service], pool: AddressPool, isUsable: (Host) -> Bool) {
    var free = pool.hosts
    for service in services {
      addresses[service.fullName] = Self.take(from: &free, for: service, service.addresses.contains)
    }
    let new = services.filter { addresses[$0.fullName] == nil }
    for service in new.filter(\.namesAddress) + new.filter({ !$0.namesAddress }) {
      if let taken = Self.take(from: &free, for: service, isUsable) {
        addresses[service.fullName] = taken
      } else if service.namesAddress {
        problems[service.fullName] = "its loadBalancerIP is not a free address of the pool"
      } else {
        problems[service.fullName] = "the pool has no free address of its family"
      }
    }
  }

  private static func take(from free: inout [Host], for service: Service, _ fits: (Host) -> Bool)
    -> [Host]?
  {
    let requested = service.spec.loadBalancerIP.flatMap(AddressPool.host)
    let place = free.firstIndex { host in
      let isAsRequested = !service.namesAddress || host == requested
      return isAsRequested && service.hasFamily(of: host) && fits(host)
    }
    return place.map { [free.remove(at: $0)] }
  }

  /// Gives each Service the addresses of the machines on which its ports are free.
  /// - Parameter homes: the names of the nodes with a ready pod, for each local Service.
  init(_ services: [Service], on machines: [Machine], homes: [String: Set<String>]) {
    var machines = machines.filter { AddressPool.host($0.host.description) != nil }
    for service in services {
      let fitting = machines.indices.filter { place in
        let hasPod = homes[service.fullName]?.contains(machines[place].name) ?? true
        return hasPod && service.hasFamily(of: machines[place].host)
      }
      let free = fitting.filter { machines[$0].ports.isDisjoint(with: service.ports) }
      for place in free { machines[place].ports.formUnion(service.ports) }
      addresses[service.fullName] = free.map { machines[$0].host }
      if free.isEmpty, let first = fitting.first {
        let taken = machines[first].ports.intersection(service.ports).sorted()
        problems[service.fullName] = "the nodes or an older Service use \(joinedList(taken, "and"))"
      }
    }
  }
}

extension Service {
  /// Whether muster gives it its addresses.
  var isBalanced: Bool {
    spec.type == "LoadBalancer" && spec.loadBalancerClass == nil && !metadata.isEnding
  }

  /// Whether only nodes that have one of its pods forward to it.
  var isLocal: Bool { spec.externalTrafficPolicy == "Local" }

  var addresses: [Host] { status.loadBalancer.ingress.compactMap { AddressPool.host($0.ip) } }

  fileprivate var namesAddress: Bool { spec.loadBalancerIP != nil }

  fileprivate var ports: Set<String> {
    Set(spec.ports.map { "\($0.protocol ?? "TCP")/\($0.port ?? 0)" })
  }

  fileprivate func hasFamily(of host: Host) -> Bool {
    host.isIPv6 == (spec.ipFamilies.first == "IPv6")
  }
}
