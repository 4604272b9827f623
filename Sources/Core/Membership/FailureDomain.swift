import Basics

/// The encoding of failure domains in the log.
///
/// A field of the log holds 1 to 64 printable ASCII characters without spaces, so other characters
/// are percent-encoded. No event changes a failure domain. If it changes after the join, the node
/// reports the new one in its `NodeVersion`.
package enum FailureDomain {
  /// The maximum length of a field in the log, in bytes.
  package static let limit = 64

  /// Returns the domain, encoded for a field of the log.
  package static func encoded(_ domain: String) -> String {
    var out = ""
    for byte in domain.utf8 {
      if byte > 32, byte < 127, byte != UInt8(ascii: "%") {
        out.unicodeScalars.append(Unicode.Scalar(byte))
      } else {
        out += "%" + (byte < 16 ? "0" : "") + String(byte, radix: 16, uppercase: true)
      }
    }
    return out
  }

  /// Returns the domain as the operator typed it. A field that is not encoded is returned
  /// unchanged.
  static func decoded(_ field: String) -> String {
    guard field.utf8.contains(UInt8(ascii: "%")) else { return escapedForDisplay(field) }
    let bytes = Array(field.utf8)
    var out: [UInt8] = []
    var next = 0
    while next < bytes.count {
      if bytes[next] == UInt8(ascii: "%"), next + 2 < bytes.count,
        let byte = UInt8(String(decoding: bytes[(next + 1)...(next + 2)], as: UTF8.self), radix: 16)
      {
        out.append(byte)
        next += 3
      } else {
        out.append(bytes[next])
        next += 1
      }
    }
    return escapedForDisplay(String(decoding: out, as: UTF8.self))
  }
}
