package import Platform

/// Work that the log asks of a node, and that outlasts one request of the leader.
package struct Job: Equatable, Sendable {
  /// One job runs at a time in each place, such as a volume.
  let place: String
  let cluster: String
  /// The index of the event that asks for the job.
  let index: UInt64
  /// Tells the jobs of one event apart.
  package var stage: Int = 0
  /// Whether it cancels an earlier job in its place. Otherwise it begins only after that one.
  package var interrupts: Bool = true

  package init(_ place: String, in cluster: String, index: UInt64) {
    self.place = place
    self.cluster = cluster
    self.index = index
  }
}

/// The jobs of a node. Each is done once, however often it is asked for.
package final class JobTable: Sendable {
  private struct Entry {
    var job: Job
    var task: Task<Void, Never>
    var result: (any Sendable)?
  }

  private let entries = Shared<[String: Entry]>([:])
  private let ends = VersionSignal()
  private let tasks: OwnedTasks

  package init(among tasks: OwnedTasks) { self.tasks = tasks }

  /// Starts a job unless it has begun, and waits some time for its end.
  /// - Returns: nil while it runs, or waits for an earlier one.
  package func result<Outcome: Sendable>(
    of job: Job, waiting limit: Duration, _ work: @escaping @Sendable () async -> Outcome
  ) async throws -> Outcome? {
    start(job, work)
    try await ends.wait(until: Deadline(after: limit)) {
      guard let entry = entries.value[job.place], entry.job == job || !job.interrupts else {
        throw Failure("a later job has taken its place")
      }
      return entry.result != nil
    }
    return entries.value[job.place].flatMap { $0.job == job ? $0.result as? Outcome : nil }
  }

  private func start(_ job: Job, _ work: @escaping @Sendable () async -> any Sendable) {
    entries.withLock { all in
      let earlier = all[job.place]
      if let earlier {
        // A recovery may take the log back, so a lower index yields only to a job that runs.
        let isOutdated = earlier.job.cluster == job.cluster && earlier.job.index > job.index
        if earlier.job == job || earlier.result == nil && (isOutdated || !job.interrupts) { return }
      }
      let task = tasks.start {
        earlier?.task.cancel()
        await earlier?.task.value
        let result = await work()
        // A job that the agent's end has cut short is done again after the next start.
        guard !Task.isCancelled else { return }
        self.entries.withLock { if $0[job.place]?.job == job { $0[job.place]?.result = result } }
        self.ends.raise()
      }
      all[job.place] = Entry(job: job, task: task)
    }
  }

  /// Forgets a job that has ended, so that the next request starts it again.
  package func forget(_ job: Job) {
    entries.withLock {
      if $0[job.place]?.job == job, $0[job.place]?.result != nil { $0[job.place] = nil }
    }
  }
}
