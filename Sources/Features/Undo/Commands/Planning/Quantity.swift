import Basics

/// An amount as Kubernetes writes it, like `500m` or `2Gi`.
struct Quantity: Comparable, Sendable {
  private static let factors: [Substring: Double] = [
    "n": 1e-9, "u": 1e-6, "m": 1e-3, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12, "P": 1e15, "E": 1e18,
    "Ki": 0x1p10, "Mi": 0x1p20, "Gi": 0x1p30, "Ti": 0x1p40, "Pi": 0x1p50, "Ei": 0x1p60,
  ]
  /// More than any cluster has, and little enough that no sum overflows.
  private static let largest = 1e27

  private var thousandths: Int128

  init(_ count: Int) { thousandths = Int128(count) * 1000 }

  /// Reads a value that an API server has validated. A missing one is zero.
  init(_ value: JSONValue) {
    let text = value.text
    let suffix = text.suffix(text.reversed().prefix(while: \.isLetter).count)
    let number = (Double(text.dropLast(suffix.count)) ?? 0) * (Self.factors[suffix] ?? 1)
    thousandths = Int128((min(max(number, 0), Self.largest) * 1000).rounded())
  }

  var json: JSONValue {
    .string(thousandths.isMultiple(of: 1000) ? "\(thousandths / 1000)" : "\(thousandths)m")
  }

  static func + (left: Quantity, right: Quantity) -> Quantity {
    var sum = left
    sum.thousandths += right.thousandths
    return sum
  }

  static func < (left: Quantity, right: Quantity) -> Bool { left.thousandths < right.thousandths }
}
