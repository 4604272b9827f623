/// Counts durations by size, in a fixed number of buckets. Recording one takes a few additions.
package struct Histogram: Hashable, Sendable {
  /// The upper bounds of all buckets but the last, in nanoseconds: 0.25 ms, then always twice as
  /// much, up to 8.192 s.
  package static let bounds: [UInt64] = (0..<16).map { firstBound << UInt64($0) }
  private static let firstBound: UInt64 = 250_000

  /// The number of durations in each bucket.
  package private(set) var counts = [UInt64](repeating: 0, count: Self.bounds.count + 1)
  /// The sum of all durations, in nanoseconds.
  package private(set) var sum: UInt64 = 0

  /// The last two durations that did not overlap, and the end of the second one.
  private var recent: [UInt64] = [0, 0]
  private var recentEnd: UInt64 = 0

  package init() {}

  /// Records a duration between two readings of a clock in nanoseconds.
  package mutating func record(from start: UInt64, to end: UInt64) {
    let duration = end - min(start, end)
    // How often the first bound must be doubled until the duration fits.
    let units = (max(duration, 1) - 1) / Self.firstBound
    let doublings = UInt64.bitWidth - units.leadingZeroBitCount
    counts[min(doublings, counts.count - 1)] += 1
    sum += duration
    // One stall delays everything that waits meanwhile, and counts once.
    guard start >= recentEnd else { return }
    recent[0] = recent[1]
    recent[1] = duration
    recentEnd = end
  }

  /// Returns how long each of the last two durations was at least; 0 if the last one ended more
  /// than a minute before `now`.
  package func sustained(at now: UInt64) -> UInt64 {
    now - min(now, recentEnd) > 60_000_000_000 ? 0 : min(recent[0], recent[1])
  }
}
