// While a CA is replaced, its two PEM texts hold both: the certificates, the new one last,
// and the keys, the one that signs first. So whatever carries the texts carries the rotation too.

package import Basics
import Crypto
import FoundationEssentials
import SwiftASN1
import X509

extension KubernetesCA {
  /// The line between two keys. Readers of PEM skip it, and take the first key.
  static let keySeparator = "\nThe other key of a rotation:\n"
  static let generatedName = "muster kubernetes CA"

  /// The SHA-256 of the certificate that signs, in hex.
  package var fingerprint: String { certificate.fingerprint }

  /// When that certificate expires.
  package var end: Timestamp { Timestamp(certificate.notValidAfter) }

  /// Each CA with its own certificate and key alone, the one that signs first.
  package var parts: [KubernetesCA] {
    privateKeyPEM.split(separator: Self.keySeparator).compactMap { key in
      guard let whole = try? Self(certificatePEM: certificatePEM, privateKeyPEM: String(key))
      else { return nil }
      return try? Self(certificatePEM: whole.signingCertificatePEM(), privateKeyPEM: String(key))
    }
  }

  /// The two CAs of a rotation that is under way; nil if there is only one.
  package var succession: (previous: KubernetesCA, new: KubernetesCA)? {
    let parts = parts
    guard parts.count == 2, let first = trusted.firstIndex(of: parts[0].certificate),
      let second = trusted.firstIndex(of: parts[1].certificate), first != second
    else { return nil }
    return first < second ? (parts[0], parts[1]) : (parts[1], parts[0])
  }

  /// Generates a CA to replace another one. Its name differs, so that no verifier takes one
  /// for the other.
  package static func generateSuccessor() throws -> KubernetesCA {
    let key = P256.Signing.PrivateKey()
    let suffix = Hex.encode(SHA256.hash(data: key.publicKey.derRepresentation).prefix(4))
    return try create(key, commonName: "\(generatedName) \(suffix)")
  }

  /// Returns this CA with `next` trusted beside it, in place of an earlier candidate.
  package func trusting(_ next: KubernetesCA) throws -> KubernetesCA {
    let parts = parts
    let kept = trusted.filter { $0.publicKey != parts.dropFirst().first?.certificate.publicKey }
    return try Self(
      certificatePEM: kept.map { try $0.pem() }.joined() + next.certificatePEM,
      privateKeyPEM: (parts.first ?? self).privateKeyPEM + Self.keySeparator + next.privateKeyPEM)
  }

  /// Returns the same two CAs, with this one signing; nil if its key is not here.
  package func signing(with fingerprint: String) -> KubernetesCA? {
    let parts = parts
    guard let signer = parts.first(where: { $0.fingerprint == fingerprint }) else { return nil }
    let keys = ([signer] + parts.filter { $0.fingerprint != fingerprint }).map(\.privateKeyPEM)
    return try? Self(
      certificatePEM: certificatePEM, privateKeyPEM: keys.joined(separator: Self.keySeparator))
  }

  /// The CA that signs for servers. One that may sign no further CAs cannot vouch
  /// for its successor, so it goes on with that until it is retired.
  package var serving: KubernetesCA {
    guard privateKeyPEM.contains(Self.keySeparator), let previous = succession?.previous,
      case .isCertificateAuthority(0) = try? previous.certificate.extensions.basicConstraints
    else { return self }
    return previous
  }

  /// Returns a certificate in which the previous CA vouches for the new one that signs, PEM;
  /// empty outside that stage. With it in the chain, clients that only know the previous one go on.
  func crossCertificatePEM() throws -> String {
    guard privateKeyPEM.contains(Self.keySeparator), trusted.last == certificate,
      let previous = parts.dropFirst().first
    else { return "" }
    var extensions = certificate.extensions
    if let identifier = try? previous.certificate.extensions.subjectKeyIdentifier {
      try extensions.append(
        .init(AuthorityKeyIdentifier(keyIdentifier: identifier.keyIdentifier), critical: false))
    }
    return try Certificate(
      version: .v3, serialNumber: certificate.serialNumber, publicKey: certificate.publicKey,
      notValidBefore: previous.certificate.notValidBefore,
      notValidAfter: previous.certificate.notValidAfter, issuer: previous.certificate.subject,
      subject: certificate.subject, extensions: extensions, issuerPrivateKey: previous.key
    ).pem()
  }

  /// Returns the certificates in a PEM text, by their SHA-256 in hex.
  package static func certificates(inPEM text: String) -> [String: String] {
    ((try? Certificate.all(inPEM: text)) ?? []).reduce(into: [:]) { found, certificate in
      found[certificate.fingerprint] = try? certificate.pem()
    }
  }
}

extension Certificate {
  fileprivate var fingerprint: String { Hex.encode(SHA256.hash(data: (try? der()) ?? [])) }
}
