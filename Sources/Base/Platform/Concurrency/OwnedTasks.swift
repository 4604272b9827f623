import Synchronization

/// The owner of work that outlives whoever starts it, such as a join whose client has gone.
package final class OwnedTasks: Sendable {
  private let running = Mutex<[UInt64: Task<Void, Never>]>([:])

  package init() {}

  @discardableResult
  package func start(_ work: @escaping @Sendable () async -> Void) -> Task<Void, Never> {
    let id = Random.number()
    return running.withLock { running in
      let task = Task {
        await work()
        self.running.withLock { $0[id] = nil }
      }
      running[id] = task
      return task
    }
  }

  /// Cancels the tasks, and waits until they have ended.
  package func stop() async {
    let tasks = running.withLock { $0.values }
    for task in tasks { task.cancel() }
    for task in tasks { await task.value }
  }
}

/// Runs `work` to its end, also if the caller's task is cancelled.
package func uncancelled<Value: Sendable, Problem>(
  _ work: @escaping @Sendable () async throws(Problem) -> Value
) async throws(Problem) -> Value {
  let task = Task { () -> Result<Value, Problem> in
    do throws(Problem) { return .success(try await work()) } catch { return .failure(error) }
  }
  return try await task.value.get()
}

/// A value that several owners read and change.
package final class Shared<Value: Sendable>: Sendable {
  private let mutex: Mutex<Value>

  package init(_ value: Value) { mutex = Mutex(value) }

  package var value: Value { mutex.withLock { $0 } }

  package func withLock<Result: Sendable>(_ body: (inout Value) -> Result) -> Result {
    mutex.withLock { body(&$0) }
  }

  /// Stores a value, and returns the previous one.
  @discardableResult
  package func replace(by new: Value) -> Value { mutex.withLock { exchange(&$0, with: new) } }
}
