// Checks of single fields. Field names are literals, so a successful check allocates nothing.

import Membership
import SwiftProtobuf

/// Returns the value, or throws if it is missing.
func requiredValue<Value>(_ value: Value?, _ field: String) throws(MalformedData) -> Value {
  guard let value else { throw .missing(field) }
  return value
}

/// Returns a node's id. 0 counts as missing.
func nodeID(_ value: UInt64, _ field: String) throws(MalformedData) -> NodeID {
  guard value != 0 else { throw .missing(field) }
  return NodeID(value)
}

/// Returns an index, term or incarnation, and rejects one so large that adding counts could
/// overflow.
func bounded(_ value: UInt64, _ field: String) throws(MalformedData) -> UInt64 {
  guard value < 1 << 62 else { throw .invalid(field, why: "is out of range: \(value)") }
  return value
}

/// Returns a token's id, which has 40 bits.
func tokenID(_ value: UInt64, _ field: String) throws(MalformedData) -> TokenID {
  guard value < 1 << 40 else { throw .invalid(field, why: "has more than 40 bits") }
  return TokenID(value)
}

/// Returns the enumeration's value; throws for `unspecified` (0) and values of newer versions.
func enumValue<Wire: SwiftProtobuf.Enum, Value: RawRepresentable<UInt8>>(
  _ wire: Wire, as type: Value.Type, _ field: String
) throws(MalformedData) -> Value {
  guard let raw = UInt8(exactly: wire.rawValue), let value = Value(rawValue: raw) else {
    throw .invalid(field, why: "has the unknown value \(wire.rawValue)")
  }
  return value
}

/// Checks text that is printed and logged as it is: limits its size, and rejects control
/// characters.
func checkText(_ text: String, upTo limit: Int, _ field: String) throws(MalformedData) {
  guard text.utf8.count <= limit else {
    throw .invalid(field, why: "has \(text.utf8.count) bytes, more than \(limit)")
  }
  let utf8 = text.utf8.span
  if utf8.indices.allSatisfy({ (0x20..<0x7f).contains(utf8[$0]) }) { return }
  // Terminals act on C0, DEL and C1 characters.
  guard text.unicodeScalars.allSatisfy({ $0.value >= 0x20 && !(0x7f...0x9f).contains($0.value) })
  else { throw .invalid(field, why: "holds a control character") }
}
