// The agent's only source of randomness and of time.

import Glibc
package import Membership
import NIOCore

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

extension Timestamp {
  /// The wall clock. It avoids `timespec`: the compiler would then take the system's `stat` for
  /// CoreFoundation's in every file of the same batch.
  package static var now: Timestamp {
    var time = timeval()
    gettimeofday(&time, nil)
    return Timestamp(milliseconds: Int64(time.tv_sec) * 1000 + Int64(time.tv_usec) / 1000)
  }
}

/// The clock of the event loops' timers.
package enum MonotonicClock {
  /// Returns the time in nanoseconds since some moment before the start of the machine.
  package static func now() -> UInt64 { NIODeadline.now().uptimeNanoseconds }
}

extension Duration {
  /// The duration in whole nanoseconds: 0 if it is negative, clamped if it is too long.
  package var nanoseconds: UInt64 {
    let (seconds, atto) = components
    guard seconds >= 0 else { return 0 }
    let (high, overflow) = UInt64(seconds).multipliedReportingOverflow(by: 1_000_000_000)
    return overflow ? .max / 2 : min(.max / 2, high + UInt64(max(0, atto) / 1_000_000_000))
  }
}
