package import NIOSSL

/// A client's credentials for a Kubernetes API server: a certificate, a token, or neither.
package struct ClientCredentials: Sendable {
  package var certificates: [NIOSSLCertificate] = []
  package var key: NIOSSLPrivateKey?
  package var token: String?

  package init() {}

  /// A node's own certificate and key.
  package init(_ identity: NodeIdentity) throws {
    certificates = [try identity.tlsCertificate]
    key = try identity.tlsKey
  }

  /// The certificates and the key in one PEM text.
  package init(pem: [UInt8]) throws {
    certificates = try NIOSSLCertificate.fromPEMBytes(pem)
    key = try NIOSSLPrivateKey(bytes: pem, format: .pem)
  }

  /// Adds the certificate and its key to a client's TLS settings.
  package func apply(to configuration: inout TLSConfiguration) {
    guard let key else { return }
    configuration.certificateChain = certificates.map { .certificate($0) }
    configuration.privateKey = .privateKey(key)
  }
}
