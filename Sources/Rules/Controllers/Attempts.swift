import Basics
import Projections

/// The attempts at one change, since passes began to ask for it.
struct Attempts: Sendable {
  private static let firstPause = Duration.milliseconds(100)
  private static let longestPause = Duration.seconds(10)
  /// The time for the cache to show a write. It also slows a fight with another controller.
  private static let pauseAfterWrite = Duration.seconds(1)
  /// After this many attempts, which take some 25 s, one without an effect counts as a failure.
  private static let limitWithoutEffect = 10

  /// What the change does, in words for alerts and log lines.
  let action: String
  let isReadOnly: Bool
  /// A job costs the API server nothing, so it does not count for the limit of changes at a time.
  let isJob: Bool
  var isRunning = false
  private var retries = Retries()
  private(set) var notBefore = Instant.zero
  /// Why the last attempt failed; nil if it has not.
  private(set) var failure: ChangeFailure?

  var hasLastingError: Bool { retries.hasLastingError }

  init(at change: PlannedChange) {
    action = change.action
    isReadOnly = change.isReadOnly
    isJob = change.errand?.isJob == true
  }

  mutating func end(with outcome: ChangeOutcome, at now: Instant) {
    isRunning = false
    let isInVain = retries.count + 1 >= Self.limitWithoutEffect
    switch outcome {
    case .answered:
      reset()
    case .written(.postponed):
      reset()
      notBefore = now + Self.pauseAfterWrite
    case .written(.done):
      note(isInVain ? .other("Kubernetes accepts the request, but nothing changes") : nil, at: now)
      notBefore = now + max(backOff, Self.pauseAfterWrite)
    case .written(.outdated):
      note(isInVain ? .other("the object is never as muster last saw it") : nil, at: now)
      notBefore = now + backOff
    case .failed(let failure):
      note(failure, at: now)
      notBefore = now + backOff
    }
  }

  /// Forgets the attempts, once the change is not needed any more.
  mutating func reset() {
    retries = Retries()
    failure = nil
  }

  /// Returns whether to remember these attempts although no pass asks for the change any more. If
  /// one asks again, the short pause after a write then still holds.
  func shouldKeepPause(at now: Instant) -> Bool {
    isRunning || (now...now + Self.pauseAfterWrite).contains(notBefore)
  }

  private var backOff: Duration {
    retries.pause(.doubling, from: Self.firstPause, upTo: Self.longestPause)
  }

  private mutating func note(_ new: ChangeFailure?, at now: Instant) {
    failure = new
    retries.note(new == nil ? .inconclusive : .error, at: now)
  }
}
