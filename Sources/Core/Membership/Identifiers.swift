// Ids, digests and times. Their texts and order are the same on every machine.

/// A node's random identity. It is never reused and never 0. Printed as 16 hex digits.
package struct NodeID: Hashable, Comparable, Sendable, CustomStringConvertible {
  package let rawValue: UInt64
  package init(_ rawValue: UInt64) { self.rawValue = rawValue }
  package static func < (a: NodeID, b: NodeID) -> Bool { a.rawValue < b.rawValue }
  package var description: String { hex(rawValue) }
  /// Parses exactly 16 hex digits.
  package init?(_ text: String) {
    guard text.utf8.count == 16, let value = UInt64(hexDigits: text), value != 0 else { return nil }
    rawValue = value
  }
}

/// A cluster's random identity. Printed as 16 hex digits.
package struct ClusterID: Hashable, Sendable, CustomStringConvertible {
  package let rawValue: UInt64
  package init(_ rawValue: UInt64) { self.rawValue = rawValue }
  package var description: String { hex(rawValue) }
}

/// A command's identity, created by the client. Two requests with the same id are the same command.
/// The first 48 bits are the creation time (as in RFC 9562's version 7), so that the cluster
/// recognizes an id that is older than the commands it remembers.
package struct CommandID: Hashable, Comparable, Sendable, CustomStringConvertible {
  package let high: UInt64
  package let low: UInt64
  package init(high: UInt64, low: UInt64) {
    self.high = high
    self.low = low
  }
  /// Creates an id from the client's clock and 80 random bits: the lower 16 bits of `random.0` and
  /// all of `random.1`.
  package init(at time: Timestamp, random: (UInt64, UInt64)) {
    high = UInt64(max(0, min(time.milliseconds, 0xffff_ffff_ffff))) << 16 | random.0 & 0xffff
    low = random.1
  }
  /// The time at which the id was created, by the client's clock.
  package var creationTime: Timestamp { Timestamp(milliseconds: Int64(high >> 16)) }
  package static func < (a: CommandID, b: CommandID) -> Bool {
    (a.high, a.low) < (b.high, b.low)
  }
  package var description: String { hex(high) + hex(low) }
  /// Parses exactly 32 hex digits.
  package init?(_ text: String) {
    guard text.utf8.count == 32, let high = UInt64(hexDigits: text.prefix(16)),
      let low = UInt64(hexDigits: text.suffix(16))
    else { return nil }
    self.init(high: high, low: low)
  }
}

/// A token's public id. It reveals nothing about the token's secrets. Printed as 10 hex digits.
package struct TokenID: Hashable, Comparable, Sendable, CustomStringConvertible {
  package let rawValue: UInt64
  /// Creates an id from the lower 40 bits of `rawValue`.
  package init(_ rawValue: UInt64) { self.rawValue = rawValue & 0xff_ffff_ffff }
  package static func < (a: TokenID, b: TokenID) -> Bool { a.rawValue < b.rawValue }
  package var description: String { String(hex(rawValue).suffix(10)) }
  /// Parses exactly 10 hex digits.
  package init?(_ text: String) {
    guard text.utf8.count == 10, let value = UInt64(hexDigits: text) else { return nil }
    self.init(value)
  }
}

/// A SHA-256 value, 32 bytes.
package struct Digest: Hashable, Comparable, Sendable, CustomStringConvertible {
  package let words: [4 of UInt64]
  package init(words: [4 of UInt64]) { self.words = words }
  /// Creates a digest; nil unless there are exactly 32 bytes.
  package init?(bytes: [UInt8]) {
    guard bytes.count == 32 else { return nil }
    var words: [4 of UInt64] = [0, 0, 0, 0]
    for i in 0..<32 { words[i / 8] = words[i / 8] << 8 | UInt64(bytes[i]) }
    self.words = words
  }
  /// Parses exactly 64 hex digits.
  package init?(_ text: String) {
    guard let bytes = Membership.bytes(hex: text) else { return nil }
    self.init(bytes: bytes)
  }
  package var bytes: [UInt8] {
    var out = [UInt8](repeating: 0, count: 32)
    for i in 0..<32 { out[i] = UInt8(truncatingIfNeeded: words[i / 8] >> (56 - 8 * (i % 8))) }
    return out
  }
  package static func == (a: Digest, b: Digest) -> Bool {
    // Takes constant time, since secrets are compared by their digests.
    (a.words[0] ^ b.words[0]) | (a.words[1] ^ b.words[1]) | (a.words[2] ^ b.words[2])
      | (a.words[3] ^ b.words[3]) == 0
  }
  package static func < (a: Digest, b: Digest) -> Bool {
    (a.words[0], a.words[1], a.words[2], a.words[3])
      < (b.words[0], b.words[1], b.words[2], b.words[3])
  }
  /// Hashes all words, since made-up digests often begin with the same ones.
  package func hash(into hasher: inout Hasher) {
    hasher.combine(words[0] ^ words[1] ^ words[2] ^ words[3])
  }
  package var description: String {
    hex(words[0]) + hex(words[1]) + hex(words[2]) + hex(words[3])
  }
}

/// A time in milliseconds since 1970-01-01 UTC.
package struct Timestamp: Hashable, Comparable, Sendable {
  package let milliseconds: Int64
  package init(milliseconds: Int64) { self.milliseconds = milliseconds }
  package static func < (a: Timestamp, b: Timestamp) -> Bool { a.milliseconds < b.milliseconds }
  /// Returns this time plus `seconds`, clamped to the range.
  package func adding(seconds: Int64) -> Timestamp {
    let (product, overflow) = seconds.multipliedReportingOverflow(by: 1000)
    let (sum, overflow2) = milliseconds.addingReportingOverflow(product)
    return Timestamp(milliseconds: overflow || overflow2 ? (seconds < 0 ? .min : .max) : sum)
  }
}

/// Parses hex digits of either case; nil if the text is not an even number of them.
package func bytes(hex text: some StringProtocol) -> [UInt8]? {
  func value(_ c: UInt8) -> UInt8? {
    switch c {
    case UInt8(ascii: "0")...UInt8(ascii: "9"): c - UInt8(ascii: "0")
    case UInt8(ascii: "a")...UInt8(ascii: "f"): c - UInt8(ascii: "a") + 10
    case UInt8(ascii: "A")...UInt8(ascii: "F"): c - UInt8(ascii: "A") + 10
    default: nil
    }
  }
  let utf8 = Array(text.utf8)
  guard utf8.count % 2 == 0 else { return nil }
  var out: [UInt8] = []
  for i in stride(from: 0, to: utf8.count, by: 2) {
    guard let high = value(utf8[i]), let low = value(utf8[i + 1]) else { return nil }
    out.append(high << 4 | low)
  }
  return out
}

extension UInt64 {
  /// Reads hexadecimal digits. Unlike `init(_:radix:)`, it accepts no sign.
  fileprivate init?(hexDigits text: some StringProtocol) {
    guard let first = text.utf8.first, first != UInt8(ascii: "+"), first != UInt8(ascii: "-") else {
      return nil
    }
    self.init(text, radix: 16)
  }
}
