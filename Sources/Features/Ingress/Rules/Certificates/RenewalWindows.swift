import Basics
import Membership

/// When the CA wants its certificates renewed (ACME Renewal Information, RFC 9773). It moves the
/// window of a revoked certificate into the past.
struct RenewalWindows {
  /// Let's Encrypt asks for this interval.
  private static let interval = Duration.seconds(6 * 3600)

  /// By the full names of the Secrets. A window outlasts the CA's silence.
  private var known: [String: (seal: String, window: ClosedRange<Timestamp>)] = [:]

  /// Returns muster's certificate in a Secret, with its window as far as that is known.
  mutating func certificate(in secret: KeySecret, _ pass: inout ControllerPass)
    -> DeliveredCertificate?
  {
    guard var issued = DeliveredCertificate(secret) else { return nil }
    // The certificate of another CA is replaced anyway.
    guard issued.directory == pass.cluster.setup.acmeDirectory else { return issued }
    let seal = DeliveredCertificate.seal(of: secret)
    let errand = IngressErrand.askForRenewal(
      ofSecret: secret.metadata.name, namespace: secret.metadata.namespace, seal: seal)
    let reply = pass.ask(
      "ask the CA about the certificate in \(secret.fullName)", errand,
      every: min(Self.interval, .seconds(max(issued.lifetime.wholeSeconds / 10, 1))))
    if case .renewalWindow(let window?) = reply?.result { known[secret.fullName] = (seal, window) }
    if let last = known[secret.fullName], last.seal == seal { issued.window = last.window }
    return issued
  }

  /// Forgets the Secrets that are gone.
  mutating func keep(only secrets: ObjectList<KeySecret>) {
    known = known.filter { secrets[$0.key] != nil }
  }
}
