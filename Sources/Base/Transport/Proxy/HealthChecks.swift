// Checks the servers at intervals, and closes the connections of those that cannot serve.

import Basics
import NIOCore
import Synchronization

/// The health checks of one proxy's servers.
final class HealthChecks: Sendable {
  private struct State {
    var planned: [BackendTable.ID: Scheduled<Void>] = [:]
    /// Running checks, by their server.
    var running: [BackendTable.ID: Task<Void, Never>] = [:]
    /// Servers that are checked again as soon as their running check ends.
    var urgent: Set<BackendTable.ID> = []
    var nextReview: Scheduled<Void>?
    var jitter: UInt64
    var isStopped = false
  }

  private let shared: ProxyShared
  private let probe: HealthProbe
  private let state: Mutex<State>
  private let executor: LoopExecutor
  /// Shifts this proxy's regular checks against those of others, in nanoseconds.
  private let phase: UInt64
  /// Closes the connections to a server that have received nothing since the given time.
  let closeConnections = Mutex<(@Sendable (BackendTable.ID, _ heardBefore: Instant) -> Void)?>(nil)
  let follower = Mutex<AsyncStream<[ProxyOutage]>.Continuation?>(nil)

  init(_ shared: ProxyShared, probe: HealthProbe, seed: UInt64) {
    self.shared = shared
    self.probe = probe
    state = Mutex(State(jitter: seed))
    executor = LoopExecutor(shared.clock)
    phase = seed >> 1
  }

  /// Starts checking a server, for the first time at once.
  func start(_ id: BackendTable.ID) { schedule(id, in: .zero) }

  /// Checks a server soon, because it failed a client or was removed.
  func checkSoon(_ id: BackendTable.ID) { schedule(id, in: .milliseconds(100)) }

  /// Stops all checks, including running ones. Afterwards none of them uses an event loop.
  func stop() async {
    let (planned, running) = state.withLock { state in
      state.isStopped = true
      state.nextReview?.cancel()
      return (state.planned.values, state.running.values)
    }
    for check in planned { check.cancel() }
    for check in running { check.cancel() }
    for check in running { await check.value }
    await probe.stop()
  }

  private func schedule(_ id: BackendTable.ID, in time: TimeAmount) {
    guard shared.options.check != .none else { return }
    let delay = delay(ofAbout: time)
    state.withLock { state in
      guard !state.isStopped else { return }
      state.planned[id]?.cancel()
      state.planned[id] = shared.clock.scheduleTask(in: delay) { [self] in checkIfDue(id) }
    }
  }

  /// The regular checks of all servers begin together, so that the thread wakes once for them.
  private func delay(ofAbout time: TimeAmount) -> TimeAmount {
    guard time == shared.options.checkInterval, time > .zero else {
      return .nanoseconds(time.nanoseconds * (80 + draw(40)) / 100)
    }
    return time - .nanoseconds(Int64((shared.now.nanoseconds + phase) % UInt64(time.nanoseconds)))
  }

  /// Returns a random number below `bound`.
  private func draw(_ bound: UInt64) -> Int64 {
    state.withLock { state in
      state.jitter = state.jitter &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
      return Int64((state.jitter >> 33) % bound)
    }
  }

  private func checkIfDue(_ id: BackendTable.ID) {
    guard let backend = shared.table.withLock({ $0[id] }) else {
      state.withLock { $0.planned[id] = nil }
      return probe.forget(id)
    }
    let interval = shared.options.checkInterval
    // The answer to a client proves as much as a handshake, but not that the server is ready.
    if shared.options.check != .readyz, backend.failure == nil,
      shared.now < backend.lastAnswer + Duration(interval),
      shared.table.withLock({ $0.backends.allSatisfy { $0.outage == nil } })
    {
      return schedule(id, in: interval)
    }
    state.withLock { state in
      guard !state.isStopped else { return }
      guard state.running[id] == nil else { return _ = state.urgent.insert(id) }
      state.running[id] = Task(executorPreference: executor) { [self] in
        let pause = await runCheck(at: backend)
        let isUrgent = self.state.withLock { state in
          state.running[id] = nil
          return state.urgent.remove(id) != nil
        }
        schedule(id, in: isUrgent ? .zero : pause)
      }
    }
  }

  /// Returns the time until the server's next check.
  private func runCheck(at checked: BackendTable.Backend) async -> TimeAmount {
    let id = checked.id
    let began = shared.now
    let interval = shared.options.checkInterval
    var failure: HealthProbe.CheckFailure?
    do { try await probe.check(checked) } catch { failure = error }
    // A cancelled check says nothing about the server.
    if Task.isCancelled { return interval }
    let now = shared.now
    shared.table.withLock { $0.checked(id, failure: failure?.kind, began: began, at: now) }
    if let failure {
      shared.failed(id, why: failure.words, byCheck: true)
    } else {
      shared.answered(id, byCheck: true)
    }
    let backends = shared.table.withLock { $0.backends }
    guard let backend = backends.first(where: { $0.id == id }) else { return interval }
    // The other servers may have failed or recovered too.
    if backend.outage?.since != checked.outage?.since {
      for other in backends where other.id != id { checkSoon(other.id) }
    }
    if failure != nil { review() }
    guard let failedChecks = backend.failure?.failedChecks else { return interval }
    if let outage = backend.outage, outage.kind != .shuttingDown, failedChecks > 1 {
      if !backend.isListed {
        close(id, heardBefore: .distantFuture)
      } else if outage.kind == .silent,
        now >= outage.since + Duration(shared.options.silenceLimit)
      {
        close(id, heardBefore: outage.since)
      }
    }
    // Soon at first: most servers come back either at once or much later.
    return min(.milliseconds(failedChecks < 2 ? 100 : failedChecks < 30 ? 400 : 2000), interval)
  }

  private func close(_ id: BackendTable.ID, heardBefore moment: Instant) {
    closeConnections.withLock { $0 }?(id, moment)
  }

  /// Moves clients off the servers that fail while another one serves. Repeats itself while an
  /// outage is new; later, each failed check is reason enough.
  private func review() {
    let now = shared.now
    let delay = Duration(shared.options.failoverDelay)
    let (replaceable, abandoned, hasNewOutage) = shared.table.withLock { table in
      (
        table.replaceable(at: now, settling: .milliseconds(600)),
        table.replaceable(at: now, settling: .seconds(1)).map(\.backend.id),
        table.backends.contains { now < $0.outage.map { $0.since + delay * 8 } ?? .zero }
      )
    }
    var outages: [ProxyOutage] = []
    for (backend, outage) in replaceable {
      // An API server repeats its last verdict, so a quick bad answer tells of an old failure.
      let due = min(outage.since + delay, outage.noticed + delay / 2)
      let isOverdue = now >= due && abandoned.contains(backend.id)
      if isOverdue, outage.holdsClients, backend.connections > 0 {
        close(backend.id, heardBefore: .distantFuture)
      }
      // A server that is unready after it refused connections is starting.
      guard outage.kind != .unready || outage.holdsOldClients,
        let address = backend.address.flatMap({ HostPort($0) })
      else { continue }
      outages.append(
        ProxyOutage(
          address: address, duration: now.elapsed(since: outage.since),
          holdsClients: isOverdue && outage.holdsOldClients))
    }
    if !outages.isEmpty { follower.withLock { $0 }?.yield(outages) }
    state.withLock { state in
      state.nextReview?.cancel()
      guard hasNewOutage, !state.isStopped else { return }
      state.nextReview = shared.clock.scheduleTask(in: .milliseconds(100)) { [self] in review() }
    }
  }
}
