package import Basics
package import Platform

/// A clock for tests. Real time never moves it.
package final class FakeClock: ServiceClock {
  /// What happens to a task that sleeps.
  package enum Sleep: Sendable {
    /// It waits until the test has moved the clock far enough.
    case waits
    /// It moves the clock to the end of its sleep, and by at least that much.
    case leaps(atLeast: Duration)
  }

  private struct Timer {
    let id: UInt64
    let due: Instant
    let wakeup: CheckedContinuation<Void, Never>
  }

  private struct State {
    var now: Instant
    var timers: [Timer] = []
    var tasks = 0
  }

  /// `pass(until:)` fails if its fact takes longer on this clock.
  private static let passLimit = Duration.seconds(400)
  private static let step = Duration.milliseconds(50)
  /// `wait(for:)` fails if its fact takes more steps.
  private static let stepLimit = 10_000

  private let state: Shared<State>
  private let sleepRule: Sleep
  private let origin: (now: Instant, wall: Timestamp)
  private let isWallStopped: Bool

  /// How far the test has moved the wall clock alone.
  package let wallShift = Shared(Duration.zero)
  /// Returns whether all tasks wait, so that `pass` may go on to the next timer.
  package let isIdle = Shared<@Sendable (FakeClock) -> Bool>({ $0.allSleep() })

  /// - Parameter isWallStopped: whether the wall clock stands still while time passes.
  package init(
    now: Instant = .zero, wall: Timestamp = Timestamp(seconds: 1_800_000_000),
    isWallStopped: Bool = false, sleep: Sleep = .waits
  ) {
    state = Shared(State(now: now))
    sleepRule = sleep
    origin = (now, wall)
    self.isWallStopped = isWallStopped
  }

  package var now: Instant { state.value.now }
  /// The monotonic time in whole seconds.
  package var seconds: Int { Int((now - Instant.zero).wholeSeconds) }

  package var wall: Timestamp {
    let elapsed: Duration = isWallStopped ? .zero : now - origin.now
    return origin.wall + elapsed + wallShift.value
  }

  // MARK: Tasks

  package func sleep(_ duration: Duration) async -> Bool {
    switch sleepRule {
    case .waits: await sleep(until: now + duration)
    case .leaps(let least):
      advance(by: max(duration, least))
      await Task.yield()
    }
    return !Task.isCancelled
  }

  private func sleep(until due: Instant) async {
    let id = Random.number()
    await withTaskCancellationHandler {
      await withCheckedContinuation { wakeup in
        state.withLock { $0.timers.append(Timer(id: id, due: due, wakeup: wakeup)) }
        if Task.isCancelled || due <= now { wake(id) }
      }
    } onCancel: {
      wake(id)
    }
  }

  private func wake(_ id: UInt64) {
    let timer = state.withLock { state in
      state.timers.firstIndex { $0.id == id }.map { state.timers.remove(at: $0) }
    }
    timer?.wakeup.resume()
  }

  /// Starts a task that sleeps on this clock.
  package func start<Value: Sendable>(_ work: @escaping @Sendable () async throws -> Value)
    -> Task<Value, any Error>
  {
    state.withLock { $0.tasks += 1 }
    return Task {
      defer { state.withLock { $0.tasks -= 1 } }
      return try await work()
    }
  }

  /// Whether all tasks of `start` have ended.
  package var hasNoTasks: Bool { state.value.tasks == 0 }
  /// Whether any task sleeps.
  package var hasTimer: Bool { !state.value.timers.isEmpty }

  /// Returns whether all tasks of `start` sleep, and that many other tasks.
  package func allSleep(and others: Int = 0) -> Bool {
    state.withLock { $0.timers.count == $0.tasks + others }
  }

  // MARK: Moving the clock while tasks may run

  /// Moves the clock in one leap, and wakes all tasks that are due.
  package func advance(by duration: Duration) {
    let due = state.withLock { state in
      state.now += max(duration, .zero)
      return state.timers.filter { [now = state.now] in $0.due <= now }
    }
    for timer in due { wake(timer.id) }
  }

  /// Moves only the wall clock.
  package func advanceWall(by duration: Duration) { wallShift.withLock { $0 += duration } }

  /// Sets only the wall clock.
  package func setWall(to time: Timestamp) { advanceWall(by: time - wall) }

  /// Moves the clock in small steps until a fact holds, and throws if it never does. This is for
  /// tasks of which `isIdle` cannot tell.
  package func wait(for what: String, moving: Bool = true, _ holds: () throws -> Bool) async throws
  {
    for _ in 0..<Self.stepLimit {
      if try holds() { return }
      if moving { advance(by: Self.step) }
      try await Task.sleep(for: .milliseconds(1))
    }
    throw Failure("waited in vain for \(what)")
  }

  // MARK: Moving the clock from timer to timer, while all tasks wait

  /// Lets exactly that much time pass, and returns once all tasks wait again.
  package func pass(_ duration: Duration) async throws {
    let end = now + duration
    repeat { try await waitUntilIdle() } while fireNextTimer(upTo: end)
    advance(by: end - now)
  }

  /// Lets time pass until a fact holds, and throws if it never does.
  package func pass(file: String = #fileID, line: Int = #line, until holds: () async -> Bool)
    async throws
  {
    let end = now + Self.passLimit
    repeat {
      try await waitUntilIdle()
      if await holds() { return }
    } while fireNextTimer(upTo: end)
    throw Failure("the fact at \(file):\(line) never holds")
  }

  /// Lets at least that much time pass, and stops at a timer.
  package func pass(seconds: Int) async throws {
    let end = now + .seconds(seconds)
    try await pass(until: { now >= end })
  }

  private func waitUntilIdle() async throws { try await eventually { isIdle.value(self) } }

  /// Returns false if no timer is due by then.
  private func fireNextTimer(upTo end: Instant) -> Bool {
    guard let next = state.value.timers.min(by: { $0.due < $1.due }), next.due <= end else {
      return false
    }
    state.withLock { $0.now = max($0.now, next.due) }
    wake(next.id)
    return true
  }
}

/// Waits for a fact that other tasks bring about without a clock.
package func eventually(_ holds: () -> Bool) async throws {
  // Most facts take less time than the shortest sleep.
  for _ in 0..<20 {
    if holds() { return }
    await Task.yield()
  }
  while !holds() { try await Task.sleep(for: .microseconds(200)) }
}
