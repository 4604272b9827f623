import SwiftASN1
import X509

extension KubernetesCA {
  /// Returns whether a certificate is a client certificate, signed by a trusted CA and valid
  /// now.
  ///
  /// - Parameter der: the certificate; the handshake must have proved possession of its key.
  package func hasSigned(clientCertificate der: [UInt8]) async -> Bool {
    guard let leaf = try? Certificate(derEncoded: der),
      let usage = try? leaf.extensions.extendedKeyUsage,
      usage.contains(.clientAuth) || usage.contains(.any)
    else { return false }
    var verifier = Verifier(rootCertificates: CertificateStore(trusted)) { RFC5280Policy() }
    let result = await verifier.validate(leaf: leaf, intermediates: CertificateStore())
    guard case .validCertificate = result else { return false }
    return true
  }
}
