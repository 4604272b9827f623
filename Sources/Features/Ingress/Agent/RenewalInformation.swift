import Basics
import FoundationEssentials
import Platform
import SwiftASN1
import X509

/// The formats of ACME Renewal Information (RFC 9773). lego asks for it only within a renewal.
enum RenewalInformation {
  /// Returns the name by which the CA knows the first certificate of a chain.
  static func identifier(ofLeafInPEM chain: String) throws -> String {
    let leaf = try PEMDocument.parseMultiple(pemString: chain).first.map {
      try Certificate(pemDocument: $0)
    }
    guard let leaf, let key = try leaf.extensions.authorityKeyIdentifier?.keyIdentifier else {
      throw Failure("the certificate does not name the key of its CA")
    }
    // DER keeps a number positive with a leading zero.
    var serial = Array(leaf.serialNumber.bytes)
    if serial.first.map({ $0 >= 0x80 }) == true { serial.insert(0, at: 0) }
    return [Array(key), serial].map(base64URL).joined(separator: ".")
  }

  /// Returns the window in the CA's answer.
  static func window(in answer: String) throws(Failure) -> ClosedRange<Timestamp> {
    guard let window = (try? JSON.decode(JSONValue.self, Array(answer.utf8)))?["suggestedWindow"],
      let start = Timestamp(rfc3339: window["start"].text),
      let end = Timestamp(rfc3339: window["end"].text), start <= end
    else { throw Failure("the answer has no window: \(escapedForDisplay(answer, upTo: 200))") }
    return start...end
  }

  private static func base64URL(_ bytes: [UInt8]) -> String {
    Data(bytes).base64EncodedString().replacing("+", with: "-").replacing("/", with: "_")
      .replacing("=", with: "")
  }
}
