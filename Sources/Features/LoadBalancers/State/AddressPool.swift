package import Basics

/// Addresses like `10.0.0.200-10.0.0.220,10.0.0.240/30,10.0.0.7`.
package struct AddressPool: Hashable, Sendable {
  package static let limit: Int = 256
  /// In the order given, each once.
  package private(set) var hosts: [Host] = []

  /// Returns nil for anything else, and for more than `limit` addresses.
  package init?(_ text: String) {
    for part in text.split(separator: ",", omittingEmptySubsequences: false) {
      guard let (first, last, isIPv6) = Self.bounds(part), first <= last,
        last - first < UInt128(Self.limit - hosts.count)
      else { return nil }
      hosts += (first...last).map { Host(number: $0, isIPv6: isIPv6) }
    }
    guard Set(hosts).count == hosts.count, hosts.allSatisfy({ Self.host("\($0)") != nil }) else {
      return nil
    }
  }

  /// Returns a typed pool as `init` takes it: without blanks, and `10.0.0.200-220` written out.
  static func normalized(_ text: String) -> String {
    TypedValue.items(text).map(writtenOut).joined(separator: ",")
  }

  private static func writtenOut(_ range: String) -> String {
    let ends = range.split(separator: "-", omittingEmptySubsequences: false)
    guard ends.count == 2 else { return range }
    let first = TypedValue.trimmed(ends[0])
    let last = TypedValue.trimmed(ends[1])
    let isShort = !last.isEmpty && last.allSatisfy(\.isHexDigit)
    guard isShort, let separator = first.lastIndex(where: { $0 == "." || $0 == ":" }) else {
      return "\(first)-\(last)"
    }
    return "\(first)-\(first[...separator])\(last)"
  }

  /// Returns an IP address at which other machines can reach a node.
  package static func host(_ text: String) -> Host? {
    guard let host = try? Host(parsing: text), host.number != nil else { return nil }
    return host.isLoopback || host.unreachableReason != nil ? nil : host
  }

  private static func bounds(_ part: Substring) -> (UInt128, UInt128, Bool)? {
    if let range = AddressRange(part), let (first, isIPv6) = range[0].number {
      let rest = (isIPv6 ? 128 : 32) - range.bits
      return rest > 8 ? nil : (first, first + ((1 << rest) - 1), isIPv6)
    }
    let words = part.split(separator: "-", omittingEmptySubsequences: false)
    let ends = words.compactMap { host(String($0))?.number }
    guard ends.count == words.count, ends.count <= 2, let first = ends.first, let last = ends.last,
      first.isIPv6 == last.isIPv6
    else { return nil }
    return (first.0, last.0, first.isIPv6)
  }
}
