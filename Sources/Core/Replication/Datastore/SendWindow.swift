/// How many bytes of a snapshot may be on their way: what the link carries in a fifth of a second.
/// Other messages wait behind them.
package struct SendWindow: Sendable {
  private static let sizes = (1 << 20)...(8 << 20)
  /// In nanoseconds.
  private static let delay = 200_000_000.0
  private static let shortestSample: UInt64 = 50_000_000

  package private(set) var size: Int = sizes.lowerBound
  private var sampleStart: (received: Int, time: UInt64)?

  package init() {}

  /// Notes how many bytes the receiver has in all.
  package mutating func note(received: Int, at now: UInt64) {
    if let start = sampleStart {
      guard now >= start.time + Self.shortestSample else { return }
      let carried = Int(Double(received - start.received) * Self.delay / Double(now - start.time))
      // Receipts that were held up arrive together, so the window at most doubles.
      size = max(Self.sizes.lowerBound, min(carried, 2 * size, Self.sizes.upperBound))
    }
    sampleStart = (received, now)
  }
}
