import Basics
package import NIOCore
import NIOPosix
import Synchronization

/// A number that only grows, and the tasks that wait for it to grow. A waiter reads the version
/// before it looks at the state, so that it misses no change.
package final class VersionSignal: Sendable {
  private struct State {
    var version: UInt64 = 0
    var nextWaiter: UInt64 = 0
    var waiters: [UInt64: CheckedContinuation<Void, Never>] = [:]
  }
  private let state = Mutex(State())
  private let loop: any EventLoop

  /// - Parameter loop: runs the timers of waiting tasks.
  package init(loop: any EventLoop = MultiThreadedEventLoopGroup.singleton.next()) {
    self.loop = loop
  }

  package var version: UInt64 { state.withLock { $0.version } }
  var hasWaiters: Bool { state.withLock { !$0.waiters.isEmpty } }

  /// Raises the version and wakes all waiting tasks; ignores a version that is not higher.
  package func advance(to version: UInt64) { wake { $0.version = max($0.version, version) } }

  /// Raises the version by one.
  package func raise() { wake { $0.version += 1 } }

  /// Wakes all waiting tasks without a new version, when the node stops.
  package func wakeAll() {
    for waiter in state.withLock({ exchange(&$0.waiters, with: [:]) }).values { waiter.resume() }
  }

  private func wake(_ change: (inout State) -> Void) {
    let waiters = state.withLock { state in
      let before = state.version
      change(&state)
      return state.version == before ? [:] : exchange(&state.waiters, with: [:])
    }
    for waiter in waiters.values { waiter.resume() }
  }

  /// Waits until the version is above `version`, the timeout ends or the task is cancelled.
  /// - Returns: the current version.
  @discardableResult
  package func wait(above version: UInt64, timeout: Duration? = nil) async -> UInt64 {
    let id = state.withLock { state in
      state.nextWaiter += 1
      return state.nextWaiter
    }
    var timer: Scheduled<Void>?
    await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let isReached = state.withLock { state in
          state.waiters[id] = continuation
          return state.version > version
        }
        if isReached || Task.isCancelled { return release(id) }
        timer = timeout.map {
          loop.scheduleTask(in: .nanoseconds(Int64(clamping: $0.nanoseconds))) { self.release(id) }
        }
      }
    } onCancel: {
      release(id)
    }
    timer?.cancel()
    return self.version
  }

  /// Waits until a condition holds, each change of which raises the version.
  /// - Returns: false if the deadline comes first.
  @discardableResult
  package func wait(until deadline: Deadline? = nil, for condition: () throws -> Bool) async throws
    -> Bool
  {
    while case let version = version, try !condition() {
      try Task.checkCancellation()
      if deadline?.hasPassed == true { return false }
      await wait(above: version, timeout: deadline?.remaining)
    }
    return true
  }

  /// Runs `work`, and cancels it if the version grows meanwhile.
  package func interrupting<Value: Sendable>(_ work: @escaping @Sendable () async throws -> Value)
    async throws -> Value
  {
    try await withThrowingTaskGroup(of: Value?.self) { [version] race in
      race.addTask(operation: work)
      race.addTask {
        await self.wait(above: version)
        return nil
      }
      defer { race.cancelAll() }
      guard let value = try await race.next() ?? nil else { throw CancellationError() }
      return value
    }
  }

  private func release(_ id: UInt64) {
    state.withLock { $0.waiters.removeValue(forKey: id) }?.resume()
  }
}
