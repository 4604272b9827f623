package import Basics
import FoundationEssentials
import SwiftASN1
import X509

/// A certificate and its private key in one PEM text, so that one rename replaces both.
package struct CertifiedKey: Sendable {
  /// A secret.
  package let pem: String
  private let certificate: Certificate

  /// Returns nil unless the text has a certificate and its key, and at most one cross certificate.
  package init?(pem: String) {
    guard let blocks = try? PEMDocument.parseMultiple(pemString: pem),
      (2...3).contains(blocks.count),
      let certificate = try? Certificate(pemDocument: blocks[0]),
      let key = try? Certificate.PrivateKey(pemDocument: blocks[blocks.count - 1]),
      key.publicKey == certificate.publicKey
    else { return nil }
    self.pem = pem
    self.certificate = certificate
  }

  /// For example `CN=kube-apiserver`.
  package var subject: String { certificate.subject.description }
  /// When it begins.
  package var start: Timestamp { Timestamp(certificate.notValidBefore) }
  /// When it expires.
  package var end: Timestamp { Timestamp(certificate.notValidAfter) }

  /// The DNS names and IP addresses that it is valid for.
  package var names: [String] {
    ((try? certificate.extensions.subjectAlternativeNames) ?? SubjectAlternativeNames()).compactMap
    {
      if case .dnsName(let name) = $0 { name } else { $0.ipText }
    }
  }

  /// Returns whether one of the certificates in a PEM text signed it.
  package func isSigned(by trustedCAs: String) -> Bool {
    ((try? Certificate.all(inPEM: trustedCAs)) ?? []).contains {
      $0.subject == certificate.issuer
        && $0.publicKey.isValidSignature(certificate.signature, for: certificate)
    }
  }
}

extension KubernetesCA {
  /// Returns the one certificate that signs, PEM.
  package func signingCertificatePEM() throws -> String { try certificate.pem() }

  /// Certifies a new key. The certificate is valid from the CA's own start, so that it works
  /// on machines whose clocks are behind.
  /// - Parameters:
  ///   - names: the DNS names and IP addresses of a server; none for a client.
  ///   - end: when the certificate expires. It ends with the CA at the latest.
  /// - Returns: the text of a `CertifiedKey`.
  package func certify(_ commonName: String, names: [String], until end: Timestamp) throws -> String
  {
    let date = max(end.certificateDate, certificate.notValidBefore)
    let issued = try issue(
      commonName, usage: names.isEmpty ? .clientAuth : .serverAuth, names: names,
      until: min(date, certificate.notValidAfter))
    return issued.certificatePEM + issued.privateKeyPEM
  }
}
