import Basics
import Membership
import Projections

/// A leader's account of what fails. It says when a failure has lasted long enough for the log, and
/// when it is over.
struct TroubleLedger: Sendable {
  /// How long something has to work before its trouble ends. Failures with shorter pauses add up.
  private static let quietTime = Duration.seconds(5)
  /// The same for a summary.
  private static let summaryQuietTime = Duration.seconds(600)
  /// How long a new leader needs to learn of all failures besides those of servers.
  private static let learningTime = Duration.seconds(60)
  /// A longer time between two updates means that the leader itself stood still.
  private static let longestStep = Duration.seconds(2)

  private struct Entry: Sendable {
    var trouble: Trouble
    /// How long it has been seen to fail: in all, and with its present fitness.
    var failingTime = Duration.zero
    var unchangedTime = Duration.zero
    /// Since when it works again; nil while it fails.
    var end: ClockReading?
  }

  private var entries: [Trouble.Key: Entry] = [:]
  private let start: Instant
  private var lastUpdate: Instant

  init(at now: Instant) {
    start = now
    lastUpdate = now
  }

  /// Takes all that fails now, and returns the events that are due.
  /// - Parameters:
  ///   - state: The state after the leader's whole log.
  ///   - silent: The nodes that are out of contact. What has failed there may still fail.
  mutating func update(
    _ failing: [Trouble], silent: Set<NodeID>, in state: Cluster, at now: ClockReading
  ) -> [TroubleEvent] {
    let step = min(now.monotonic.elapsed(since: lastUpdate), Self.longestStep)
    lastUpdate = now.monotonic
    for open in state.troubles.open where entries[open.trouble.key] == nil {
      entries[open.trouble.key] = Entry(trouble: open.trouble, failingTime: Trouble.delay)
    }
    let current = state.recordable(failing, at: now.wall)
    for trouble in current { noteFailure(trouble, for: step) }
    let failingKeys = Set(current.map(\.key))
    for (key, entry) in entries where !failingKeys.contains(key) {
      let isHidden =
        entry.trouble.node.map(silent.contains) == true && state.troubles[key] != nil
        && !ConditionID.ofDeadMachine.contains(key.condition)
      entries[key]?.end = isHidden ? nil : entry.end ?? now
    }
    return entries.keys.sorted().compactMap { event(for: $0, in: state, at: now) }
  }

  /// Takes back that a trouble began before some time.
  mutating func postpone(_ key: Trouble.Key, to start: Timestamp) {
    guard let since = entries[key]?.trouble.since else { return }
    entries[key]?.trouble.since = max(since, start)
  }

  private mutating func noteFailure(_ trouble: Trouble, for step: Duration) {
    guard var entry = entries[trouble.key] else {
      entries[trouble.key] = Entry(trouble: trouble)
      return
    }
    let since = entry.trouble.since
    entry.failingTime += step
    entry.unchangedTime =
      trouble.fitness == entry.trouble.fitness ? entry.unchangedTime + step : .zero
    entry.trouble = trouble
    entry.trouble.since = since
    entry.end = nil
    entries[trouble.key] = entry
  }

  private mutating func event(for key: Trouble.Key, in state: Cluster, at now: ClockReading)
    -> TroubleEvent?
  {
    guard let entry = entries[key] else { return nil }
    let open = state.troubles[key]?.trouble
    let isDue =
      open == nil
      ? entry.failingTime >= Trouble.delay || isStopOfKubernetes(entry.trouble, in: state)
      : entry.unchangedTime >= Trouble.delay
    if isDue, entry.trouble.fitness != .unknown, open == nil || entry.end == nil {
      return state.troubleEvent(for: .began(entry.trouble), at: now.wall)
    }
    guard let end = entry.end else { return nil }
    let quietTime = open?.isSummary == true ? Self.summaryQuietTime : Self.quietTime
    guard now.monotonic - end.monotonic >= quietTime else { return nil }
    guard let open else {
      entries[key] = nil
      return nil
    }
    guard
      open.limitsAvailability || key.condition == Trouble.writes
        || now.monotonic - start >= Self.learningTime
    else { return nil }
    entries[key] = nil
    return .ended(open, at: end.wall)
  }

  /// Returns whether it announces more than a stop of the agent. However short such a stop is, the
  /// start may be long and end under another leader, so the log needs it for the excuse.
  private func isStopOfKubernetes(_ trouble: Trouble, in state: Cluster) -> Bool {
    guard trouble.key.condition == Trouble.away else { return false }
    let stopped = Alert.stopped(on: trouble.key.subject)
    let report = entries[Trouble.Key(ConditionID.components.name, of: trouble.key.subject)]
    if report?.trouble.cause.hasPrefix(stopped.text) == true { return true }
    // A machine may be off before it has sent that report.
    guard let rollout = state.setup.openRollout, let step = rollout.position.step else {
      return false
    }
    return rollout.plan.task == .reboot && step.node == trouble.node
  }
}
