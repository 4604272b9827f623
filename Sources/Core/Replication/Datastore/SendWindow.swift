package import Basics

/// How many bytes of a snapshot may be on their way: what the link carries in a fifth of a second.
/// Other messages wait behind them.
package struct SendWindow: Sendable {
  private static let sizes = (1 << 20)...(8 << 20)
  private static let delay = Duration.milliseconds(200)
  private static let shortestSample: Duration = .milliseconds(50)

  package private(set) var size: Int = sizes.lowerBound
  private var sampleStart: (received: Int, time: Instant)?

  package init() {}

  /// Notes how many bytes the receiver has in all.
  package mutating func note(received: Int, at now: Instant) {
    if let start = sampleStart {
      guard now >= start.time + Self.shortestSample else { return }
      let bytes = Double(received - start.received)
      let sample = Double((now - start.time).nanoseconds)
      let carried = Int(bytes * Double(Self.delay.nanoseconds) / sample)
      // Receipts that were held up arrive together, so the window at most doubles.
      size = max(Self.sizes.lowerBound, min(carried, 2 * size, Self.sizes.upperBound))
    }
    sampleStart = (received, now)
  }
}
