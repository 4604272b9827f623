package import Crypto
import SwiftASN1
import X509

/// The identity of a node: a P-256 key generated on the node, and one self-signed certificate for
/// life.
///
/// Nobody checks the certificate against a CA, and its dates do not matter: peers compare
/// the SHA-256 of its public key with the log, and a joiner compares the SHA-256 of the whole
/// certificate with `pin`. So nothing expires on a machine without a clock, and there is no
/// CA whose theft would open the cluster. The private key is written only to a file of mode
/// 0600, and given to the TLS library.
package struct NodeIdentity: Sendable {
  /// The certificate, DER.
  package let certificateDER: [UInt8]
  /// The public key as DER SubjectPublicKeyInfo.
  package let publicKeyDER: [UInt8]
  /// The SHA-256 of ``publicKeyDER``, 32 bytes: `node.joined` records it, and peers pin it.
  package let keyDigest: [UInt8]
  /// The SHA-256 of ``certificateDER``, 32 bytes.
  package let certificateFingerprint: [UInt8]
  package let key: P256.Signing.PrivateKey

  /// The first 32 hex digits of the certificate's fingerprint. A join string ends with them, and
  /// MicroK8s calls them `check`.
  package var pin: String { String(Hex.encode(certificateFingerprint).prefix(32)) }

  /// Generates an identity with a key from the system's random source.
  package static func generate() throws -> NodeIdentity {
    try NodeIdentity(certifying: P256.Signing.PrivateKey())
  }

  /// Creates an identity from an existing key, with a new certificate.
  init(certifying key: P256.Signing.PrivateKey) throws {
    let digest = SHA256.hash(data: key.publicKey.derRepresentation)
    // Unique per node, so that a search for a trust root by name is unambiguous.
    let name = "muster node \(Hex.encode(digest.prefix(8)))"
    let certificate = try CertificateRules.selfSigned(
      key, commonName: name,
      Certificate.Extensions {
        Critical(BasicConstraints.notCertificateAuthority)
        // No KeyUsage: without keyCertSign BoringSSL refuses the certificate as its own trust root;
        // with it the certificate would claim that it may sign others.
        try ExtendedKeyUsage([.serverAuth, .clientAuth])
      })
    self.init(key: key, certificateDER: try certificate.der())
  }

  /// Does not check that the certificate has this key; ``load(from:)`` does.
  init(key: P256.Signing.PrivateKey, certificateDER: [UInt8]) {
    self.key = key
    self.certificateDER = certificateDER
    publicKeyDER = Array(key.publicKey.derRepresentation)
    keyDigest = Array(SHA256.hash(data: publicKeyDER))
    certificateFingerprint = Array(SHA256.hash(data: certificateDER))
  }
}

extension NodeIdentity {
  /// Signs a short statement, such as an introduction, with the node's key.
  ///
  /// - Returns: an ECDSA signature (P-256, SHA-256), DER.
  package func sign(_ statement: [UInt8]) throws -> [UInt8] {
    Array(try key.signature(for: statement).derRepresentation)
  }

  /// Returns whether the key in a DER SubjectPublicKeyInfo made `signature` over `statement`.
  ///
  /// A malformed key or signature returns false.
  package static func verify(
    signature: [UInt8], over statement: [UInt8], publicKeyDER: [UInt8]
  ) -> Bool {
    guard let key = try? P256.Signing.PublicKey(derRepresentation: publicKeyDER),
      let signature = try? P256.Signing.ECDSASignature(derRepresentation: signature)
    else { return false }
    return key.isValidSignature(signature, for: statement)
  }

  /// Returns whether the key in a DER certificate made `signature` over `statement`.
  package static func verify(
    signature: [UInt8], over statement: [UInt8], certificateDER: [UInt8]
  ) -> Bool {
    guard let publicKey = try? publicKeyDER(ofCertificate: certificateDER) else { return false }
    return verify(signature: signature, over: statement, publicKeyDER: publicKey)
  }

  /// Returns the DER SubjectPublicKeyInfo of a DER certificate, byte for byte, for any kind of key
  /// (RFC 5280 section 4.1).
  ///
  /// - Throws: the parser's error if it is not a certificate.
  package static func publicKeyDER(ofCertificate der: [UInt8]) throws -> [UInt8] {
    let fields = try children(of: DER.parse(der)).first.map(children(of:)) ?? []
    // The version, where present, is tagged [0]; then serial number, signature, issuer, validity,
    // subject, key.
    let start = fields.first?.identifier.tagClass == .contextSpecific ? 1 : 0
    guard fields.count > start + 5, fields[start + 5].identifier == .sequence else {
      throw ASN1Error.invalidASN1Object(reason: "not a certificate")
    }
    return Array(fields[start + 5].encodedBytes)
  }

  private static func children(of node: ASN1Node) throws -> [ASN1Node] {
    guard node.identifier == .sequence, case .constructed(let nodes) = node.content else {
      throw ASN1Error.invalidASN1Object(reason: "not a certificate")
    }
    return Array(nodes)
  }

  /// Returns the SHA-256 of a DER certificate's public key, which the log records.
  ///
  /// - Throws: the parser's error if it is not a certificate.
  package static func keyDigest(ofCertificate der: [UInt8]) throws -> [UInt8] {
    keyDigest(ofPublicKey: try publicKeyDER(ofCertificate: der))
  }

  /// Returns the SHA-256 of a DER SubjectPublicKeyInfo.
  package static func keyDigest(ofPublicKey der: [UInt8]) -> [UInt8] {
    Array(SHA256.hash(data: der))
  }

  /// Returns the SHA-256 of a DER certificate; `pin` is its first 32 hex digits.
  package static func fingerprint(ofCertificate der: [UInt8]) -> [UInt8] {
    Array(SHA256.hash(data: der))
  }
}
