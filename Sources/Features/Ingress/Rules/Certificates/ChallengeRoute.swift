import Basics
import Membership
import Projections

/// Leads the requests of HTTP-01 to the leader's cluster port, which needs no rule in a firewall.
/// The route exists only during an order.
enum ChallengeRoute {
  private static let name = "muster-acme"

  static func ingresses(for hosts: [String]) -> [Ingress] {
    guard !hosts.isEmpty else { return [] }
    // The CA follows a proxy's redirect to HTTPS. That route has no host, since that would
    // cost the host its TLS options, like client certificates.
    return [
      route(name, on: "web", hosts: hosts), route(name + "-tls", on: "websecure", hosts: [""]),
    ]
  }

  /// Returns a further route by HTTPS for each ordered host that has TLS options. Traefik answers
  /// with 421 if a route has other options than its connection. From version 3.7.18 on, each host
  /// of the class `nginx` has options of its own.
  static func ingressesWithTLSOptions(_ survey: IngressSurvey) -> [Ingress] {
    // Outdated options would turn off those of the host.
    guard survey.traefik.failure == nil,
      let plain = survey.all["\(AddOnObjects.namespace)/\(name)"]
    else { return [] }
    let secure = survey.listedRoutesOfUsers.filter { $0.entryPoints.contains("websecure") }
    return plain.spec.rules.map(\.host).compactMap { host -> Ingress? in
      guard let options = tlsOptions(of: host, among: secure, survey.tlsHosts) else { return nil }
      var ingress = OwnRoutes.route(
        "\(name)-\(JSONValue.string(host).fingerprint)", for: IngressRouteController.purpose,
        hosts: [host], path, priority: OwnRoutes.highPriority + 2)
      ingress[router: "entrypoints"] = "websecure"
      ingress[router: "tls.options"] = options
      return ingress
    }
  }

  /// Returns nil if Traefik uses the default options for a host, as it does if its routes disagree.
  private static func tlsOptions(of host: String, among routes: [TraefikRoute], _ hosts: TLSHosts)
    -> String?
  {
    // A host may have a route that Traefik does not list yet. Its wildcard says nothing about that.
    for pattern in [host, HostName.wildcard(above: host)]
    where hosts.options(of: pattern) == hosts.options(of: host) {
      let own = routes.filter { $0.arguments(of: "Host").contains(pattern) }
      guard let first = own.first else { continue }
      let agree = own.allSatisfy {
        $0.qualifiedTLSOptions == first.qualifiedTLSOptions && $0.tlsConflict == nil
      }
      return agree ? first.qualifiedTLSOptions : nil
    }
    return nil
  }

  private static var path: Ingress.Path {
    Ingress.Path(CertificateOrder.challengePath, to: .init(service: name, port: 443))
  }

  private static func route(_ title: String, on entryPoint: String, hosts: [String]) -> Ingress {
    var ingress = OwnRoutes.route(
      title, for: CertificateController.purpose, hosts: hosts, path,
      priority: OwnRoutes.highPriority + 1)
    ingress[router: "entrypoints"] = entryPoint
    return ingress
  }

  static func keepService(if isWanted: Bool, _ pass: inout ControllerPass) {
    pass.keep(Service.self, named: name, in: AddOnObjects.namespace, if: isWanted) {
      // The CA verifies the answer, which is no secret.
      $0.metadata.annotations[Ingress.traefikPrefix + "service.serverstransport"] =
        "unverified@file"
      $0.spec.clusterIP = "None"
      $0.spec.ports = [ServicePort(name: "https", protocol: "TCP", port: 443)]
    }
    guard let address = pass.cluster.leader.flatMap(pass.cluster.node)?.record.endpoints.cluster,
      let host = pass.resolve(address.host), AddressPool.host(host.description) != nil
    else { return }
    pass.keep(EndpointSlice.self, named: name, in: AddOnObjects.namespace, if: isWanted) {
      var endpoint = EndpointSlice.Endpoint()
      endpoint.addresses = [host.description]
      endpoint.conditions = ["ready": true]
      $0.metadata.labels[EndpointSlice.serviceLabel] = name
      $0.addressType = host.isIPv6 ? "IPv6" : "IPv4"
      $0.ports = [ServicePort(name: "https", protocol: "TCP", port: Int(address.port))]
      $0.endpoints = [endpoint]
    }
  }
}
