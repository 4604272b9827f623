// Certificates for keys that were generated elsewhere. A node that runs another program than muster
// sends a request (PKCS #10), signed with its own key. The caller, not the request, decides on the
// certificate's subject, names and uses.

package import Basics
import Crypto
import FoundationEssentials
import Glibc
import SwiftASN1
import X509

/// A certificate request with a valid signature and a strong enough key.
package struct CertificateRequest: Sendable {
  /// Why a request is invalid, worded to follow "it".
  package struct InvalidRequest: Error, Hashable, Sendable, CustomStringConvertible {
    package let description: String
  }

  let publicKey: Certificate.PublicKey
  private let subject: [(type: ASN1ObjectIdentifier, value: String)]
  private let names: [GeneralName]
  let isRSA: Bool

  /// Parses and validates a request.
  ///
  /// - Parameter text: PEM.
  /// - Throws: `InvalidRequest` if it is not a PKCS #10 request; if its key is RSA with less than
  ///   2,048 or more than 8,192 bits, or on another curve than P-256 and P-384; if its signature is
  ///   wrong or uses SHA-1.
  package init(pem text: String) throws(InvalidRequest) {
    guard let request = try? CertificateSigningRequest(pemEncoded: text) else {
      throw InvalidRequest(
        description: "is no certificate request with an RSA key of 2048 bits or more, or one on "
          + "P-256 or P-384")
    }
    publicKey = request.publicKey
    isRSA = try Self.validateKey(publicKey)
    let algorithms: [Certificate.SignatureAlgorithm] = [
      .sha256WithRSAEncryption, .sha384WithRSAEncryption, .sha512WithRSAEncryption,
      .ecdsaWithSHA256, .ecdsaWithSHA384, .ecdsaWithSHA512,
    ]
    guard algorithms.contains(request.signatureAlgorithm) else {
      throw InvalidRequest(description: "is not signed by way of SHA-256, SHA-384 or SHA-512")
    }
    guard request.publicKey.isValidSignature(request.signature, for: request) else {
      throw InvalidRequest(description: "is not signed with its own key")
    }
    var subject: [(type: ASN1ObjectIdentifier, value: String)] = []
    for part in request.subject {
      guard part.count == 1, let attribute = part.first, let value = String(attribute.value) else {
        throw InvalidRequest(description: "has a subject of an unusual form")
      }
      subject.append((attribute.type, value))
    }
    self.subject = subject
    do {
      names = Array(
        try request.attributes.extensionRequest?.extensions.subjectAlternativeNames
          ?? SubjectAlternativeNames())
    } catch {
      throw InvalidRequest(description: "asks for names that cannot be read")
    }
  }

  /// Checks the kind and size of a key.
  /// - Returns: whether it is an RSA key.
  private static func validateKey(_ key: Certificate.PublicKey) throws(InvalidRequest) -> Bool {
    if P256.Signing.PublicKey(key) != nil || P384.Signing.PublicKey(key) != nil { return false }
    // An RSA key is a sequence of modulus and exponent (RFC 8017, A.1.1).
    let modulus = try? DER.sequence(
      DER.parse(Array(key.subjectPublicKeyInfoBytes)), identifier: .sequence
    ) { nodes in
      let modulus = try ArraySlice<UInt8>(derEncoded: &nodes)
      _ = try ArraySlice<UInt8>(derEncoded: &nodes)
      return modulus
    }
    guard let modulus else {
      throw InvalidRequest(description: "has a key that is neither RSA nor on P-256 or P-384")
    }
    let significant = modulus.drop { $0 == 0 }
    let bits = significant.count * 8 - (significant.first?.leadingZeroBitCount ?? 0)
    guard (2048...8192).contains(bits) else {
      throw InvalidRequest(description: "has an RSA key of \(bits) bits, not of 2048 to 8192")
    }
    return true
  }

  /// Returns whether the subject is exactly this user in exactly these groups.
  package func hasSubject(user commonName: String, groups organizations: [String]) -> Bool {
    let users = subject.filter { $0.type == .RDNAttributeType.commonName }.map(\.value)
    let groups = subject.filter { $0.type == .RDNAttributeType.organizationName }.map(\.value)
    return users == [commonName] && groups == organizations
      && subject.count == users.count + groups.count
  }

  /// The user that the subject names; nil unless there is exactly one.
  package var commonName: String? {
    let users = subject.filter { $0.type == .RDNAttributeType.commonName }
    return users.count == 1 ? users.first?.value : nil
  }

  /// The IP addresses that the request asks for.
  package var addresses: [String] { names.compactMap(\.ipText) }

  /// Returns the IP addresses that a certificate names; none if it cannot be parsed.
  package static func addresses(inCertificate der: [UInt8]) -> [String] {
    let names = (try? Certificate(derEncoded: der))?.extensions
    return ((try? names?.subjectAlternativeNames) ?? SubjectAlternativeNames()).compactMap(\.ipText)
  }

  /// Returns a requested name that is neither an IP address nor `host`, in any case; nil if there
  /// is none.
  package func unexpectedName(beside host: String) -> String? {
    for name in names {
      switch name {
      case .ipAddress: continue
      case .dnsName(let text) where text.lowercased() == host: continue
      default: return "\(name)"
      }
    }
    return nil
  }
}

extension GeneralName {
  /// An IP address as text; nil for any other name.
  var ipText: String? {
    guard case .ipAddress(let octets) = self, [4, 16].contains(octets.bytes.count) else {
      return nil
    }
    var text = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
    let family = octets.bytes.count == 4 ? AF_INET : AF_INET6
    guard inet_ntop(family, Array(octets.bytes), &text, socklen_t(text.count)) != nil else {
      return nil
    }
    return String(decoding: text.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
  }
}

/// A certificate for a key that its owner keeps.
package struct SignedCertificate: Sendable {
  package let pem: String
  /// The SHA-256 of the certificate's DER, 32 bytes.
  package let fingerprint: [UInt8]
  /// When the certificate expires.
  package let expires: Timestamp
}

extension KubernetesCA {
  /// What a certificate may be used for.
  package enum Use: Sendable { case client, clientAndServer }

  /// The first bytes of serial numbers in nodes' certificates. The node's id follows, so that a
  /// certificate alone tells whose it is.
  private static let serialPrefix: [UInt8] = Array("muster".utf8)

  /// Signs a certificate for the key of a request.
  ///
  /// - Parameters:
  ///   - commonName: the user's name.
  ///   - organizations: the user's groups.
  ///   - names: the IP literals or DNS names that the certificate is valid for.
  ///   - holder: the id of the node that gets the certificate.
  ///   - random: 6 random bytes that make the serial number unique.
  ///   - from: the time of signing. The certificate is valid from the
  ///     CA's own start, so that it works at once on machines whose clocks are behind.
  ///   - lifetime: how long after `from` it expires, at most when the CA does.
  package func sign(
    _ request: CertificateRequest, commonName: String, organizations: [String], use: Use,
    names: [String], holder: UInt64, random: [UInt8], from: Timestamp, lifetime: Duration
  ) throws -> (certificate: SignedCertificate, serial: [UInt8]) {
    let serial =
      Self.serialPrefix + (0..<8).map { UInt8(truncatingIfNeeded: holder >> (56 - 8 * $0)) }
      + random
    let end = (from + lifetime).certificateDate
    let issued = try leafCertificate(
      for: request.publicKey, SubjectKeyIdentifier(hash: request.publicKey),
      serial: .init(bytes: serial), commonName: commonName, organizations: organizations,
      usages: use == .client ? [.clientAuth] : [.clientAuth, .serverAuth],
      enciphers: request.isRSA, names: names, until: min(end, certificate.notValidAfter))
    let signed = try SignedCertificate(
      pem: issued.pem(), fingerprint: Array(SHA256.hash(data: issued.der())),
      expires: Timestamp(issued.notValidAfter))
    return (signed, serial)
  }

  /// Returns the id of the node that `sign` made a certificate for; nil for any other certificate.
  package static func nodeID(ofCertificate der: [UInt8]) -> UInt64? {
    guard let leaf = try? Certificate(derEncoded: der) else { return nil }
    let serial = Array(leaf.serialNumber.bytes)
    guard serial.count > serialPrefix.count + 8, serial.starts(with: serialPrefix) else {
      return nil
    }
    return serial[serialPrefix.count..<serialPrefix.count + 8].reduce(0) { $0 << 8 | UInt64($1) }
  }
}
