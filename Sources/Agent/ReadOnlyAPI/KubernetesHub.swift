// The current state, shared by all readers of this node's Kubernetes API.
//
// While there are watches, one task reads the replica after each applied event, and once a second
// because readiness changes without events. All watches share the result. Without watches no task
// runs.
//
// A watch that continues a list must neither repeat the list nor miss a change of readiness since
// then. Therefore `KubernetesVersions` gives each state a version and remembers the latest lists.
// If it does not know what a client was sent, the watch sends the nodes again.

import Basics
import Membership
import NodeKit
import Platform
import Replay
import Replication
import Synchronization

final class KubernetesHub: Sendable {
  let node: ControlPlane
  /// Its version grows with each visible change.
  let updates: VersionSignal

  private struct State {
    var view: KubernetesView?
    var version: UInt64 = 0
    var watchers = 0
    var task: Task<Void, Never>?
    var isClosed = false
    var versions = KubernetesVersions()
  }
  private let state = Mutex(State())

  init(_ node: ControlPlane) {
    self.node = node
    updates = VersionSignal(loop: node.context.coreLoop)
  }

  var isClosed: Bool { state.withLock { $0.isClosed } }

  /// Ends all watches.
  func close() {
    let task = state.withLock { state in
      state.isClosed = true
      return exchange(&state.task, with: nil)
    }
    task?.cancel()
    updates.wakeAll()
  }

  // MARK: The current state

  /// Returns the current state, confirmed by the leader if it answers within `timeout`.
  func latest(timeout: Duration) async -> KubernetesView {
    let sight = await ClusterView.current(on: node, timeout: timeout)
    let view = KubernetesView(sight.state, observedHealth: sight.observedHealth, now: .now)
    if let view = assignVersion(to: view) { return view }
    return await localView()
  }

  /// Returns the current state of this node.
  /// - Parameter clientVersion: the version that the client has.
  func localView(after clientVersion: KubernetesVersion? = nil) async -> KubernetesView {
    while true {
      if let view = assignVersion(to: await readReplica(), after: clientVersion) { return view }
    }
  }

  /// Returns the view with a version; nil if a newer state already has a version.
  private func assignVersion(
    to view: KubernetesView, after clientVersion: KubernetesVersion? = nil
  ) -> KubernetesView? {
    let statuses = view.statuses
    return state.withLock {
      $0.versions.assignVersion(
        to: statuses, isExpected: view.isExpected, at: view.index, after: clientVersion,
        now: .now)
    }.map(view.withVersion)
  }

  private func readReplica() async -> KubernetesView {
    let (cluster, health, awaitsReport) = await node.driver.withReplica {
      ($0.cluster, $0.observedHealth, $0.awaitsLeaderReport)
    }
    var readiness = KubernetesView.readiness(cluster, observedHealth: health, now: .now)
    // Until a new leader sends its first report, the previous readiness stays valid.
    if awaitsReport, let previous = state.withLock({ $0.view }) {
      readiness.statuses.merge(previous.statuses.compactMapValues { $0 }) { $1 }
    }
    return KubernetesView(cluster, readiness)
  }

  // MARK: Earlier states

  /// The history up to the last event that this node has applied.
  var history: EventHistory {
    EventHistory(LogSource(node.log, applied: node.appliedState.appliedIndex))
  }

  /// Returns the state after an event.
  /// - Throws: `KubernetesError` 410 if the log has no history for it; `LogError`.
  func state(at index: UInt64) async throws -> Cluster {
    // Most watches start at the state that was just listed, which is still the current one.
    let current = await node.cluster()
    if current.lastIndex == index { return current }
    let history = history
    guard try history.knowsState(at: index) else { throw KubernetesError.expired(index) }
    return try history.state(at: index)
  }

  /// Waits until this node has applied the event of that version.
  /// - Throws: `KubernetesError` 504 if that takes too long.
  func waitUntilApplied(_ version: KubernetesVersion) async throws(KubernetesError) {
    let index = version.index
    if index > node.appliedState.appliedIndex {
      await node.appliedState.applied.wait(above: index - 1, timeout: .seconds(3))
    }
    let applied = node.appliedState.appliedIndex
    let latest = Timestamp.now + Self.clockTolerance
    guard applied >= index, version.readinessTime <= UInt64(clamping: latest.seconds) else {
      throw .tooLarge(version.number, current: applied)
    }
  }

  /// How far the clock of the server that assigned a version may be ahead.
  private static let clockTolerance = Duration.seconds(3600)

  /// Returns the readiness that clients with that version know.
  func readiness(at version: KubernetesVersion) -> KubernetesView.NodeReadiness {
    KubernetesView.NodeReadiness(statuses: state.withLock { $0.versions.statuses(at: version) })
  }

  /// Remembers a list of nodes that a client is sent, so that a watch can continue from it.
  func rememberList(_ view: KubernetesView) {
    let statuses = view.statuses
    state.withLock { $0.versions.remember(statuses, at: view.version) }
  }

  // MARK: Watches

  /// Runs `body` as a watch, for which the current state is kept up to date.
  func withWatch<T>(_ body: () async throws -> T) async rethrows -> T {
    state.withLock { state in
      state.watchers += 1
      guard state.task == nil, !state.isClosed else { return }
      state.task = node.context.tasks.start { await self.keepViewCurrent() }
    }
    defer {
      let task = state.withLock { state -> Task<Void, Never>? in
        state.watchers -= 1
        guard state.watchers == 0 else { return nil }
        return exchange(&state.task, with: nil)
      }
      task?.cancel()
    }
    return try await body()
  }

  /// Returns the latest view. It contains every event that this node had applied before the call.
  func view() async -> KubernetesView {
    if let view = state.withLock({ $0.view }), view.index >= node.appliedState.appliedIndex {
      return view
    }
    return await refresh()
  }

  /// Prepares a watch that continues from the client's version: the next view has a newer one.
  func resume(after version: KubernetesVersion) async { await refresh(after: version) }

  private func keepViewCurrent() async {
    while !Task.isCancelled {
      let view = await refresh()
      await node.appliedState.applied.wait(above: view.index, timeout: .seconds(1))
    }
    state.withLock { state in
      // Without watches the view is not updated, so a later watch must not use it.
      if state.watchers == 0 { state.view = nil }
    }
  }

  @discardableResult
  private func refresh(after clientVersion: KubernetesVersion? = nil) async -> KubernetesView {
    let view = await localView(after: clientVersion)
    let (current, version) = state.withLock { state in
      if let previous = state.view {
        if previous.version > view.version { return (previous, state.version) }
        if previous.hasSameContent(as: view) {
          state.view = view
          return (view, state.version)
        }
      }
      state.view = view
      state.version += 1
      return (view, state.version)
    }
    updates.advance(to: version)
    return current
  }
}
