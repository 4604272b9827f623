import Basics

/// Judges one component by its answers, and decides when it is started again. A value; its caller
/// passes the time since some fixed moment.
struct RestartPolicy: Sendable {
  /// What a component says on its page for readiness.
  enum Answer: Sendable {
    case ready, unready
    case silence
  }

  enum Verdict: Equatable, Sendable {
    /// It is not ready, and that is no reason to worry yet.
    case starting
    case ready
    /// It has been ready for long enough to trust its program and flags.
    case stable
    /// It should be ready. A restart would not help while it answers: an API server is unready for
    /// as long as the datastore has no majority.
    case late
    /// It has not answered for so long that it must be restarted.
    case hung
  }

  static let stableAfter = Duration.seconds(3)
  /// The time to get ready after a start, which a small board needs, and later.
  static let startLimit = Duration.seconds(90)
  static let unreadyLimit = Duration.seconds(10)
  static let silenceLimit = Duration.seconds(60)
  static let longestBackoff = Duration.seconds(30)
  static let forgivenAfter = Duration.seconds(60)

  private var readySince: Instant?
  private var lateAt = Instant.zero
  private var hungAt = Instant.zero
  /// Failures since it last was ready for a minute.
  private var failures = 0
  /// The earliest time of the next start.
  private(set) var nextStart = Instant.zero

  mutating func started(at now: Instant) {
    readySince = nil
    lateAt = now + Self.startLimit
    hungAt = lateAt + Self.silenceLimit
  }

  /// Notes that it ended, hung or could not start. The first restart is immediate.
  mutating func failed(at now: Instant) {
    let backoff = Duration.seconds((1 << min(failures, 8)) / 2)
    nextStart = now + min(backoff, Self.longestBackoff)
    failures += 1
  }

  /// Allows the next start at once.
  mutating func forgive() {
    failures = 0
    nextStart = .zero
  }

  mutating func observe(_ answer: Answer, at now: Instant) -> Verdict {
    if answer != .silence { hungAt = now + Self.silenceLimit }
    guard answer == .ready else {
      readySince = nil
      if now >= hungAt { return .hung }
      return now >= lateAt ? .late : .starting
    }
    let since = readySince ?? now
    readySince = since
    lateAt = now + Self.unreadyLimit
    if now - since >= Self.forgivenAfter { failures = 0 }
    return now - since >= Self.stableAfter ? .stable : .ready
  }
}
