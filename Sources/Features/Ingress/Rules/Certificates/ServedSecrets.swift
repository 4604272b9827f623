import Basics
import Membership
import Projections

/// The Secrets whose certificates Traefik serves. It announces the end of those that muster does
/// not renew.
struct ServedSecrets {
  /// Whether muster would renew a Secret that is handed over to it.
  enum Handover {
    case possible
    /// Only a Gateway, an IngressRoute or a TLSStore names it.
    case needsIngress
    /// Its Ingress leaves it to somebody else, or it is handed over already.
    case useless
  }

  /// cert-manager is often told to renew 15 days before the end.
  private static let longestWarning = Duration.seconds(14 * 86_400)

  /// Like `shop/shop-tls`.
  private(set) var names: Set<String> = []

  init(
    _ ingresses: ObjectList<Ingress>, _ providers: IngressProviders, _ pass: inout ControllerPass
  ) {
    for ingress in ingresses.unsorted
    where !ingress.isOwnRoute && providers.provider(of: ingress) != nil {
      for tls in ingress.spec.tls { note(.string(tls.secretName), in: ingress.metadata.namespace) }
    }
    if providers.hasMiddlewares {
      for route in pass.list(Manifest<Kinds.IngressRoute>.all) ?? ObjectList() {
        note(route.body["spec"]["tls"]["secretName"], in: route.metadata.namespace)
      }
      for store in pass.list(Manifest<Kinds.TLSStore>.all) ?? ObjectList() {
        let spec = store.body["spec"]
        for entry in spec["certificates"].elements + [spec["defaultCertificate"]] {
          note(entry["secretName"], in: store.metadata.namespace)
        }
      }
    }
    guard providers.hasGateways, let gateways = pass.list(Manifest<Kinds.Gateway>.all) else {
      return
    }
    for gateway in gateways where gateway.body["spec"]["gatewayClassName"] == "traefik" {
      let listeners = gateway.body["spec"]["listeners"].elements
      for reference in listeners.flatMap({ $0["tls"]["certificateRefs"].elements }) {
        let namespace = reference["namespace"].text
        note(reference["name"], in: namespace.isEmpty ? gateway.metadata.namespace : namespace)
      }
    }
  }

  private mutating func note(_ name: JSONValue, in namespace: String) {
    if !name.text.isEmpty { names.insert("\(namespace)/\(name.text)") }
  }

  /// Raises an alert if the certificate in a Secret is in the last sixth of its life.
  static func announceEnd(of secret: Secret, _ advice: Handover, _ pass: inout ControllerPass) {
    let metadata = secret.metadata
    let errand = IngressErrand.readCertificate(
      ofSecret: metadata.name, namespace: metadata.namespace, version: metadata.resourceVersion)
    let reply = pass.ask("read the certificate in \(secret.fullName)", errand)
    guard case .validity(let valid?) = reply?.result else { return }
    let lifetime = valid.upperBound - valid.lowerBound
    let warning = min(.seconds(lifetime.wholeSeconds / 6), longestWarning)
    guard pass.hasCome(valid.upperBound - warning) else { return }
    let verb = pass.hasCome(valid.upperBound) ? "has ended" : "ends"
    let end = valid.upperBound.rfc3339
    let renewal = "put a new certificate into that Secret"
    let fix =
      switch advice {
      case .useless: renewal
      case .possible: "\(renewal), or \(handover(of: secret, pass))"
      case .needsIngress:
        "\(renewal), or name it in an Ingress without a path, and \(handover(of: secret, pass))"
      }
    pass.alerts.append(
      Alert(
        "certificate-end", of: secret.fullName,
        text: escapedForDisplay(
          "the certificate in \(secret.fullName) \(verb) at \(end), and muster does not renew it"),
        fix: fix))
  }

  /// Returns the advice with which muster takes a Secret over.
  static func handover(of secret: Secret, _ pass: ControllerPass) -> String {
    let command =
      "\(pass.kubectl) -n \(secret.metadata.namespace) annotate --overwrite secret "
      + "\(secret.metadata.name) \(CertificateOrder.handoverAnnotation)=true"
    return pass.cluster.setup[\.acmeEmail] == nil
      ? "set acme.email, and hand it over: \(command)" : "hand it over to muster: \(command)"
  }
}

extension ControllerPass {
  /// The time of day can jump, so no wait is longer.
  private static let longestWait = Duration.seconds(300)

  /// Returns whether a time of day has come. If not, there is another pass by then.
  mutating func hasCome(_ time: Timestamp) -> Bool {
    let present = Timestamp(seconds: situation.wallTime.seconds)
    if present < time { wake(at: now + min(time - present, Self.longestWait)) }
    return present >= time
  }
}
