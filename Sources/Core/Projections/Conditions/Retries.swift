package import Basics

/// The attempts in a row that have not finished some work. It says how long to pause before the
/// next one, and whether a failure lasts. Keepers and controllers both follow it.
package struct Retries: Sendable {
  /// How an attempt has ended.
  package enum Outcome: Sendable {
    case error
    /// Something has not answered, or the effect does not show yet.
    case inconclusive
  }

  /// How the pause grows.
  package enum Growth: Sendable {
    /// It doubles with each attempt.
    case doubling
    /// It is a tenth of the time so far, so that a retry makes no outage much longer.
    case tenthOfOutage
  }

  /// An error lasts if it comes again after this time.
  private static let gracePeriod = Duration.seconds(5)

  /// The number of attempts.
  package private(set) var count: Int = 0
  /// When the first attempt ended; nil before that.
  package private(set) var since: Instant?
  private var lastEnd = Instant.zero
  /// Since when every attempt has met an error.
  private var erringSince: Instant?

  package init() {}

  /// Whether errors have followed each other for 5 s.
  package var hasLastingError: Bool {
    erringSince.map { lastEnd - $0 >= Self.gracePeriod } ?? false
  }

  /// Counts one more attempt, which has ended at `now`.
  package mutating func note(_ outcome: Outcome, at now: Instant) {
    count += 1
    since = since ?? now
    lastEnd = now
    erringSince = outcome == .error ? erringSince ?? now : nil
  }

  /// Returns the pause after the last attempt.
  package func pause(_ growth: Growth, from shortest: Duration, upTo longest: Duration) -> Duration
  {
    let grown: Duration =
      switch growth {
      case .doubling: shortest * (1 << min(count - 1, 10))
      case .tenthOfOutage: (lastEnd - (since ?? lastEnd)) / 10
      }
    return min(max(grown, shortest), longest)
  }
}
