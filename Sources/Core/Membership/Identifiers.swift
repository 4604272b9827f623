// Ids. Their texts and order are the same on every machine.

package import Basics

/// A node's random identity. It is never reused and never 0. Printed as 16 hex digits.
package struct NodeID: Hashable, Comparable, Sendable, TextCodable {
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
package struct ClusterID: Hashable, Sendable, TextCodable {
  package let rawValue: UInt64
  package init(_ rawValue: UInt64) { self.rawValue = rawValue }
  package var description: String { hex(rawValue) }
  /// Parses exactly 16 hex digits.
  package init?(_ text: String) {
    guard text.utf8.count == 16, let value = UInt64(hexDigits: text) else { return nil }
    rawValue = value
  }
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

extension UInt64 {
  /// Reads hexadecimal digits. Unlike `init(_:radix:)`, it accepts no sign.
  fileprivate init?(hexDigits text: some StringProtocol) {
    guard let first = text.utf8.first, first != UInt8(ascii: "+"), first != UInt8(ascii: "-") else {
      return nil
    }
    self.init(text, radix: 16)
  }
}
