package import Basics
package import Membership

extension CertificateOrder {
  /// Where the ingress answers the challenges of HTTP-01.
  package static let challengePath: String = "/.well-known/acme-challenge"

  /// With this annotation, the owner of a Secret lets muster replace its certificate.
  static let handoverAnnotation = "muster/take-over"

  /// Finds the Service at whose addresses a challenge can be tried.
  package static let ingress: ObjectQuery<Service> = Service.named(
    IngressController.objectName, in: AddOnObjects.namespace)

  /// Returns an order that is never sent, for a trial of the settings.
  package static func trial(at directory: String) -> Self {
    Self(
      namespace: "", secret: "", names: ["trial.muster.invalid"], directory: directory, time: .epoch
    )
  }

  /// Finds the Secrets that muster has filled.
  package static let secrets: ObjectQuery<KeySecret> = KeySecret.allManaged(
    for: CertificateController.purpose)

  /// Returns the names of those Secrets whose certificates a CA would have to replace.
  package static func replaced(among secrets: [KeySecret], by directory: String) -> [String] {
    secrets.filter { DeliveredCertificate($0).map { $0.directory != directory } == true }
      .map(\.fullName)
  }

  /// Returns the Secret with a new certificate; nil if the existing one is somebody else's.
  /// - Parameter data: `tls.crt` and `tls.key`, in Base64.
  package func filled(
    _ existing: KeySecret?, with data: [String: String], valid: ClosedRange<Timestamp>
  ) -> KeySecret? {
    guard existing.map({ DeliveredCertificate($0) != nil || $0.metadata.isHandedOver }) ?? true
    else { return nil }
    let fresh = KeySecret.managed(secret, in: namespace, for: CertificateController.purpose)
    var new = existing ?? fresh
    // The type of a Secret cannot change.
    if existing == nil { new.type = "kubernetes.io/tls" }
    new.metadata.labels.merge(fresh.metadata.labels) { _, own in own }
    new.metadata.annotations[Self.handoverAnnotation] = nil
    new.data.merge(data) { _, own in own }
    let words =
      [
        DeliveredCertificate.seal(of: new), directory, "\(valid.lowerBound.seconds)",
        "\(valid.upperBound.seconds)",
      ]
      + names
    new.metadata.annotations[DeliveredCertificate.annotation] = words.joined(separator: " ")
    return new
  }
}

extension ObjectMetadata {
  /// Whether muster may replace the certificate in a Secret that it has not made.
  var isHandedOver: Bool {
    annotations[CertificateOrder.handoverAnnotation].flatMap(TypedValue.truth) == true
  }
}

/// What muster has put into a Secret.
struct DeliveredCertificate {
  static let annotation = "muster/certificate"

  let directory: String
  let start: Timestamp
  let end: Timestamp
  let names: [String]
  /// When the CA wants it renewed; nil if that is not known.
  var window: ClosedRange<Timestamp>?

  /// Returns nil for a copy under another name, and if somebody has put another certificate there.
  init?(_ secret: KeySecret) {
    let words = (secret.metadata.annotations[Self.annotation] ?? "").split(separator: " ").map(
      String.init)
    guard secret.metadata.isManaged(for: CertificateController.purpose), words.count > 4,
      words[0] == Self.seal(of: secret),
      let start = UInt32(words[2]), let end = UInt32(words[3]), start < end
    else { return nil }
    directory = words[1]
    self.start = Timestamp(seconds: Int64(start))
    self.end = Timestamp(seconds: Int64(end))
    names = Array(words[4...])
  }

  static func seal(of secret: KeySecret) -> String {
    JSONValue.string("\(secret.fullName) \(secret.data["tls.crt"] ?? "")").fingerprint
  }

  var lifetime: Duration { end - start }
  /// The middle of the CA's window, unless that comes later than usual.
  var renewal: Timestamp {
    guard let window else { return usualRenewal }
    let length = window.upperBound - window.lowerBound
    return min(usualRenewal, window.lowerBound + .seconds(length.wholeSeconds / 2))
  }
  /// With a third of its life left. One for less than ten days is renewed at half of its life.
  var usualRenewal: Timestamp {
    end - .seconds(lifetime.wholeSeconds / (lifetime < .seconds(10 * 86_400) ? 2 : 3))
  }
  /// Half of the time for its usual renewal has passed then.
  var alarm: Timestamp { usualRenewal + .seconds((end - usualRenewal).wholeSeconds / 2) }
}

extension KubernetesSetup {
  /// The directory of the CA that gives the certificates for Ingresses.
  package var acmeDirectory: String {
    self[\.acmeDirectory] ?? "https://acme-v02.api.letsencrypt.org/directory"
  }
}
