package import Basics
import Crypto
import FoundationEssentials
import Glibc
import SwiftASN1
import X509

/// The certificate authority of the Kubernetes API.
///
/// It never signs node identities: whoever has its key can pose as a Kubernetes client, not as a
/// member. muster generates it (P-256) or the operator provides it (P-256, P-384, P-521 or RSA). It
/// lives on control-plane nodes and travels only as the two PEM texts. Certificates that it issues
/// are valid until it expires, unless an earlier end is asked for.
package struct KubernetesCA: Sendable {
  /// The CA's certificate, PEM; during a renewal also the previous or the next one.
  package let certificatePEM: String
  /// The CA's private key, PEM: a secret. During a rotation, the other key follows it.
  package let privateKeyPEM: String
  /// The certificate that belongs to ``key``.
  let certificate: Certificate
  /// All certificates in ``certificatePEM``; clients with a certificate of any of them are trusted.
  let trusted: [Certificate]
  let key: Certificate.PrivateKey

  /// Generates a CA with a key from the system's random source.
  package static func generate() throws -> KubernetesCA {
    try create(P256.Signing.PrivateKey(), commonName: generatedName)
  }

  /// Creates a CA with that key.
  static func create(
    _ key: P256.Signing.PrivateKey, commonName: String
  ) throws -> KubernetesCA {
    let certificate = try CertificateRules.selfSigned(
      key, commonName: commonName,
      Certificate.Extensions {
        Critical(BasicConstraints.isCertificateAuthority(maxPathLength: nil))
        Critical(KeyUsage(digitalSignature: true, keyCertSign: true, cRLSign: true))
        CertificateRules.keyIdentifier(of: key.publicKey)
      })
    return try KubernetesCA(
      certificatePEM: certificate.pem(), privateKeyPEM: key.pemRepresentation + "\n")
  }

  /// Creates the CA from two PEM texts, as a joiner receives it. Errors name the paths.
  ///
  /// - Throws: `IdentityError.damaged` if they are not a CA certificate and its key.
  package init(
    certificatePEM: String, privateKeyPEM: String, certificatePath: String = "ca.crt",
    keyPath: String = "ca.key"
  ) throws {
    guard let trusted = try? Certificate.all(inPEM: certificatePEM), !trusted.isEmpty else {
      throw IdentityError.damaged(path: certificatePath, reason: "it is not a certificate")
    }
    // openssl writes the curve's parameters before the key.
    let signing = String(privateKeyPEM.split(separator: Self.keySeparator).first ?? "")
    let blocks = (try? PEMDocument.parseMultiple(pemString: signing)) ?? []
    guard let key = blocks.lazy.compactMap({ try? Certificate.PrivateKey(pemDocument: $0) }).first
    else {
      throw IdentityError.damaged(path: keyPath, reason: "it is not a private key")
    }
    // A renewed CA may keep its key: the certificate that expires last signs.
    let own = trusted.filter { $0.publicKey == key.publicKey }
    guard let certificate = own.max(by: { $0.notValidAfter < $1.notValidAfter }) else {
      throw IdentityError.damaged(path: keyPath, reason: "it is not the key of \(certificatePath)")
    }
    guard case .isCertificateAuthority = try? certificate.extensions.basicConstraints else {
      throw IdentityError.damaged(path: certificatePath, reason: "it may not sign certificates")
    }
    self.certificatePEM = certificatePEM
    self.privateKeyPEM = privateKeyPEM
    self.certificate = certificate
    self.trusted = trusted
    self.key = key
  }

  /// Loads the CA from ca.crt and ca.key in `directory`; ca.key must be private.
  ///
  /// - Throws: `IdentityError`.
  package static func load(from directory: String) throws -> KubernetesCA {
    let certificatePath = directory + "/ca.crt"
    let keyPath = directory + "/ca.key"
    return try KubernetesCA(
      certificatePEM: PrivateFile.read(certificatePath, secret: false),
      privateKeyPEM: PrivateFile.read(keyPath, secret: true), certificatePath: certificatePath,
      keyPath: keyPath)
  }

  /// Writes ca.key (0600) and ca.crt (0644), each atomically.
  ///
  /// - Throws: `IdentityError`.
  package func store(in directory: String) throws {
    try PrivateFile.makeDirectory(directory)
    try PrivateFile.write(privateKeyPEM, to: directory + "/ca.key", mode: 0o600)
    try PrivateFile.write(certificatePEM, to: directory + "/ca.crt", mode: 0o644)
  }
}

/// A certificate that the CA issued, with its new private key.
package struct IssuedCertificate: Sendable {
  /// The leaf certificate, PEM; during a rotation followed by the cross certificate.
  package let certificatePEM: String
  /// Its private key (P-256), PEM: a secret.
  package let privateKeyPEM: String
  /// SHA-256 of the certificate's DER, 32 bytes.
  package let fingerprint: [UInt8]
}

extension KubernetesCA {
  /// The names that every Kubernetes API server of a cluster answers to, besides its addresses.
  package static let serverNames = [
    "localhost", "kubernetes", "kubernetes.default", "kubernetes.default.svc",
    "kubernetes.default.svc.cluster.local",
  ]

  /// Issues a server certificate for ``serverNames``, 127.0.0.1, ::1 and the given addresses.
  ///
  /// - Parameters:
  ///   - addresses: IP literals or DNS names.
  ///   - commonName: the subject, `kube-apiserver` as in kubeadm.
  package func issueServer(
    addresses: [String], commonName: String = "kube-apiserver"
  ) throws -> IssuedCertificate {
    var seen: Set<String> = []
    let names = (Self.serverNames + ["127.0.0.1", "::1"] + addresses)
      .filter { !$0.isEmpty && seen.insert($0).inserted }
    return try serving.issue(commonName, usage: .serverAuth, names: names)
  }

  /// Issues a client certificate for a Kubernetes user.
  ///
  /// - Parameters:
  ///   - commonName: the user's name, e.g. `system:node:n1`.
  ///   - organizations: the user's groups, e.g. `system:masters`.
  ///   - end: when it expires. It ends with the CA at the latest.
  package func issueClient(
    commonName: String, organizations: [String], until end: Timestamp? = nil
  ) throws -> IssuedCertificate {
    let date = end.map { max($0.certificateDate, certificate.notValidBefore) }
    return try issue(
      commonName, organizations: organizations, usage: .clientAuth, names: [],
      until: date.map { min($0, certificate.notValidAfter) })
  }

  /// Returns whether this CA signed the certificate, it has not expired, and the key is its
  /// own.
  package func hasIssued(certificatePEM: String, privateKeyPEM: String, now: Timestamp) -> Bool {
    guard let issued = try? Certificate.all(inPEM: certificatePEM).first,
      let key = try? Certificate.PrivateKey(pemEncoded: privateKeyPEM)
    else { return false }
    return issued.publicKey == key.publicKey && issued.issuer == certificate.subject
      && issued.notValidAfter > now.certificateDate
      && certificate.publicKey.isValidSignature(issued.signature, for: issued)
  }

  /// Certifies a new key.
  func issue(
    _ commonName: String, organizations: [String] = [], usage: ExtendedKeyUsage.Usage,
    names: [String], until end: Date? = nil
  ) throws -> IssuedCertificate {
    let leaf = P256.Signing.PrivateKey()
    let issued = try leafCertificate(
      for: .init(leaf.publicKey), CertificateRules.keyIdentifier(of: leaf.publicKey),
      serial: CertificateRules.serialNumber(for: leaf.publicKey), commonName: commonName,
      organizations: organizations, usages: [usage], enciphers: false, names: names,
      until: end ?? certificate.notValidAfter)
    return try IssuedCertificate(
      certificatePEM: issued.pem() + crossCertificatePEM(),
      privateKeyPEM: leaf.pemRepresentation + "\n",
      fingerprint: Array(SHA256.hash(data: issued.der())))
  }

  /// Signs a certificate that may not sign others. It is valid from the CA's own start.
  func leafCertificate(
    for publicKey: Certificate.PublicKey, _ identifier: SubjectKeyIdentifier,
    serial: Certificate.SerialNumber, commonName: String, organizations: [String],
    usages: [ExtendedKeyUsage.Usage], enciphers: Bool, names: [String], until end: Date
  ) throws -> Certificate {
    let subject = try DistinguishedName {
      for organization in organizations { OrganizationName(organization) }
      CommonName(commonName)
    }
    let caKey = try? certificate.extensions.subjectKeyIdentifier
    let extensions = try Certificate.Extensions {
      Critical(BasicConstraints.notCertificateAuthority)
      Critical(KeyUsage(digitalSignature: true, keyEncipherment: enciphers))
      try ExtendedKeyUsage(usages)
      identifier
      if let caKey { AuthorityKeyIdentifier(keyIdentifier: caKey.keyIdentifier) }
      if !names.isEmpty { SubjectAlternativeNames(names.map(Self.generalName)) }
    }
    return try Certificate(
      version: .v3, serialNumber: serial, publicKey: publicKey,
      notValidBefore: certificate.notValidBefore, notValidAfter: end, issuer: certificate.subject,
      subject: subject, extensions: extensions, issuerPrivateKey: key)
  }

  static func generalName(_ text: String) -> GeneralName {
    var bytes = [UInt8](repeating: 0, count: text.contains(":") ? 16 : 4)
    guard inet_pton(bytes.count == 16 ? AF_INET6 : AF_INET, text, &bytes) == 1 else {
      return .dnsName(text)
    }
    return .ipAddress(ASN1OctetString(contentBytes: bytes[...]))
  }
}
