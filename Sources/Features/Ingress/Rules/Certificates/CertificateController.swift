import Basics
import Membership
import Projections

/// Gets and renews the certificates that Ingresses name, from a CA that speaks ACME. All of
/// its state is in Kubernetes, so it goes on after a change of the leader, a restore and an undo.
struct CertificateController: Controller {
  static let purpose = "certificates"

  let name = "certificates"
  private var notices = IngressNotices(
    condition: ConditionID("certificate", kind: Alert.ingress), reason: "NoCertificate")
  private var windows = RenewalWindows()

  mutating func plan(_ pass: inout ControllerPass) {
    let setup = pass.cluster.setup
    guard setup.expected(.ingress) != nil else { return }
    let stored = pass.list(ConfigMap.allManaged(for: Self.purpose, in: AddOnObjects.namespace))
    let own = pass.list(CertificateOrder.secrets)
    guard let ingresses = pass.list(Ingress.all), let stored, let own else { return }
    var plan = CertificatePlan(stored, pass)
    windows.keep(only: own)
    var routes: [Ingress] = []
    if setup.has(.ingress) {
      guard let providers = IngressProviders(isWanted: true, &pass) else { return }
      routes = serve(ingresses, own: own, providers, &plan, &pass)
    }
    // A route must not go because a list is not known.
    guard pass.isComplete else { return }
    plan.followOrders(&pass)
    ChallengeRoute.keepService(if: setup.has(.ingress) && setup[\.acmeEmail] != nil, &pass)
    if setup[\.acmeDNS] == nil { routes += ChallengeRoute.ingresses(for: plan.orderedNames(&pass)) }
    routes.removeAll(where: \.spec.rules.isEmpty)
    OwnRoutes.write(routes, for: Self.purpose, among: ingresses, &pass)
    // `InheritedRedirects` deletes this one, once the annotations have taken its place.
    if setup.has(.ingress), let inherited = ingresses[InheritedRedirects.fullName] {
      routes.append(inherited)
    }
    OwnRoutes.delete(allBut: routes, for: Self.purpose, among: ingresses, &pass)
    notices.report(plan.problems, &pass)
  }

  /// Plans for each Secret that Traefik is to serve, and returns the Ingresses that this takes.
  private mutating func serve(
    _ ingresses: ObjectList<Ingress>, own: ObjectList<KeySecret>, _ providers: IngressProviders,
    _ plan: inout CertificatePlan, _ pass: inout ControllerPass
  ) -> [Ingress] {
    var unattended = ServedSecrets(ingresses, providers, &pass).names
    guard !unattended.isEmpty, let secrets = pass.list(Secret.all),
      let certificates = DesiredCertificates(ingresses, providers, &pass)
    else { return [] }
    var routes: [Ingress] = []
    let isInUse = pass.cluster.setup[\.acmeEmail] != nil || !own.isEmpty
    if isInUse { plan.problems = certificates.problems }
    for desired in certificates.all where isInUse {
      let issued = own[desired.fullName].flatMap { windows.certificate(in: $0, &pass) }
      let earlier = desired.ingress.spec.tls.map(\.secretName).prefix { $0 != desired.secret }
      if issued != nil, earlier.contains(where: { secrets["\(desired.namespace)/\($0)"] == nil }) {
        routes.append(Self.loader(of: desired))
      }
      if issued == nil, let secret = secrets[desired.fullName], !secret.metadata.isHandedOver {
        if !providers.has(DesiredCertificates.certManager), secret.isFromCertManager {
          plan.problems.append(Self.lackOfRenewal(of: secret, for: desired, pass))
        }
        continue
      }
      plan.serve(desired, among: certificates, having: issued, &pass)
      if issued != nil { unattended.remove(desired.fullName) }
    }
    let desiredNames = Set(certificates.all.map(\.fullName))
    let named = Set(
      ingresses.unsorted.flatMap { ingress in
        ingress.spec.tls.map { "\(ingress.metadata.namespace)/\($0.secretName)" }
      })
    for secret in unattended.sorted().compactMap({ secrets[$0] }) {
      let isDesired = desiredNames.contains(secret.fullName)
      let advice: ServedSecrets.Handover =
        !named.contains(secret.fullName)
        ? .needsIngress : isDesired && !secret.metadata.isHandedOver ? .possible : .useless
      ServedSecrets.announceEnd(of: secret, advice, &pass)
    }
    return routes
  }

  private static func lackOfRenewal(
    of secret: Secret, for desired: DesiredCertificate, _ pass: ControllerPass
  ) -> IngressProblem {
    IngressProblem(
      of: desired.ingress,
      "has a certificate in \(desired.secret) that nothing renews, since cert-manager is not "
        + "installed",
      fix: ServedSecrets.handover(of: secret, pass))
  }

  /// Traefik reads the Secrets of an Ingress only up to the first one that is missing.
  private static func loader(of desired: DesiredCertificate) -> Ingress {
    let name = "muster-tls-" + JSONValue.string(desired.secret).fingerprint
    var ingress = Ingress.managed(name, in: desired.namespace, for: purpose)
    ingress.spec.ingressClassName = IngressController.classes[0]
    ingress.spec.rules = [.init(host: "certificate.muster.invalid", paths: [])]
    ingress.spec.tls = [.init(hosts: [], secretName: desired.secret)]
    return ingress
  }
}

extension Secret {
  fileprivate var isFromCertManager: Bool {
    metadata.annotations.keys.contains { $0.hasPrefix("cert-manager.io/") }
  }
}
