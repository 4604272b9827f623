/// The rules for node names and host names.
///
/// A node name must be valid as the name of a Kubernetes Node, and must not look like an address.
/// Upper-case host names are a common cause of joins that fail silently, so they are refused.
package enum NodeName {
  /// The reason why a text is not a name.
  package enum Invalid: Error, Hashable, Sendable, CustomStringConvertible {
    case empty
    /// The name has this many bytes; the limit is 253.
    case tooLong(Int)
    /// There are two dots in a row, or one at an end.
    case labelEmpty
    /// The part between two dots has more than 63 bytes.
    case labelTooLong(String)
    case upperCase(Character)
    case character(Character)
    /// A part begins or ends with a hyphen.
    case hyphenAtEdge(String)
    /// `localhost` means a different machine on every machine.
    case localhost
    /// The name looks like an IPv4 address.
    case address

    package var description: String {
      switch self {
      case .empty: "it is empty"
      case .tooLong(let count): "it has \(count) bytes, 253 is the limit"
      case .labelEmpty: "a part between dots is empty"
      case .labelTooLong(let label): "\(quoted(label)) is longer than 63 bytes"
      case .upperCase(let c): "\(quoted(c)) is upper case; use lower case"
      case .character(let c): "\(quoted(c)) is not allowed; use a-z, 0-9, '-' and '.'"
      case .hyphenAtEdge(let label): "\(quoted(label)) begins or ends with a hyphen"
      case .localhost: "every machine is called localhost"
      case .address: "it looks like an IP address"
      }
    }
  }

  /// Refuses a name that is not a lower-case RFC 1123 subdomain, that is `localhost` or a subdomain
  /// of it, or that looks like an IPv4 address.
  package static func validate(_ name: String) throws(Invalid) {
    if let why = rfc1123Error(name) { throw why }
    if name == "localhost" || name.hasPrefix("localhost.") || name.hasSuffix(".localhost") {
      throw .localhost
    }
    let parts = name.split(separator: ".")
    if parts.count == 4, parts.allSatisfy({ $0.utf8.allSatisfy { (48...57).contains($0) } }) {
      throw .address
    }
  }

  /// Returns the reason why a text is not a lower-case RFC 1123 subdomain; nil if it is one.
  package static func rfc1123Error(_ name: String) -> Invalid? {
    if name.isEmpty { return .empty }
    if name.utf8.count > 253 { return .tooLong(name.utf8.count) }
    for label in name.split(separator: ".", omittingEmptySubsequences: false) {
      if label.isEmpty { return .labelEmpty }
      for c in label where !isAllowed(c) {
        return c.isASCII && c.isUppercase ? .upperCase(c) : .character(c)
      }
      if label.utf8.count > 63 { return .labelTooLong(String(label)) }
      if label.hasPrefix("-") || label.hasSuffix("-") { return .hyphenAtEdge(String(label)) }
    }
    return nil
  }

  private static func isAllowed(_ c: Character) -> Bool {
    ("a"..."z").contains(c) && c.isASCII || ("0"..."9").contains(c) && c.isASCII || c == "-"
  }
}
