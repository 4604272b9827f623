// Network addresses. Parsing is strict and printing canonical, so two addresses conflict exactly
// when they are equal. Host names are resolved only when a node dials them.

import Glibc

/// A host without a port: an IP address of either family, or a name.
package enum Host: Hashable, Comparable, Sendable, CustomStringConvertible {
  case ipv4(UInt32)
  case ipv6(high: UInt64, low: UInt64)
  /// Lower case, an RFC 1123 subdomain.
  case name(String)

  /// The reason why a text is not a host.
  package enum Invalid: Error, Hashable, Sendable, CustomStringConvertible {
    case empty
    case ipv4(String)
    case ipv6(String)
    /// A zone (`%eth0`), which is valid on one machine only.
    case zone(String)
    case name(String, NodeName.Invalid)

    package var description: String {
      switch self {
      case .empty: "the host is empty"
      case .ipv4(let text):
        "\(quoted(text)) is not an IPv4 address (four numbers 0-255 without leading zeros)"
      case .ipv6(let text): "\(quoted(text)) is not an IPv6 address"
      case .zone(let text): "\(quoted(text)) has a zone, which other machines cannot use"
      case .name(let text, let why): "\(quoted(text)) is not a host name: \(why)"
      }
    }
  }

  /// Parses an IPv4 address, an IPv6 address with or without brackets, or a host name. Names are
  /// lowercased; an IPv4-mapped IPv6 address becomes an IPv4 address.
  package init(parsing text: String) throws(Invalid) {
    guard !text.isEmpty else { throw .empty }
    if text.hasPrefix("[") {
      guard text.hasSuffix("]"), text.utf8.count > 2 else { throw .ipv6(text) }
      self = try Host.parseIPv6(String(text.dropFirst().dropLast()))
    } else if text.utf8.contains(UInt8(ascii: ":")) {
      self = try Host.parseIPv6(text)
    } else if let last = text.split(separator: ".", omittingEmptySubsequences: false).last,
      !last.isEmpty, last.utf8.allSatisfy(isDigit)
    {
      // A host that ends in a number must be an IPv4 address (WHATWG URL, "ends in a number").
      guard let value = Host.parseIPv4(text) else { throw .ipv4(text) }
      self = .ipv4(value)
    } else {
      let name = String(decoding: text.utf8.map(lowercase), as: UTF8.self)
      if let why = NodeName.rfc1123Error(name) { throw .name(text, why) }
      self = .name(name)
    }
  }

  /// Whether the host is in 127.0.0.0/8, ::1 or `localhost`.
  package var isLoopback: Bool {
    switch self {
    case .ipv4(let value): value >> 24 == 127
    case .ipv6(let high, let low): high == 0 && low == 1
    case .name(let name): name == "localhost"
    }
  }

  /// The reason why no other machine can reach the host; nil if one might. It is nil for loopback,
  /// since several nodes may run on one machine.
  package var unreachableReason: String? {
    let (first, second): (UInt64, UInt64)
    switch self {
    case .name: return nil
    case .ipv4(let value):
      first = UInt64(value >> 24)
      second = UInt64(value >> 16 & 255)
    case .ipv6(let high, _):
      first = high >> 56
      second = high >> 48 & 255
    }
    if isUnspecified { return "it is the unspecified address" }
    if self == .ipv4(.max) { return "it is the broadcast address" }
    if case .ipv4 = self {
      if first == 169 && second == 254 { return "it is a link-local address" }
      return first >> 4 == 14 ? "it is a multicast address" : nil
    }
    if first == 0xfe && second >> 6 == 2 { return "it is a link-local address" }
    return first == 0xff ? "it is a multicast address" : nil
  }

  /// Whether the host is 0.0.0.0 or ::, which can be bound but not dialled.
  package var isUnspecified: Bool {
    switch self {
    case .ipv4(let value): value == 0
    case .ipv6(let high, let low): high == 0 && low == 0
    case .name: false
    }
  }

  /// The canonical text: dotted IPv4, RFC 5952 IPv6 without brackets, or a lower-case name.
  package var description: String {
    switch self {
    case .ipv4(let value):
      [24, 16, 8, 0].map { String(value >> UInt32($0) & 255) }.joined(separator: ".")
    case .ipv6(let high, let low): Host.printIPv6(high: high, low: low)
    case .name(let name): name
    }
  }

  /// The host as it stands in a URL, with IPv6 in brackets.
  package var bracketed: String {
    if case .ipv6 = self { "[\(description)]" } else { description }
  }

  package static func < (a: Host, b: Host) -> Bool {
    switch (a, b) {
    case (.ipv4(let x), .ipv4(let y)): x < y
    case (.ipv6(let xh, let xl), .ipv6(let yh, let yl)): (xh, xl) < (yh, yl)
    case (.name(let x), .name(let y)): x < y
    default: a.rank < b.rank
    }
  }

  private var rank: Int {
    switch self {
    case .ipv4: 0
    case .ipv6: 1
    case .name: 2
    }
  }

  private static func parseIPv4(_ text: String) -> UInt32? {
    number(text, family: AF_INET, size: 4).map { UInt32($0) }
  }

  private static func parseIPv6(_ text: String) throws(Invalid) -> Host {
    if text.utf8.contains(UInt8(ascii: "%")) { throw .zone(text) }
    guard let value = number(text, family: AF_INET6, size: 16) else { throw .ipv6(text) }
    if value >> 32 == 0xffff { return .ipv4(UInt32(truncatingIfNeeded: value)) }
    return .ipv6(high: UInt64(value >> 64), low: UInt64(truncatingIfNeeded: value))
  }

  private static func number(_ text: String, family: Int32, size: Int) -> UInt128? {
    var bytes = [UInt8](repeating: 0, count: size)
    // C would take a zero byte for the end of the text.
    guard !text.utf8.contains(0), inet_pton(family, text, &bytes) == 1 else { return nil }
    return bytes.reduce(0) { $0 << 8 | UInt128($1) }
  }

  private static func printIPv6(high: UInt64, low: UInt64) -> String {
    let bytes = [high, low].flatMap { word in
      (0..<8).reversed().map { UInt8(truncatingIfNeeded: word >> (8 * $0)) }
    }
    var buffer = [CChar](repeating: 0, count: Int(INET6_ADDRSTRLEN))
    let result = inet_ntop(AF_INET6, bytes, &buffer, socklen_t(INET6_ADDRSTRLEN))
    precondition(result != nil, "every IPv6 address fits into INET6_ADDRSTRLEN bytes")
    let text = String(decoding: buffer.prefix { $0 != 0 }.map { UInt8($0) }, as: UTF8.self)
    guard text.contains("."), let colon = text.lastIndex(of: ":") else { return text }
    // glibc prints `::102:304` as `::1.2.3.4`. Logs have the first form, and their hashes cover it.
    let groups = [low >> 16 & 0xffff, low & 0xffff].map { String($0, radix: 16) }
    return String(text[...colon]) + groups.joined(separator: ":")
  }
}

/// A host and a port from 1 to 65535. Prints as `10.0.0.1:25000`, `[::1]:25000`, `n1.lan:25000`.
package struct Address: Hashable, Comparable, Sendable, TextCodable {
  package let host: Host
  package let port: UInt16

  /// The reason why a text is not an address.
  package enum Invalid: Error, Hashable, Sendable, CustomStringConvertible {
    case host(Host.Invalid)
    case portMissing(String)
    case portNotANumber(String)
    case portOutOfRange(String)
    /// An IPv6 address with a port needs brackets.
    case bracketsMissing(String)

    package var description: String {
      switch self {
      case .host(let why): why.description
      case .portMissing(let text): "\(quoted(text)) has no port (HOST:PORT is expected)"
      case .portNotANumber(let text): "port \(quoted(text)) is not a number"
      case .portOutOfRange(let text): "port \(text) is not in the range 1-65535"
      case .bracketsMissing(let text):
        "\(quoted(text)) is ambiguous: write an IPv6 address with a port as [ADDRESS]:PORT"
      }
    }
  }

  /// Creates an address; nil for port 0.
  package init?(host: Host, port: UInt16) {
    guard port > 0 else { return nil }
    self.host = host
    self.port = port
  }

  /// Parses `HOST:PORT`, with an IPv6 host in brackets.
  package init(parsing text: String) throws(Invalid) {
    guard let colon = text.utf8.lastIndex(of: UInt8(ascii: ":")), !text.hasSuffix("]") else {
      throw .portMissing(text)
    }
    let head = text[..<colon]
    if !head.hasPrefix("["), head.utf8.contains(UInt8(ascii: ":")) {
      throw .bracketsMissing(text)
    }
    port = try Address.parsePort(text[text.utf8.index(after: colon)...])
    do { host = try Host(parsing: String(head)) } catch { throw .host(error) }
  }

  /// Parses `HOST:PORT`; nil if it is not an address.
  package init?(_ text: String) {
    guard let value = try? Address(parsing: text) else { return nil }
    self = value
  }

  package var description: String { "\(host.bracketed):\(port)" }

  package static func < (a: Address, b: Address) -> Bool {
    a.host == b.host ? a.port < b.port : a.host < b.host
  }

  private static func parsePort(_ text: Substring) throws(Invalid) -> UInt16 {
    guard !text.isEmpty, text.utf8.allSatisfy(isDigit) else { throw .portNotANumber(String(text)) }
    guard let value = UInt16(text), text.first != "0" else {
      throw .portOutOfRange(String(text))
    }
    return value
  }
}

private func isDigit(_ byte: UInt8) -> Bool {
  (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
}

private func lowercase(_ byte: UInt8) -> UInt8 {
  (UInt8(ascii: "A")...UInt8(ascii: "Z")).contains(byte) ? byte + 32 : byte
}

extension Host {
  /// Whether it is an IPv6 address, and neither an IPv4 address nor a name.
  package var isIPv6: Bool { if case .ipv6 = self { true } else { false } }
}
