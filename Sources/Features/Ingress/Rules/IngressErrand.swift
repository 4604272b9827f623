package import Basics
package import Membership

/// What the controllers of the ingress and its certificates need from their machine.
package enum IngressErrand: Errand {
  /// Asks when the certificate in a Secret is valid. The cache has no content of users' Secrets.
  case readCertificate(ofSecret: String, namespace: String, version: String)
  /// Asks the CA when it wants muster's certificate in a Secret renewed.
  case askForRenewal(ofSecret: String, namespace: String, seal: String)
  /// Asks for the routes of one of Traefik's pods, which are listed by their nodes.
  case listRoutes(ofOneOf: [NodeID: String], path: String)
  case readLog(ofPod: String)
  /// Ends when the Secret has the certificate, or the order has failed.
  case orderCertificate(CertificateOrder)

  /// What the machine has done or found.
  package enum Answer: Equatable, Sendable {
    /// When a certificate is valid; nil if there is no certificate.
    case validity(ClosedRange<Timestamp>?)
    /// Nil if the CA has named none.
    case renewalWindow(ClosedRange<Timestamp>?)
    case routes([TraefikRoute], pod: String)
    case log(TraefikLog)
    /// Why Traefik's routes or its log cannot be read.
    case noAnswer(String)
    case ordered(OrderOutcome)
  }

  package var isReadOnly: Bool { !isJob }
  package var isJob: Bool { if case .orderCertificate = self { true } else { false } }
}
