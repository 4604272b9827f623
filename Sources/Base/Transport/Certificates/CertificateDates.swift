package import Basics
import FoundationEssentials
import SwiftASN1
import X509

/// The validity periods of certificates.
package enum CertificateDates {
  /// Returns the validity period of the certificate in `text` that expires
  /// last.
  /// - Throws: the parser's error if there is none.
  package static func validity(ofPEM text: String) throws -> (from: Timestamp, until: Timestamp) {
    let certificate =
      try Certificate.all(inPEM: text).max { $0.notValidAfter < $1.notValidAfter }
      ?? Certificate(pemEncoded: text)
    return (
      Timestamp(certificate.notValidBefore),
      Timestamp(certificate.notValidAfter)
    )
  }

  /// Returns the validity period of the first certificate of a chain.
  package static func validity(ofLeafInPEM text: String) throws -> ClosedRange<Timestamp> {
    let leaf = try Certificate.all(inPEM: text).first ?? Certificate(pemEncoded: text)
    let start = max(.epoch, Timestamp(leaf.notValidBefore))
    return start...max(start, Timestamp(leaf.notValidAfter))
  }
}

extension Certificate {
  /// Returns every certificate in a PEM text; a CA under renewal has two. Other blocks,
  /// such as a key, are ignored.
  static func all(inPEM text: String) throws -> [Certificate] {
    try PEMDocument.parseMultiple(pemString: text).filter { $0.discriminator == "CERTIFICATE" }
      .map { try Certificate(pemDocument: $0) }
  }

  func pem() throws -> String { try serializeAsPEM().pemString + "\n" }

  func der() throws -> [UInt8] { try serializeAsPEM().derBytes }
}

extension Timestamp {
  /// Creates a time from a certificate's date, which has whole seconds.
  init(_ date: Date) { self.init(seconds: Int64(date.timeIntervalSince1970)) }

  /// This time as a certificate's date. Fractions of a second are dropped.
  var certificateDate: Date { Date(timeIntervalSince1970: Double(seconds)) }
}
