package import Membership

/// What the controllers of the ingress and its certificates need from their machine.
package enum IngressErrand: Hashable, Sendable {
  /// Asks when the certificate in a Secret is valid. The cache has no content of users' Secrets.
  case readCertificate(ofSecret: String, namespace: String, version: String)
  /// Asks for the routes of one of Traefik's pods, which are listed by their nodes.
  case listRoutes(ofOneOf: [NodeID: String], path: String)
  case readLog(ofPod: String)
  /// Ends when the Secret has the certificate, or the order has failed.
  case orderCertificate(CertificateOrder)

  var isReadOnly: Bool { if case .orderCertificate = self { false } else { true } }
}
