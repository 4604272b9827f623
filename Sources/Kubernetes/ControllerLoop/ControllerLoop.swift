import Basics
package import Logging
package import Platform
import Projections
package import Rules

/// Runs one controller: wakes when the log, the leader or an object changes, has a majority confirm
/// the log before any change, and carries changes out side by side. `Reconciliation` decides.
package final class ControllerLoop: NodeService {
  /// The pause between passes, which collects the events of a burst.
  private static let shortestPause = Duration.milliseconds(50)
  private static let longestPause = Duration.milliseconds(500)
  /// Within those limits, the pause is this many times as long as the pass.
  private static let pauseFactor = 10
  private static let pauseWithoutMajority = Duration.milliseconds(250)

  package let name: String
  /// Grows after each pass.
  package let passes: VersionSignal = .init()
  private let reconciliation: Shared<Reconciliation>
  private let wakeups = VersionSignal()
  /// Subscribes to the prefetched queries. Nothing waits for it.
  private let prefetchSignal = VersionSignal()
  private let cache: ObjectCache
  private let host: any ControllerHost
  private let clock: any ServiceClock
  private let logger: Logger

  package init(
    _ controller: any Controller, cache: ObjectCache, host: any ControllerHost,
    clock: any ServiceClock, logger: Logger
  ) {
    name = controller.name
    reconciliation = Shared(Reconciliation(controller))
    self.cache = cache
    self.host = host
    self.clock = clock
    self.logger = logger
  }

  /// How far the controller is.
  package var state: Reconciliation { reconciliation.value }

  /// The changes and the watches that keep failing.
  package var lastingFailures: [PersistentFailure] {
    let state = state
    let watches = state.queries.compactMap { query in
      cache.lastingFailure(of: query).map {
        PersistentFailure(action: "list the \(query.type.kind.resource)", cause: ChangeFailure($0))
      }
    }
    return watches.sorted { $0.action < $1.action } + state.lastingFailures
  }

  package func run() async {
    await withDiscardingTaskGroup { tasks in
      for signal in host.signals {
        tasks.addTask { [seen = signal.version] in await self.forward(signal, above: seen) }
      }
      var logged: Set<String> = []
      while !Task.isCancelled {
        let version = wakeups.version
        let start = clock.now
        let objects = cache.current
        var changes = await pass(with: objects, isConfirmed: false)
        let cost = clock.now - start
        if state.needsConfirmation, await host.confirm() {
          changes += await pass(with: objects, isConfirmed: true)
        }
        for change in changes { tasks.addTask { await self.carryOut(change) } }
        logFailures(besides: &logged)
        passes.raise()
        await clock.sleep(min(max(cost * Self.pauseFactor, Self.shortestPause), Self.longestPause))
        await waitForNews(above: version)
      }
    }
    cache.subscribe(wakeups, to: [])
    cache.subscribe(prefetchSignal, to: [])
  }

  // MARK: Passes

  private func pass(with objects: CachedObjects, isConfirmed: Bool) async -> [PlannedChange] {
    let cluster = await host.cluster()
    let situation = Situation(
      cluster: cluster, objects: objects, isLeading: host.isLeading, signs: host.signs,
      now: clock.now, wallTime: clock.wall)
    let changes = reconciliation.withLock { $0.pass(in: situation, isConfirmed: isConfirmed) }
    cache.subscribe(prefetchSignal, to: state.prefetchedQueries)
    cache.subscribe(wakeups, to: state.queries)
    return changes
  }

  private func forward(_ signal: VersionSignal, above version: UInt64) async {
    var seen = version
    while !Task.isCancelled {
      seen = await signal.wait(above: seen)
      wakeups.raise()
    }
  }

  private func waitForNews(above version: UInt64) async {
    let state = state
    if state.needsConfirmation {
      await clock.wait(for: wakeups, above: version, atMost: Self.pauseWithoutMajority)
    } else if let time = state.wakeTime {
      await clock.wait(for: wakeups, above: version, atMost: max(time - clock.now, .zero))
    } else {
      await wakeups.wait(above: version)
    }
  }

  /// Writes one line when a failure begins to last.
  private func logFailures(besides logged: inout Set<String>) {
    let failures = lastingFailures
    for failure in failures where !logged.contains(failure.action) {
      logger.warning("\(failure.alert.text)", metadata: ["controller": "\(name)"])
    }
    logged = Set(failures.map(\.action))
  }

  // MARK: Changes

  private func carryOut(_ change: PlannedChange) async {
    var outcome = ChangeOutcome.written(.done)
    for step in change.steps where outcome.hasTakenEffect { outcome = await take(step) }
    guard !Task.isCancelled else { return }
    logger.debug("\(change.action): \(outcome)", metadata: ["controller": "\(name)"])
    reconciliation.withLock { $0.finish(change, with: outcome, at: clock.now) }
    wakeups.raise()
  }

  private func take(_ step: PlannedChange.Step) async -> ChangeOutcome {
    do {
      switch step {
      case .write(let write):
        return .written(try await cache.client.perform(write))
      case .errand(let errand):
        return .answered(try await host.run(errand))
      case .record(let event):
        try await host.record(event)
        return .written(.done)
      }
    } catch {
      if case .write = step { return .failed(ChangeFailure(error)) }
      return .failed(.other("\(error)"))
    }
  }
}

extension ChangeFailure {
  /// Describes an error of `KubernetesClient`.
  package init(_ error: any Error) {
    self =
      switch error {
      case let refusal as RefusedRequest: .refused(refusal.description, mayPass: refusal.mayPass)
      case is Failure: .other("\(error)")
      default: .unanswered
      }
  }
}
