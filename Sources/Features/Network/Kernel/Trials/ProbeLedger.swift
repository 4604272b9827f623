package import Basics
package import Membership
package import Projections

/// How one attempt has ended.
package enum ProbeOutcome: Equatable, Sendable {
  case passed
  /// It says nothing, as when the other node is down.
  case skipped
  case failed(Alert)

  package var failedStep: ProbeStep? {
    guard case .failed(let alert) = self else { return nil }
    return alert.probe.flatMap { ProbeStep(rawValue: $0.step) }
  }
}

/// Tells failures that last from those of a restart or a busy moment.
package struct ProbeLedger: Sendable {
  /// What is tried.
  package struct Subject: Hashable, Sendable {
    package let step: ProbeStep
    package let node: NodeID?
    /// With dual stack, some steps are tried in both families.
    package let isIPv6: Bool

    package init(_ step: ProbeStep, of node: NodeID? = nil, isIPv6: Bool = false) {
      self.step = step
      self.node = node
      self.isIPv6 = isIPv6
    }
  }

  /// Attempts in a row that have failed.
  package struct Streak: Sendable {
    let began: Instant
    package fileprivate(set) var attempts: Int = 0
    package fileprivate(set) var length: Duration = .zero
    package fileprivate(set) var alert: Alert
  }

  /// The pause between two rounds, and that while something fails or is not tried yet.
  private static let calmPause = Duration.seconds(5)
  private static let shortPause = Duration.seconds(1)
  private static let tolerance = Duration.seconds(12)
  private static let leastAttempts = 3
  /// Until they have passed once, these steps also wait for the rest of a starting cluster.
  private static let lateSteps: Set<ProbeStep> = [.dns, .service]
  private static let firstTolerance = Duration.seconds(25)

  package private(set) var streaks: [Subject: Streak] = [:]
  private var proven: Set<ProbeStep> = []

  package init() {}

  /// Notes an attempt.
  /// - Returns: whether it is the first failure in a row.
  @discardableResult
  package mutating func note(_ outcome: ProbeOutcome, of subject: Subject, at now: Instant) -> Bool
  {
    guard case .failed(let alert) = outcome else {
      if outcome == .passed { proven.insert(subject.step) }
      streaks[subject] = nil
      return false
    }
    var streak = streaks[subject] ?? Streak(began: now, alert: alert)
    streak.attempts += 1
    streak.length = now - streak.began
    streak.alert = alert
    streaks[subject] = streak
    return streak.attempts == 1
  }

  private func lasts(_ streak: Streak, of subject: Subject) -> Bool {
    let isFirst = Self.lateSteps.contains(subject.step) && !proven.contains(subject.step)
    return streak.attempts >= Self.leastAttempts
      && streak.length >= (isFirst ? Self.firstTolerance : Self.tolerance)
  }

  /// The failures that last.
  package var alerts: [Alert] {
    streaks.filter { lasts($0.value, of: $0.key) }.map(\.value.alert).sorted { $0.text < $1.text }
  }

  /// Whether something fails, but not yet for long.
  package var isUndecided: Bool { streaks.contains { !lasts($0.value, of: $0.key) } }

  /// The other nodes to which something fails.
  package var failingNodes: Set<NodeID> { Set(streaks.keys.compactMap(\.node)) }

  /// Returns the time until the next round.
  /// - Parameter isWaiting: whether something could not be tried yet.
  package func nextInterval(isWaiting: Bool = false) -> Duration {
    isWaiting || isUndecided ? Self.shortPause : Self.calmPause
  }
}
