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
    // Each number takes a system call, so all of its bytes are used.
    let numbers = (0..<(count + 7) / 8).map { _ in UInt64.random(in: .min ... .max) }
    return (0..<count).map { UInt8(truncatingIfNeeded: numbers[$0 / 8] >> ($0 % 8 * 8)) }
  }
}
