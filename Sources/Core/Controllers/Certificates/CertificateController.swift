import KubernetesObjects
import Membership
import Projections

/// Gets and renews the certificates that Ingresses name, from an authority that speaks ACME. All of
/// its state is in Kubernetes, so it goes on after a change of the leader, a restore and an undo.
struct CertificateController: Controller {
  static let purpose = "certificates"

  let name = "certificates"
  private var notices = IngressNotices(condition: "certificate", reason: "NoCertificate")

  mutating func plan(_ pass: inout ControllerPass) {
    let setup = pass.cluster.setup
    guard setup.expected(.ingress) != nil else { return }
    let stored = pass.list(ConfigMap.allManaged(for: Self.purpose, in: AddOnObjects.namespace))
    let own = pass.list(KeySecret.allManaged(for: Self.purpose))
    guard let ingresses = pass.list(Ingress.all), let stored, let own else { return }
    var plan = CertificatePlan(stored, pass)
    var routes: [Ingress] = []
    if setup.has(.ingress), setup[\.acmeEmail] != nil || !own.isEmpty {
      guard let secrets = pass.list(Secret.all),
        let providers = IngressProviders(isWanted: true, &pass),
        let wishes = CertificateWishes(ingresses, providers, &pass)
      else { return }
      plan.problems = wishes.problems
      for wish in wishes.all {
        let issued = own[wish.fullName].flatMap(DeliveredCertificate.init)
        let earlier = wish.ingress.spec.tls.map(\.secretName).prefix { $0 != wish.secret }
        if issued != nil, earlier.contains(where: { secrets["\(wish.namespace)/\($0)"] == nil }) {
          routes.append(Self.loader(of: wish))
        }
        if issued != nil || secrets[wish.fullName] == nil {
          plan.serve(wish, among: wishes, having: issued, &pass)
        }
      }
    }
    plan.followOrders(&pass)
    let challenged = setup[\.acmeDNS] == nil ? plan.orderedNames : []
    ChallengeRoute.keepService(if: setup.has(.ingress) && setup[\.acmeEmail] != nil, &pass)
    routes += [
      ChallengeRoute.ingress(for: challenged), Self.redirect(of: plan.redirected.sorted()),
    ]
    OwnRoutes.keep(
      routes.filter { !$0.spec.rules.isEmpty }, for: Self.purpose, among: ingresses, &pass)
    notices.report(plan.problems, &pass)
  }

  /// Traefik reads the Secrets of an Ingress only up to the first one that is missing.
  private static func loader(of wish: CertificateWish) -> Ingress {
    let name = "muster-tls-" + JSONValue.string(wish.secret).fingerprint
    var ingress = Ingress.managed(name, in: wish.namespace, for: purpose)
    ingress.spec.ingressClassName = IngressController.classes[0]
    ingress.spec.rules = [.init(host: "certificate.muster.invalid", paths: [])]
    ingress.spec.tls = [.init(hosts: [], secretName: wish.secret)]
    return ingress
  }

  private static func redirect(of hosts: [String]) -> Ingress {
    var ingress = OwnRoutes.route(
      "muster-redirect", for: purpose, hosts: hosts, .init("/", to: OwnRoutes.noBackend),
      priority: OwnRoutes.highPriority)
    ingress[router: "entrypoints"] = "web"
    ingress[router: "middlewares"] = "https@file"
    return ingress
  }
}

/// Leads the requests of HTTP-01 to the leader's cluster port, which needs no rule in a firewall.
/// Only the names of a running order have that route.
private enum ChallengeRoute {
  private static let name = "muster-acme"

  static func ingress(for hosts: [String]) -> Ingress {
    let path = Ingress.Path(CertificateOrder.challengePath, to: .init(service: name, port: 443))
    var ingress = OwnRoutes.route(
      name, for: CertificateController.purpose, hosts: hosts, path,
      priority: OwnRoutes.highPriority + 1)
    // A route for HTTPS would cost the host its TLS options, like client certificates.
    ingress[router: "entrypoints"] = "web"
    return ingress
  }

  static func keepService(if isWanted: Bool, _ pass: inout ControllerPass) {
    pass.keep(Service.self, named: name, in: AddOnObjects.namespace, if: isWanted) {
      // The authority verifies the answer, which is no secret.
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
