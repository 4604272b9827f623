// Seeded random numbers. Only integers are used, so every machine draws the same ones.

package import Raft

extension SplitMix64 {
  /// Creates an independent stream for one purpose, and one object of it: draws from one stream do
  /// not change another.
  package init(seed: UInt64, stream: UInt64, of thing: UInt64 = 0) {
    var root = SplitMix64(seed: seed)
    var second = SplitMix64(seed: root.next() ^ (stream &* 0x9E37_79B9_7F4A_7C15))
    self.init(seed: second.next() ^ (thing &* 0xD1B5_4A32_D192_ED03))
  }

  /// Returns a number from 0 to `bound` - 1; 0 if `bound` is 0.
  package mutating func below(_ bound: UInt64) -> UInt64 {
    next().multipliedFullWidth(by: bound).high
  }

  package mutating func below(_ bound: Int) -> Int { Int(below(UInt64(max(0, bound)))) }

  /// Returns a number from `low` to `high`, both included.
  package mutating func between(_ low: UInt64, _ high: UInt64) -> UInt64 {
    low + below(high - low + 1)
  }

  /// Returns true with this probability, in parts per million.
  package mutating func chance(perMillion: UInt64) -> Bool { below(1_000_000) < perMillion }

  /// Returns true with this probability, in percent.
  package mutating func chance(percent: UInt64) -> Bool { below(100) < percent }

  /// Returns a time from `low` to `high`, with every order of magnitude about equally likely.
  package mutating func spread(_ low: UInt64, _ high: UInt64) -> UInt64 {
    var top = low
    while top < high, chance(percent: 60) { top = top &* 3 }
    return between(low, max(low, min(high, top)))
  }

  /// Returns a time up to `limit`. Short ones are as likely as long ones.
  mutating func time(upTo limit: UInt64) -> UInt64 { below(limit >> below(6 as UInt64)) + 1 }

  /// Returns a random element; nil if there is none.
  package mutating func pick<Element>(_ all: [Element]) -> Element? {
    all.isEmpty ? nil : all[below(all.count)]
  }
}

/// In nanoseconds, like all simulated times.
package let microsecond: UInt64 = 1_000
/// In nanoseconds.
package let millisecond: UInt64 = 1_000_000
/// In nanoseconds.
package let second: UInt64 = 1_000_000_000
