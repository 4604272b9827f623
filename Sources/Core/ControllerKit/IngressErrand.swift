package import Basics
package import Membership

/// What the controllers of the ingress and its certificates need from their machine.
package enum IngressErrand: Hashable, Sendable {
  /// Asks which keys a Secret has. The cache has no content of users' Secrets.
  case listKeys(ofSecret: String, namespace: String, version: String)
  /// Asks when the certificate in such a Secret is valid.
  case readCertificate(ofSecret: String, namespace: String, version: String)
  /// Asks a site for `RedirectRoutes.checkPath` by HTTPS, at the address that its name has in DNS.
  case findProxy(host: String)
  /// Asks an address of the ingress for a URL, without a password or a certificate.
  case request(String, at: Host)
  /// Asks for the routes of one of Traefik's pods, which are listed by their nodes.
  case listRoutes(ofOneOf: [NodeID: String], path: String)
  case readLog(ofPod: String)
  /// Ends when the Secret has the certificate, or the order has failed.
  case orderCertificate(CertificateOrder)

  var isReadOnly: Bool { if case .orderCertificate = self { false } else { true } }
}
