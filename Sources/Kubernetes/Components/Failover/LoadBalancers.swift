// Decides on the addresses of Services of the type LoadBalancer. kube-proxy forwards whatever
// stands in their status, so that is also where an address of the pool is remembered.

package import Membership

/// A Service, as far as a load balancer cares.
package struct BalancedService: WatchedObject, Equatable {
  struct Port: Decodable, Equatable {
    var port: Int
    var `protocol`: String?
  }
  struct Spec: Decodable, Equatable {
    var type: String?
    var loadBalancerClass: String?
    var loadBalancerIP: String?
    var externalTrafficPolicy: String?
    var ipFamilies: [String]?
    var ports: [Port]?
  }
  struct Status: Codable, Equatable {
    struct Balancer: Codable, Equatable {
      var ingress: [Ingress]?
    }
    struct Ingress: Codable, Equatable {
      var ip: String?
      var hostname: String?
    }
    var loadBalancer: Balancer?
  }
  var metadata: KubernetesClient.Metadata
  var spec: Spec?
  var status: Status?

  package var name: String { "\(metadata.namespace ?? "")/\(metadata.name ?? "")" }
  /// Whether only nodes that have one of its pods forward to it.
  package var isLocal: Bool { spec?.externalTrafficPolicy == "Local" }
  package var addresses: [Host] {
    (status?.loadBalancer?.ingress ?? []).compactMap { $0.ip.flatMap(AddressPool.host) }
  }

  var isBalanced: Bool {
    spec?.type == "LoadBalancer" && spec?.loadBalancerClass == nil
      && metadata.deletionTimestamp == nil
  }
  fileprivate var ports: Set<String> {
    Set((spec?.ports ?? []).map { "\($0.protocol ?? "TCP")/\($0.port)" })
  }
  fileprivate func takes(_ host: Host) -> Bool {
    host.isIPv6 == (spec?.ipFamilies?.first == "IPv6") && AddressPool.host("\(host)") != nil
  }
}

/// The addresses that each Service is to have, by its name.
package struct LoadBalancers: Sendable {
  /// A machine that is up.
  package struct Machine: Sendable {
    var name: String
    var host: Host
    var ports: Set<String>

    /// - Parameter ports: those that its programs use, like `TCP/22`.
    package init(_ member: Member, ports: [String]) {
      (name, host) = (member.name, member.record.endpoints.cluster.host)
      // These may be closed just now.
      let own = member.record.endpoints.all.map { Int($0.port) } + [22, 6443, 10250, 10256, 19001]
      self.ports = Set(
        ports + own.map { "TCP/\($0)" } + [
          "UDP/8473", "UDP/\(member.record.endpoints.cluster.port)",
        ])
    }
  }

  package private(set) var addresses: [String: [Host]] = [:]
  /// Why a Service has none.
  package private(set) var problems: [String: String] = [:]

  /// Gives each Service one address of a pool. It keeps the one that it has.
  /// - Parameters:
  ///   - services: the oldest first.
  ///   - unusable: addresses that no node can hold, or that another machine answers for.
  package init(_ services: [BalancedService], pool: AddressPool, unusable: Set<Host>) {
    var free = pool.hosts
    func give(_ service: BalancedService, where fits: (Host) -> Bool) -> Bool {
      let wish = service.spec?.loadBalancerIP.map(AddressPool.host)
      guard
        let place = free.firstIndex(where: { service.takes($0) && wish ?? $0 == $0 && fits($0) })
      else { return false }
      addresses[service.name] = [free.remove(at: place)]
      return true
    }
    let new = services.filter { !give($0, where: $0.addresses.contains) }
    let isWishing = { (service: BalancedService) in service.spec?.loadBalancerIP != nil }
    for service in new.filter(isWishing) + new.filter({ !isWishing($0) })
    where !give(service, where: { !unusable.contains($0) }) {
      problems[service.name] =
        isWishing(service)
        ? "its loadBalancerIP is not a free address of the pool"
        : "the pool has no free address of its family"
    }
  }

  /// Gives each Service the addresses of the machines on which its ports are free.
  /// - Parameter nodes: the names of the nodes with a ready pod, for each local Service.
  package init(_ services: [BalancedService], on machines: [Machine], nodes: [String: Set<String>])
  {
    var machines = machines
    for service in services {
      let fitting = machines.indices.filter {
        service.takes(machines[$0].host)
          && nodes[service.name]?.contains(machines[$0].name) != false
      }
      let free = fitting.filter { machines[$0].ports.isDisjoint(with: service.ports) }
      for place in free { machines[place].ports.formUnion(service.ports) }
      addresses[service.name] = free.map { machines[$0].host }
      if free.isEmpty, let first = fitting.first {
        let taken = machines[first].ports.intersection(service.ports).sorted()
        problems[service.name] = "the nodes or an older Service use \(joinedList(taken, "and"))"
      }
    }
  }
}
