// Runs the programs in hooks.d when this node or its cluster changes. Software beside muster, such
// as Kubernetes, a load balancer or monitoring, can follow the log this way.
//
// A separate task reads the log by index, so that no commit waits for a hook. Hooks run one at a
// time, in the order of events, and for one event in the order of names. hooks.json is saved after
// each successful program: after a crash a hook may run again, but none is skipped. A failed hook
// is retried with growing delays, and all later hooks wait for it. Triggers that are in no log of
// this node are stored in hooks.json until their hooks have run: its departure, a worker's
// changes, the loss of the leader.
//
// Without hooks.d, nothing is read or stored. Once the directory is created, hooks start with the
// next event.

import Basics
package import Logging
import Membership
import Platform
import Synchronization

package final class HookRunner: Sendable {
  /// Where the triggers come from.
  package enum Source: Sendable {
    case controlPlane(any HookLogSource)
    case worker(any HookEndpointsSource)
    /// The node was removed. Only stored triggers remain.
    case ledgerOnly
  }

  struct State {
    var ledger: HookLedger?
    /// Why the file is not read yet.
    var unreadable: Failure?
    var context: HookContext?
    var isRunning = false
    /// The last applied index while there is no ledger.
    var lastAppliedIndex: UInt64 = 0
    var listeners: [UInt64: (hook: HookName, report: ProgressHandler)] = [:]
    /// Progress since the start of this node, for later listeners.
    var pastProgress: [(hook: HookName, text: String)] = []
    var runs: [String: UInt64] = [:]
    var lastProblem: String?
    var incident: IncidentRun?
  }

  let directory: DataDirectory
  /// The timeout of a hook.
  let timeout: Duration
  let logger: Logger
  let state = Mutex(State())
  private let task = Mutex<Task<Void, Never>?>(nil)
  /// Whether to stop after the running hook.
  private let isEnding = Atomic<Bool>(false)
  /// Whether to end the running hook, too.
  private let isKilling = Atomic<Bool>(false)

  package init(_ settings: AgentSettings, logger: Logger) {
    directory = settings.dataDirectory
    timeout = settings.hookTimeout
    self.logger = logger
  }

  var mustEnd: Bool { isEnding.load(ordering: .acquiring) || Task.isCancelled }
  var mustKill: Bool { isKilling.load(ordering: .acquiring) }

  // MARK: Start and stop

  /// Starts to follow a node.
  package func start(_ source: Source, _ context: HookContext) {
    isEnding.store(false, ordering: .releasing)
    let appliedIndex: UInt64? =
      if case .controlPlane(let node) = source { node.appliedIndex } else { nil }
    state.withLock { state in
      state.context = context
      state.lastAppliedIndex = appliedIndex ?? 0
      loadLedger(into: &state, source, context)
      if let handled = state.ledger?.handled { state.lastAppliedIndex = handled }
      state.pastProgress = []
      state.isRunning = true
    }
    task.withLock { $0 = Task { await self.follow(source, context) } }
  }

  /// Loads the ledger. If it cannot be read, hooks wait, and the file stays as it is.
  func loadLedger(into state: inout State, _ source: Source, _ context: HookContext) {
    do {
      state.ledger = try storedLedger(context, state.lastAppliedIndex, source)
      state.unreadable = nil
    } catch {
      if state.unreadable?.message != error.message { logger.warning("hooks wait: \(error)") }
      state.ledger = nil
      state.unreadable = error
    }
  }

  /// Returns the ledger for this cluster. A new one starts with the next event.
  private func storedLedger(_ context: HookContext, _ appliedIndex: UInt64, _ source: Source)
    throws(Failure) -> HookLedger?
  {
    guard HookDirectory.exists(directory) else {
      // If hooks.d is created again later, hooks must start with the events after that.
      // If the removal fails, the next start tries again.
      if directory.exists(directory.hookLedger) { try? directory.remove(directory.hookLedger) }
      return nil
    }
    let ledger = try HookLedger.load(directory)
    var next = ledger ?? HookLedger(cluster: context.cluster)
    if next.cluster != context.cluster {
      next = HookLedger(cluster: context.cluster)
      next.beside = ledger?.beside.filter { !$0.isAboutQuorum } ?? []
    }
    switch source {
    case .controlPlane: next.handled = next.handled ?? appliedIndex
    case .worker(let worker): next.list = next.list ?? worker.endpoints
    case .ledgerOnly: break
    }
    if next != ledger {
      do { try next.save(directory) } catch { logger.warning("hooks: \(error)") }
    }
    return next
  }

  /// Stops the task.
  /// - Parameter killing: ends the running hook, which will be repeated; otherwise waits for it.
  package func stop(killing: Bool = false) async {
    if killing { isKilling.store(true, ordering: .releasing) }
    isEnding.store(true, ordering: .releasing)
    let task = task.withLock { task in
      defer { task = nil }
      return task
    }
    task?.cancel()
    await task?.value
    state.withLock { state in
      if let ledger = state.ledger { logErrors(&state) { try ledger.save(directory) } }
      state.isRunning = false
      state.ledger = nil
    }
  }

  /// Stores a trigger that is in no log of this node. Call it before the change happens.
  package func add(_ trigger: HookTrigger) throws {
    guard HookDirectory.exists(directory) else { return }
    try state.withLock { state in
      var ledger =
        try state.ledger ?? HookLedger.load(directory) ?? HookLedger(cluster: trigger.cluster)
      ledger.add(trigger)
      try ledger.save(directory)
      if state.isRunning { state.ledger = ledger }
    }
  }

  /// Returns whether a trigger of this kind is stored in `beside`.
  package func hasStored(_ hook: HookName, cluster: String) throws -> Bool {
    guard HookDirectory.exists(directory) else { return false }
    let ledger = try state.withLock { $0.ledger } ?? HookLedger.load(directory)
    return ledger?.beside.contains { $0.hook == hook && $0.cluster == cluster } ?? false
  }

  // MARK: Progress and metrics

  /// Failed hooks that will be retried.
  package var failures: [HookFailure] { state.withLock { $0.ledger?.failures ?? [] } }

  /// The last event whose hooks have all run; nil on a worker.
  package var handled: UInt64? { state.withLock { $0.ledger?.handled } }

  /// The number of runs by hook and result.
  package var runs: [String: UInt64] { state.withLock { $0.runs } }

  /// Reports a line to current and later listeners of this hook.
  func reportProgress(_ hook: HookName, _ text: String) {
    state.withLock { state in
      if state.pastProgress.count < 64 { state.pastProgress.append((hook, text)) }
      for listener in state.listeners.values where listener.hook == hook {
        listener.report(ProgressLine(progress: text))
      }
    }
  }

  private func listen(_ id: UInt64, to hook: HookName, _ report: @escaping ProgressHandler) {
    state.withLock { state in
      for line in state.pastProgress where line.hook == hook {
        report(ProgressLine(progress: line.text))
      }
      state.listeners[id] = (hook, report)
    }
  }

  // MARK: Ledger

  /// Changes the ledger and saves it.
  /// - Returns: whether it was saved. Otherwise it is unchanged.
  func update(_ body: (inout HookLedger) -> Void) -> Bool {
    state.withLock { state in
      guard var ledger = state.ledger else { return false }
      body(&ledger)
      guard ledger != state.ledger else { return true }
      guard logErrors(&state, { try ledger.save(directory) }) else { return false }
      state.ledger = ledger
      return true
    }
  }

  /// Records in memory that an event needs no hooks. The next save includes it.
  func advance(to index: UInt64) {
    state.withLock { state in
      state.lastAppliedIndex = index
      if state.ledger?.handled != nil { state.ledger?.handled = index }
    }
  }

  /// Logs each problem once.
  @discardableResult
  func logErrors(_ state: inout State, _ body: () throws -> Void) -> Bool {
    do {
      try body()
      state.lastProblem = nil
      return true
    } catch {
      if state.lastProblem != "\(error)" { logger.warning("hooks wait: \(error)") }
      state.lastProblem = "\(error)"
      return false
    }
  }
}

// MARK: Waiting for hooks

extension HookRunner {
  /// Waits until the hooks for a change of this node have run, and reports their progress.
  /// - Parameters:
  ///   - index: the index of the event; nil if it is not in the log.
  ///   - achieved: the beginning of error messages, which says what has succeeded.
  /// - Throws: `APIError` with exit code 1 if one of them, or one before them, fails.
  package func waitForHooks(
    _ hook: HookName, index: UInt64?, achieved: String, report: @escaping ProgressHandler
  ) async throws {
    guard HookDirectory.exists(directory) else { return }
    let id = Random.number()
    listen(id, to: hook, report)
    defer { state.withLock { $0.listeners[id] = nil } }
    while true {
      let (isRunning, ledger) = state.withLock { ($0.isRunning, $0.ledger) }
      guard isRunning else {
        throw APIError(
          "\(achieved), but its agent is stopping; its hooks run when it is back",
          code: .stopping, .timedOut)
      }
      if let unreadable = state.withLock({ $0.unreadable }) {
        throw APIError(
          "\(achieved), but its hooks wait: \(unreadable)", code: .hookFailed, .failed)
      }
      guard let ledger else { return }
      let isStored = ledger.beside.contains { $0.hook == hook && $0.isAboutSelf }
      let isPending = index.map { (ledger.handled ?? .max) < $0 } ?? false
      guard isStored || isPending else { return }
      let failure = ledger.failures.first { failure in
        !failure.hook.isObserved
          && (ledger.beside.contains { $0.key == failure.key && !ledger.isObsolete($0) }
            || !isStored && (failure.index ?? 0) <= (index ?? 0))
      }
      if let failure {
        // This hook has run. The failure belongs to a later one.
        if failure.index == index, failure.hook != hook, !isStored { return }
        throw APIError(
          "\(achieved), but \(failure.sentence(now: .now)). What it printed is in the agent's log; "
            + "`muster status` and `muster doctor` show when it has succeeded", code: .hookFailed,
          .failed)
      }
      try await Task.sleep(for: .milliseconds(30))
    }
  }
}
