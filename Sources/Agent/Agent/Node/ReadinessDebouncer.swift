// Delays reports to the log that an API server became ready or unready: a change must last for a
// while, and longer if there were many changes lately. A value; its caller passes the time.

/// Decides when a change of an API server's readiness is recorded in the log.
struct ReadinessDebouncer: Equatable, Sendable {
  /// The shortest time that a change must last, in nanoseconds.
  static let hold: UInt64 = 10_000_000_000
  /// The number of changes within an hour after which each further one doubles the time.
  static let backoffThreshold = 3
  private static let hour: UInt64 = 3_600_000_000_000

  private var differsSince: UInt64?
  /// The times of the reports within the last hour.
  private var reportTimes: [UInt64] = []
  /// Whether the first readiness is reported at once, also after a start that was reported as slow.
  private let trustsFirstReady: Bool

  init(trustsFirstReady: Bool = false) { self.trustsFirstReady = trustsFirstReady }

  /// Takes an observation.
  /// - Parameters:
  ///   - isReady: the observed readiness.
  ///   - recorded: the readiness in the log.
  ///   - now: monotonic nanoseconds.
  /// - Returns: whether to report the change to the log now.
  mutating func observe(_ isReady: Bool, recorded: Bool, at now: UInt64) -> Bool {
    guard isReady != recorded else {
      differsSince = nil
      return false
    }
    if trustsFirstReady, isReady, reportTimes.count < 2 { return true }
    let since = differsSince ?? now
    differsSince = since
    return now - min(now, since) >= requiredDuration(at: now)
  }

  /// Records that the log accepted a report.
  mutating func didReport(at now: UInt64) {
    differsSince = nil
    reportTimes = reportTimes.filter { now - min(now, $0) < Self.hour } + [now]
  }

  /// Returns how long a change must last now: from 10 s to about 11 minutes.
  func requiredDuration(at now: UInt64) -> UInt64 {
    let recent = reportTimes.count { now - min(now, $0) < Self.hour }
    return Self.hold << UInt64(min(max(0, recent - Self.backoffThreshold + 1), 6))
  }
}
