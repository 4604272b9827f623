import Basics
import Platform
package import Rules

/// How far a drain came.
package enum DrainOutcome: Equatable, Sendable {
  /// The full names of the pods that have not gone yet, without those of DaemonSets.
  case podsLeft([String])
  case failed(ChangeFailure)
  case interrupted
}

extension ControllerGroup {
  /// Without any answer in this time, Kubernetes may be down for good. Once a drain has begun, it
  /// waits for another API server to take over.
  private static let firstAnswerLimit = Duration.seconds(10)
  /// How often a drain looks whether it must stop.
  private static let lookInterval = Duration.milliseconds(250)

  /// Runs a drain until it has finished, can only repeat what Kubernetes refuses, or has used its
  /// time.
  package func run(_ drain: inout DrainController, for limit: Duration, mustStop: () -> Bool) async
    -> DrainOutcome
  {
    let loop = ControllerLoop(drain, cache: cache, host: host, clock: clock, logger: logger)
    let start = clock.now
    defer { drain = loop.state.controller as? DrainController ?? drain }
    return await withDiscardingTaskGroup { tasks in
      tasks.addTask { await loop.run() }
      defer { tasks.cancelAll() }
      while !Task.isCancelled, !mustStop() {
        let version = loop.passes.version
        if let end = outcome(of: loop.state, after: clock.now - start, of: limit) { return end }
        await clock.wait(for: loop.passes, above: version, atMost: Self.lookInterval)
      }
      return .interrupted
    }
  }

  /// Returns nil while the drain is to go on.
  private func outcome(of state: Reconciliation, after time: Duration, of limit: Duration)
    -> DrainOutcome?
  {
    guard let drain = state.controller as? DrainController else { return nil }
    if drain.isFinished { return .podsLeft([]) }
    let watchFailure = cache.failure(of: state.queries).map { ChangeFailure($0) }
    if let watchFailure, !watchFailure.mayPass { return .failed(watchFailure) }

    // Without pods, the one thing to do is the cordon or the taint.
    let thingsLeft = max(drain.podsLeft?.count ?? 0, 1)
    let refusals = state.lastingFailures.map(\.cause).filter { !$0.mayPass }
    if refusals.count >= thingsLeft { return .failed(refusals[0]) }

    guard time >= (drain.hasBegun ? limit : min(limit, Self.firstAnswerLimit)) else { return nil }
    if let failure = watchFailure ?? state.latestFailure { return .failed(failure) }
    if let pods = drain.podsLeft { return .podsLeft(pods) }
    return .failed(state.needsConfirmation ? .other("the cluster has no quorum") : .unanswered)
  }
}
