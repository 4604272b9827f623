import Crypto
import FoundationEssentials
import X509

/// The rules for all certificates that muster creates.
enum CertificateRules {
  /// From 2000-01-01 to 9999-12-31 23:59:59 UTC, so that in practice no machine's clock is outside.
  /// The end is RFC 5280's value (section 4.1.2.5) for a certificate without a well-defined expiry.
  static let unlimitedValidity =
    Date(timeIntervalSince1970: 946_684_800)...Date(timeIntervalSince1970: 253_402_300_799)

  /// Returns a certificate that the key signs for itself, valid without a limit.
  static func selfSigned(
    _ key: P256.Signing.PrivateKey, commonName: String, _ extensions: Certificate.Extensions
  ) throws -> Certificate {
    let name = try DistinguishedName { CommonName(commonName) }
    return try Certificate(
      version: .v3, serialNumber: serialNumber(for: key.publicKey), publicKey: .init(key.publicKey),
      notValidBefore: unlimitedValidity.lowerBound, notValidAfter: unlimitedValidity.upperBound,
      issuer: name, subject: name, signatureAlgorithm: .ecdsaWithSHA256, extensions: extensions,
      issuerPrivateKey: .init(key))
  }

  /// Returns a serial number derived from the key. It is unique because every certificate has a new
  /// key, and needs no randomness.
  static func serialNumber(for key: P256.Signing.PublicKey) -> Certificate.SerialNumber {
    var bytes = Array(SHA256.hash(data: key.derRepresentation).prefix(16))
    bytes[0] = bytes[0] & 0x3F | 0x40  // positive, and without leading zeros
    return Certificate.SerialNumber(bytes: bytes)
  }

  /// Returns an identifier that distinguishes keys with the same subject name when chains are
  /// searched.
  static func keyIdentifier(of key: P256.Signing.PublicKey) -> SubjectKeyIdentifier {
    let digest = SHA256.hash(data: key.x963Representation)
    return SubjectKeyIdentifier(keyIdentifier: Array(digest.prefix(20))[...])
  }
}

/// Lower-case hexadecimal, the form of digests in all of muster's texts.
package enum Hex {
  package static func encode(_ bytes: some Sequence<UInt8>) -> String {
    bytes.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }.joined()
  }
}
