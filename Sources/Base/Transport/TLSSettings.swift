import Crypto
package import NIOCore
package import NIOSSL

/// A server's TLS settings and the verification callback that belongs to them.
package struct ServerTLS: Sendable {
  package var configuration: TLSConfiguration
  /// Accepts or rejects the client's certificate; replaces all of BoringSSL's checks.
  package var verify:
    @Sendable ([NIOSSLCertificate], EventLoopPromise<NIOSSLVerificationResult>) -> Void
}

/// A client's TLS settings and the verification callback that belongs to them.
package struct ClientTLS: Sendable {
  package var configuration: TLSConfiguration
  /// Accepts or rejects the server's certificate; replaces all of BoringSSL's checks.
  package var verify:
    @Sendable ([NIOSSLCertificate], EventLoopPromise<NIOSSLVerificationResult>) -> Void
}

/// muster's TLS settings: keys are pinned, and no certificate authority is consulted.
///
/// The handshake proves that the peer has its certificate's private key; the callback decides
/// whether that key is accepted. NIOSSL skips the callback if verification is off, so it is always
/// on. Without explicit trust roots NIOSSL loads all of the machine's public CAs, so the
/// node's own certificate is given, although nothing is checked against it. A resumed session skips
/// the callback too, so servers must check the key on every connection.
package enum TLSSettings {
  /// Whether a server requires a client certificate.
  package enum ClientCertificates: Sendable {
    case required, optional
  }

  /// Returns the settings of a server that admits the keys that `accepts` approves.
  ///
  /// - Parameters:
  ///   - identity: the server's key and certificate.
  ///   - clientCertificates: `.optional` also admits clients without a certificate, as anonymous.
  ///   - minimumVersion: TLS 1.3, or 1.2 to serve MicroK8s's clients.
  ///   - accepts: whether a key (SHA-256 of its SubjectPublicKeyInfo) may connect; runs on the
  ///     event loop, so it must be fast.
  package static func server(
    identity: NodeIdentity, clientCertificates: ClientCertificates,
    minimumVersion: TLSVersion = .tlsv13,
    accepts: @escaping @Sendable (_ keyDigest: [UInt8]) -> Bool = { _ in true }
  ) throws -> ServerTLS {
    let own = try identity.tlsCertificate
    var configuration = TLSConfiguration.makeServerConfiguration(
      certificateChain: [.certificate(own)], privateKey: .privateKey(try identity.tlsKey))
    configuration.minimumTLSVersion = minimumVersion
    configuration.shutdownTimeout = shutdownTimeout
    configuration.trustRoots = .certificates([own])
    configuration.certificateVerification =
      clientCertificates == .required ? .noHostnameVerification : .optionalVerification
    return ServerTLS(configuration: configuration, verify: pinning(accepts))
  }

  /// Returns the settings of the cluster API on port 25000.
  ///
  /// A client certificate is requested but not required. Any that parses is accepted, with any kind
  /// of key: each request is authorised by its key, and refused with a message.
  ///
  /// - Parameters:
  ///   - identity: the server's key and certificate; CHECK is this certificate's fingerprint.
  ///   - allowTLS12: whether to serve those of MicroK8s's clients that use TLS 1.2.
  package static func clusterAPI(identity: NodeIdentity, allowTLS12: Bool = true) throws
    -> ServerTLS
  {
    var settings = try server(
      identity: identity, clientCertificates: .optional,
      minimumVersion: allowTLS12 ? .tlsv12 : .tlsv13)
    settings.verify = { chain, promise in
      let digest = chain.first.flatMap { try? keyDigest(of: $0) }
      promise.succeed(digest == nil ? .failed : .certificateVerified)
    }
    return settings
  }

  /// Returns the settings of a TLS 1.3 client that presents its own certificate and accepts only
  /// the expected key.
  ///
  /// - Parameter pin: whether the server's key (SHA-256 of its SubjectPublicKeyInfo) is the
  ///   expected one.
  package static func client(
    identity: NodeIdentity, pin: @escaping @Sendable (_ keyDigest: [UInt8]) -> Bool
  ) throws -> ClientTLS {
    let own = try identity.tlsCertificate
    var configuration = TLSConfiguration.makeClientConfiguration()
    configuration.minimumTLSVersion = .tlsv13
    configuration.certificateChain = [.certificate(own)]
    configuration.privateKey = .privateKey(try identity.tlsKey)
    configuration.trustRoots = .certificates([own])
    configuration.certificateVerification = .noHostnameVerification
    return ClientTLS(configuration: configuration, verify: pinning(pin))
  }

  /// Returns settings for HTTP clients that take no callback: the client trusts only the server
  /// with exactly this certificate. TLS 1.3; host names are not compared.
  ///
  /// - Parameters:
  ///   - identity: the client's key and certificate; nil presents none.
  ///   - serverCertificateDER: the verified certificate, for example from ``PinnedProbe``.
  package static func pinnedClient(
    identity: NodeIdentity?, serverCertificateDER: [UInt8]
  ) throws -> TLSConfiguration {
    try pinnedClient(identity: identity, serverCertificatesDER: [serverCertificateDER])
  }

  /// Returns the same settings for a client of several servers.
  package static func pinnedClient(
    identity: NodeIdentity?, serverCertificatesDER: [[UInt8]]
  ) throws -> TLSConfiguration {
    var configuration = TLSConfiguration.makeClientConfiguration()
    configuration.minimumTLSVersion = .tlsv13
    configuration.shutdownTimeout = shutdownTimeout
    configuration.certificateVerification = .noHostnameVerification
    configuration.trustRoots = .certificates(
      try serverCertificatesDER.map { try NIOSSLCertificate(bytes: $0, format: .der) })
    if let identity { try ClientCredentials(identity).apply(to: &configuration) }
    return configuration
  }

  /// How long a closing connection waits for the peer's close_notify. A peer that is busy with a
  /// long request does not read it, and nothing depends on it.
  package static let shutdownTimeout: TimeAmount = .milliseconds(250)

  /// Returns the SHA-256 of a certificate's public key.
  package static func keyDigest(of certificate: NIOSSLCertificate) throws -> [UInt8] {
    // NIOSSL's own accessor traps on a key that it cannot represent.
    try NodeIdentity.keyDigest(ofCertificate: certificate.toDERBytes())
  }

  /// Returns the SHA-256 of a certificate; CHECK is its first 32 hex digits.
  package static func fingerprint(of certificate: NIOSSLCertificate) throws -> [UInt8] {
    NodeIdentity.fingerprint(ofCertificate: try certificate.toDERBytes())
  }

  static func pinning(
    _ accepts: @escaping @Sendable ([UInt8]) -> Bool
  ) -> @Sendable ([NIOSSLCertificate], EventLoopPromise<NIOSSLVerificationResult>) -> Void {
    { chain, promise in
      guard let leaf = chain.first, chain.count == 1,
        let publicKey = try? NodeIdentity.publicKeyDER(ofCertificate: leaf.toDERBytes()),
        (try? P256.Signing.PublicKey(derRepresentation: publicKey)) != nil,
        accepts(NodeIdentity.keyDigest(ofPublicKey: publicKey))
      else { return promise.succeed(.failed) }
      promise.succeed(.certificateVerified)
    }
  }
}

extension NodeIdentity {
  var tlsCertificate: NIOSSLCertificate {
    get throws { try NIOSSLCertificate(bytes: certificateDER, format: .der) }
  }

  var tlsKey: NIOSSLPrivateKey {
    get throws { try NIOSSLPrivateKey(bytes: Array(key.derRepresentation), format: .der) }
  }
}
