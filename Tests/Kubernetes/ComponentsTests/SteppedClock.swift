import Basics
import Membership
import Testing

@testable import Platform

/// A clock that several tasks share. It moves to the next timer only while all of them sleep.
final class SteppedClock: ServiceClock {
  private struct Sleeper {
    let id: UInt64
    let due: Instant
    let wakeup: CheckedContinuation<Void, Never>
  }
  private struct State {
    var now = Instant.zero + .seconds(1000)
    var sleepers: [Sleeper] = []
    var tasks = 0
  }
  private let state = Shared(State())
  /// The signal that ends the pause of a supervisor, whose rounds count as one more task.
  let wakeups = Shared<VersionSignal?>(nil)

  /// A test fails if the fact that it waits for takes longer on this clock.
  private static let timeout = Duration.seconds(400)

  var now: Instant { state.value.now }
  var seconds: Int { Int((now - .zero).wholeSeconds) }
  var wall: Timestamp { .now }

  func sleep(_ duration: Duration) async -> Bool {
    let id = Random.number()
    await withTaskCancellationHandler {
      await withCheckedContinuation { wakeup in
        let sleeper = Sleeper(id: id, due: now + duration, wakeup: wakeup)
        state.withLock { $0.sleepers.append(sleeper) }
        if Task.isCancelled { wake(id) }
      }
    } onCancel: {
      wake(id)
    }
    return !Task.isCancelled
  }

  private func wake(_ id: UInt64) {
    let sleeper = state.withLock { state in
      state.sleepers.firstIndex { $0.id == id }.map { state.sleepers.remove(at: $0) }
    }
    sleeper?.wakeup.resume()
  }

  /// Starts a task that sleeps on this clock.
  func start<Value: Sendable>(_ work: @escaping @Sendable () async throws -> Value)
    -> Task<Value, any Error>
  {
    state.withLock { $0.tasks += 1 }
    return Task {
      defer { state.withLock { $0.tasks -= 1 } }
      return try await work()
    }
  }

  /// Whether all tasks of `start` have ended.
  var hasNoTasks: Bool { state.value.tasks == 0 }

  private var isIdle: Bool {
    let signal = wakeups.value
    func allSleep() -> Bool {
      state.withLock { $0.sleepers.count == $0.tasks + (signal == nil ? 0 : 1) }
    }
    // A supervisor that was woken keeps its timer for a moment, so the timers are counted twice.
    return allSleep() && signal?.hasWaiters != false && allSleep()
  }

  /// Lets time pass, one timer after another, until a fact holds.
  func pass(at place: SourceLocation = #_sourceLocation, until holds: () async -> Bool) async throws
  {
    let limit = now + Self.timeout
    while true {
      try await eventually { isIdle }
      if await holds() { return }
      let first = state.value.sleepers.filter { $0.due <= limit }.min { $0.due < $1.due }
      let next = try #require(first, "the fact never holds", sourceLocation: place)
      state.withLock { $0.now = next.due }
      wake(next.id)
    }
  }

  /// Lets at least that much time pass.
  func pass(seconds: Int) async throws {
    let end = now + .seconds(seconds)
    try await pass { now >= end }
  }
}

/// Waits for a fact that other tasks bring about without a clock.
func eventually(_ holds: () -> Bool) async throws {
  while !holds() { try await Task.sleep(for: .microseconds(200)) }
}
