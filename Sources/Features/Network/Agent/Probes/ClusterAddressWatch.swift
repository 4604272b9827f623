import Basics
import FeatureKit
import Kubernetes
import Membership
import Platform
import PodNetwork
import Rules

/// Watches the Services and their endpoints for the addresses that must answer on this node. The
/// watch begins with the first question.
struct ClusterAddressWatch: Sendable {
  private let cache: ObjectCache
  private let changes = VersionSignal()
  /// The last answer, and the version of `changes` that it is from.
  private var known: (version: UInt64, addresses: [ForwardedAddress])?

  private static let queries: Set = [Service.all.erased, EndpointSlice.all.erased]
  /// kube-proxy leaves out a Service with this label.
  private static let proxyLabel = "service.kubernetes.io/service-proxy-name"

  init(_ agent: any NodeAccess) {
    cache = ObjectCache(agent.kubernetesAsKubeProxy, clock: agent.clock)
  }

  /// Returns none until the first lists have arrived.
  /// - Throws: why a list is not followed.
  mutating func current(on node: String) throws -> [ForwardedAddress] {
    cache.subscribe(changes, to: Self.queries)
    if let failure = cache.failure(of: Self.queries) { throw failure }
    let version = changes.version
    if let known, known.version == version { return known.addresses }
    let objects = cache.current
    guard let services = objects[Service.all], let slices = objects[EndpointSlice.all] else {
      return []
    }
    let addresses = Self.all(of: services, with: slices, on: node)
    known = (version, addresses)
    return addresses
  }

  func stop() { cache.subscribe(changes, to: []) }

  /// Returns the TCP ports at the cluster addresses of all Services that have ready pods.
  static func all(
    of services: ObjectList<Service>, with slices: ObjectList<EndpointSlice>, on node: String
  ) -> [ForwardedAddress] {
    let byService = Dictionary(grouping: slices.unsorted) {
      "\($0.metadata.namespace)/\($0.metadata.labels[EndpointSlice.serviceLabel] ?? "")"
    }
    return services.flatMap { service -> [ForwardedAddress] in
      let own = byService[service.fullName] ?? []
      // Other endpoints may lie outside the cluster, where no probe goes.
      guard own.allSatisfy(isOfPods), service.metadata.labels[proxyLabel] == nil else { return [] }
      return all(of: service, with: own, on: node)
    }
  }

  private static func isOfPods(_ slice: EndpointSlice) -> Bool {
    EndpointSlice.allOfPods.erased.labels.allSatisfy { slice.metadata.labels[$0] == $1 }
  }

  private static func all(of service: Service, with slices: [EndpointSlice], on node: String)
    -> [ForwardedAddress]
  {
    // A headless Service has `None`, which would pass as a host's name.
    let hosts = service.spec.clusterIPs.compactMap { AddressRange.host(in: $0) }
      .filter { AddressRange(only: $0) != nil }
    let onlyNode = service.spec.internalTrafficPolicy == "Local" ? node : nil
    return service.spec.ports.flatMap { port -> [ForwardedAddress] in
      guard port.protocol ?? "TCP" == "TCP", let number = number(of: port) else { return [] }
      let ready = Set(slices.flatMap { readyPods(in: $0, at: port.name, on: onlyNode) }).sorted()
      return hosts.compactMap { host in
        let pods = ready.filter { $0.host.isIPv6 == host.isIPv6 }
        guard !pods.isEmpty, let address = Address(host: host, port: number) else { return nil }
        return ForwardedAddress(of: service.fullName, at: address, to: pods)
      }
    }
  }

  /// - Parameter node: nil for all.
  private static func readyPods(in slice: EndpointSlice, at name: String, on node: String?)
    -> [Address]
  {
    guard let port = slice.ports.first(where: { $0.name == name }).flatMap(number(of:)) else {
      return []
    }
    return slice.endpoints
      .filter { $0.conditions["ready"] != false && (node == nil || $0.nodeName == node) }
      .compactMap { AddressRange.host(in: $0.addresses.first ?? "") }
      .compactMap { Address(host: $0, port: port) }
  }

  private static func number(of port: ServicePort) -> UInt16? {
    port.port.flatMap { UInt16(exactly: $0) }
  }
}
