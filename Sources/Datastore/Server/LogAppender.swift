// Writes the log on a thread of its own, all that waits at once.

import Basics
import NIOCore
import Raft
import Synchronization

/// The queue of append jobs, and the thread that makes them durable.
final class LogAppender: Sendable {
  private let log: RequestLog
  let thread: any EventLoop
  private struct State {
    /// Whether the disk has no space for the jobs.
    var isBlocked = false
    var jobs: [AppendJob] = []
    var isScheduled = false
    var syncs = Histogram()
  }
  private let state = Mutex(State())
  /// Called on the writing thread with jobs that became durable, in order, or with the reason why
  /// the node must stop.
  private let completion: @Sendable (Result<[AppendJob], DatastoreFault>) -> Void
  /// Reads a clock that never goes back.
  private let clock: @Sendable () -> Instant

  /// How long the thread waits for space on a full disk.
  private static let retryDelay = TimeAmount.seconds(1)

  init(
    log: RequestLog, thread: any EventLoop, clock: @escaping @Sendable () -> Instant,
    completion: @escaping @Sendable (Result<[AppendJob], DatastoreFault>) -> Void
  ) {
    self.log = log
    self.thread = thread
    self.clock = clock
    self.completion = completion
  }

  /// How long it took to make entries durable.
  var syncs: Histogram { state.withLock { $0.syncs } }

  func submit(_ jobs: [AppendJob]) {
    guard !jobs.isEmpty else { return }
    let mustWake = state.withLock { state in
      state.jobs += jobs
      defer { state.isScheduled = true }
      return !state.isScheduled
    }
    if mustWake { thread.execute { self.run() } }
  }

  /// Whether entries wait for space on the disk.
  var isBlocked: Bool { state.withLock { $0.isBlocked } }

  private func run() {
    let jobs = state.withLock { state in
      state.isScheduled = false
      defer { state.jobs = [] }
      return state.jobs
    }
    guard !jobs.isEmpty else { return }
    do {
      // A commit index alone is not worth a write: the next one includes it.
      var rest = jobs[...]
      if let place = jobs.lastIndex(where: { $0.snapshot != nil }), let new = jobs[place].snapshot {
        try log.restart(after: new)
        rest = jobs[place...]
      }
      if rest.contains(where: \.mustSync) {
        let start = clock()
        try log.append(Self.merge(rest), jobs.last { $0.hardState != nil }?.hardState)
        let end = clock()
        state.withLock { $0.syncs.record(from: start, to: end) }
      }
      state.withLock { $0.isBlocked = false }
      completion(.success(jobs))
    } catch {
      let fault = DatastoreFault(describing: error)
      guard fault.cause == .fullDisk else { return completion(.failure(fault)) }
      state.withLock { state in
        state.jobs = jobs + state.jobs
        state.isScheduled = true
        state.isBlocked = true
      }
      thread.scheduleTask(in: Self.retryDelay) { self.run() }
    }
  }

  /// Returns the entries that remain once all jobs are carried out. A job's entries replace
  /// everything from the first one's index on.
  private static func merge(_ jobs: ArraySlice<AppendJob>) -> [Entry] {
    var entries: [Entry] = []
    for job in jobs {
      guard let first = job.entries.first else { continue }
      while let last = entries.last, last.index >= first.index { entries.removeLast() }
      entries += job.entries
    }
    return entries
  }
}
