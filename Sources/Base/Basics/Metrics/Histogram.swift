/// Counts durations by size, in a fixed number of buckets. Recording one takes a few additions.
package struct Histogram: Hashable, Sendable {
  /// The upper bounds of all buckets but the last: 0.25 ms, then always twice as
  /// much, up to 8.192 s.
  package static let bounds: [Duration] = (0..<16).map { .nanoseconds(firstBound << UInt64($0)) }
  /// In nanoseconds, since the bucket of a duration is found by counting bits.
  private static let firstBound: UInt64 = 250_000

  /// The number of durations in each bucket.
  package private(set) var counts = [UInt64](repeating: 0, count: Self.bounds.count + 1)
  /// The sum of all durations.
  package private(set) var sum: Duration = .zero

  /// The last two durations that did not overlap, and the end of the second one.
  private var recent: [Duration] = [.zero, .zero]
  private var recentEnd = Instant.zero

  package init() {}

  /// Records a duration between two readings of a clock.
  package mutating func record(from start: Instant, to end: Instant) {
    let nanoseconds = end.nanoseconds - min(start, end).nanoseconds
    let duration = Duration.nanoseconds(nanoseconds)
    // How often the first bound must be doubled until the duration fits.
    let units = (max(nanoseconds, 1) - 1) / Self.firstBound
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
  package func sustained(at now: Instant) -> Duration {
    now - recentEnd > .seconds(60) ? .zero : min(recent[0], recent[1])
  }
}
