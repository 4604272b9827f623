package import Basics
import Membership
package import Transport

/// Tells a worker the control plane, of which it may know no node any more. It still has the
/// certificate of the Kubernetes CA, whose key only control-plane nodes get.
package struct ServerNotice: Codable, Sendable {
  package var list: EndpointsAnswer
  /// A certificate of that CA which names the sender's key. It has expired, so it opens nothing.
  private var proof: String

  package init(_ list: EndpointsAnswer, from key: Digest, ca: KubernetesCA) throws {
    self.list = list
    proof = try ca.certify(Self.subject(list.cluster, key), names: [], until: .epoch)
  }

  /// Returns whether the owner of a key has the key of one of these CAs.
  package func isProven(for key: Digest, by trustedCAs: String) -> Bool {
    guard let certificate = CertifiedKey(pem: proof) else { return false }
    // No CertificateSigningRequest gives a certificate without any lifetime.
    return certificate.end == certificate.start
      && certificate.subject == "CN=" + Self.subject(list.cluster, key)
      && certificate.isSigned(by: trustedCAs)
      && list.servers.contains { $0.key == key.description }
  }

  private static func subject(_ cluster: String, _ key: Digest) -> String {
    "muster:server:\(cluster):\(key)"
  }
}
