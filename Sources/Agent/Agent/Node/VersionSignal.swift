// Lets followers of events and endpoints wait until a version grows.

import NIOCore
import Platform
import Synchronization

/// A number that only grows, and the tasks that wait for it to grow.
final class VersionSignal: Sendable {
  private struct State {
    var version: UInt64 = 0
    var nextWaiter: UInt64 = 0
    var waiters: [UInt64: CheckedContinuation<Void, Never>] = [:]
  }
  private let state = Mutex(State())
  private let loop: any EventLoop

  /// - Parameter loop: runs the timers of waiting tasks.
  init(loop: any EventLoop) { self.loop = loop }

  var version: UInt64 { state.withLock { $0.version } }

  /// Raises the version and wakes all waiting tasks; ignores a version that is not higher.
  func advance(to version: UInt64) {
    let waiters = state.withLock { state -> [CheckedContinuation<Void, Never>] in
      guard version > state.version else { return [] }
      state.version = version
      defer { state.waiters = [:] }
      return Array(state.waiters.values)
    }
    for waiter in waiters { waiter.resume() }
  }

  /// Wakes all waiting tasks without a new version, when the node stops.
  func wakeAll() {
    let waiters = state.withLock { state in
      defer { state.waiters = [:] }
      return Array(state.waiters.values)
    }
    for waiter in waiters { waiter.resume() }
  }

  /// Waits until the version is above `version`, the timeout ends or the task is cancelled.
  /// - Returns: the current version.
  func wait(above version: UInt64, timeout: Duration) async -> UInt64 {
    let id = state.withLock { state in
      defer { state.nextWaiter += 1 }
      return state.nextWaiter
    }
    let timer = loop.scheduleTask(in: .nanoseconds(Int64(clamping: timeout.nanoseconds))) {
      self.release(id)
    }
    await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let isReached = state.withLock { state in
          if state.version > version { return true }
          state.waiters[id] = continuation
          return false
        }
        if isReached || Task.isCancelled {
          release(id)
          if isReached { continuation.resume() }
        }
      }
    } onCancel: {
      release(id)
    }
    timer.cancel()
    return self.version
  }

  private func release(_ id: UInt64) {
    state.withLock { $0.waiters.removeValue(forKey: id) }?.resume()
  }
}
