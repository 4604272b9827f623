// The agent's only source of randomness.

import Glibc

/// The system's random source.
package enum Random {
  /// Returns 64 random bits, never 0.
  package static func number() -> UInt64 {
    UInt64.random(in: 1 ... .max)
  }

  package static func shuffled<Element>(_ elements: [Element]) -> [Element] { elements.shuffled() }

  package static func bytes(_ count: Int) -> [UInt8] {
    var generator = SystemRandomNumberGenerator()
    return (0..<count).map { _ in UInt8.random(in: .min ... .max, using: &generator) }
  }
}
