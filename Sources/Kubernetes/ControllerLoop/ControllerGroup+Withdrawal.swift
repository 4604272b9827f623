import Basics
import Platform
package import Rules

extension ControllerGroup {
  /// Runs a withdrawal until it has finished, or has used its time.
  /// - Returns: why it has not finished; nil if it has.
  package func run(_ withdrawal: inout WithdrawalController, for limit: Duration) async
    -> ChangeFailure?
  {
    let loop = ControllerLoop(withdrawal, cache: cache, host: host, clock: clock, logger: logger)
    let end = clock.now + limit
    defer { withdrawal = loop.state.controller as? WithdrawalController ?? withdrawal }
    return await withDiscardingTaskGroup { tasks -> ChangeFailure? in
      tasks.addTask { await loop.run() }
      defer { tasks.cancelAll() }
      while !Task.isCancelled, clock.now < end {
        let version = loop.passes.version
        if (loop.state.controller as? WithdrawalController)?.isFinished == true { return nil }
        await clock.wait(for: loop.passes, above: version, atMost: max(end - clock.now, .zero))
      }
      let state = loop.state
      let watchFailure = cache.failure(of: state.queries).map { ChangeFailure($0) }
      return watchFailure ?? state.latestFailure
        ?? (state.needsConfirmation ? .other("the cluster has no quorum") : .unanswered)
    }
  }
}
