import FoundationEssentials
import SwiftASN1
import X509

/// The validity periods of certificates.
package enum CertificateDates {
  /// Returns the validity period, in seconds since 1970, of the certificate in `text` that expires
  /// last.
  /// - Throws: the parser's error if there is none.
  package static func validity(ofPEM text: String) throws -> (from: Int64, until: Int64) {
    let certificate =
      try Certificate.all(inPEM: text).max { $0.notValidAfter < $1.notValidAfter }
      ?? Certificate(pemEncoded: text)
    return (
      Int64(certificate.notValidBefore.timeIntervalSince1970),
      Int64(certificate.notValidAfter.timeIntervalSince1970)
    )
  }

  /// Returns the validity period of the first certificate of a chain.
  package static func validity(ofLeafInPEM text: String) throws -> ClosedRange<Int64> {
    let leaf = try Certificate.all(inPEM: text).first ?? Certificate(pemEncoded: text)
    let start = max(0, Int64(leaf.notValidBefore.timeIntervalSince1970))
    return start...max(start, Int64(leaf.notValidAfter.timeIntervalSince1970))
  }
}

extension Certificate {
  /// Returns every certificate in a PEM text; an authority under renewal has two. Other blocks,
  /// such as a key, are ignored.
  static func all(inPEM text: String) throws -> [Certificate] {
    try PEMDocument.parseMultiple(pemString: text).filter { $0.discriminator == "CERTIFICATE" }
      .map { try Certificate(pemDocument: $0) }
  }

  func pem() throws -> String { try serializeAsPEM().pemString + "\n" }

  func der() throws -> [UInt8] { try serializeAsPEM().derBytes }
}
