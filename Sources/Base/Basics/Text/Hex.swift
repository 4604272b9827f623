// Numbers and bytes as hex digits.

/// Returns the value as 16 lower-case hex digits.
package func hex(_ value: UInt64) -> String {
  let digits = String(value, radix: 16)
  return String(repeating: "0", count: 16 - digits.utf8.count) + digits
}

/// Returns the bytes as lower-case hex digits, two for each.
package func hex(_ bytes: some Sequence<UInt8>) -> String {
  let digits = Array("0123456789abcdef".utf8)
  var out: [UInt8] = []
  for byte in bytes {
    out.append(digits[Int(byte >> 4)])
    out.append(digits[Int(byte & 15)])
  }
  return String(decoding: out, as: UTF8.self)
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
