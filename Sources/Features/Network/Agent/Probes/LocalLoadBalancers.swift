import Basics
import FeatureKit
import Kubernetes
import Membership
import NodeKit
import Platform
import Rules

/// A TCP port at which visitors of a LoadBalancer arrive on this machine.
struct LoadBalancerPort: Equatable, Sendable {
  /// The Service's full name.
  let service: String
  let host: Host
  let port: UInt16
  /// The Service's address of the same family inside the cluster.
  let clusterHost: Host
  /// Whether the pod sees the visitor's address.
  let keepsSource: Bool

  /// Returns the entrances of a Service; none if it admits only some visitors.
  /// - Parameter arrival: returns the address that a packet for one of the Service's has on this
  ///   machine; nil if it goes to another machine.
  static func all(of service: Service, arrival: (Host) -> Host?) -> [LoadBalancerPort] {
    guard service.isBalanced, (service.spec.loadBalancerSourceRanges ?? []).isEmpty else {
      return []
    }
    let clusterHosts = service.spec.clusterIPs.compactMap { AddressRange.host(in: $0) }
    let published = service.status.loadBalancer.ingress.compactMap { AddressRange.host(in: $0.ip) }
    let hosts = Set(published.compactMap(arrival)).sorted()
    let ports = service.spec.ports.filter { $0.protocol ?? "TCP" == "TCP" }
      .compactMap { $0.port.flatMap { UInt16(exactly: $0) } }
    return hosts.flatMap { host -> [LoadBalancerPort] in
      guard let inner = clusterHosts.first(where: { $0.isIPv6 == host.isIPv6 }) else { return [] }
      return ports.map {
        LoadBalancerPort(
          service: service.fullName, host: host, port: $0, clusterHost: inner,
          keepsSource: service.spec.externalTrafficPolicy == "Local")
      }
    }
  }
}

/// Watches the LoadBalancers for those that this machine serves. The watch begins with the first
/// question.
struct LocalLoadBalancers: Sendable {
  private let settings: AgentSettings
  private let cache: ObjectCache
  private let query = ObjectQuery<Service>(fields: ["spec.type": "LoadBalancer"])
  private let changes = VersionSignal()

  init(_ agent: any NodeAccess) {
    settings = agent.settings
    cache = ObjectCache(agent.kubernetesAsKubelet, clock: agent.clock)
  }

  /// Returns none until the first list has arrived.
  /// - Throws: why the list is not followed.
  func loadBalancerPorts() throws -> [LoadBalancerPort] {
    cache.subscribe(changes, to: [query.erased])
    if let failure = cache.failure(of: [query.erased]) { throw failure }
    guard let services = cache.current[query]?.filter(\.isBalanced), !services.isEmpty else {
      return []
    }
    let own = try ThisMachine.allHosts()
    let behindNAT = settings.arrivalAddress(among: ThisMachine.addresses())
    return services.flatMap { service in
      LoadBalancerPort.all(of: service) { host in
        if own.contains(host) { return host }
        return host == settings.address ? behindNAT : nil
      }
    }
  }

  func stop() { cache.subscribe(changes, to: []) }
}
