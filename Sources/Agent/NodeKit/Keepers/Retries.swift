import Projections

/// The rule for a keeper whose passes throw, from the first of them on.
struct Retries: Sendable {
  static let shortestPause = Duration.milliseconds(250)
  /// An error lasts if it comes again after this time.
  private static let patience = Duration.seconds(5)

  private let since: Duration
  /// Since when passes have met errors, and not just silence.
  private var erringSince: Duration?

  init(since: Duration) { self.since = since }

  /// Returns the condition after one more such pass.
  /// - Parameter isSilence: whether something has only not answered.
  mutating func note(_ alert: Alert, isSilence: Bool, at now: Duration) -> Condition {
    erringSince = isSilence ? nil : erringSince ?? now
    let lasts = now - (erringSince ?? now) >= Self.patience
    return lasts ? Condition(failing: alert) : Condition(unknown: alert, since: since)
  }

  /// A tenth of the time so far, so that a retry makes no outage much longer.
  func pause(at now: Duration, atMost limit: Duration) -> Duration {
    min(max((now - since) / 10, Self.shortestPause), limit)
  }
}
