package import Platform
package import Projections

/// The jobs of a node. One runs at a time for each volume, and for each part of a round.
package final class JobTable: Sendable {
  private struct Entry {
    /// The cluster, and the index of the event that asks for the job.
    var cluster: String
    var index: UInt64
    var task: Task<Void, Never>
    var result: VolumeJobResult?
  }

  private let entries = Shared<[String: Entry]>([:])
  private let ends = VersionSignal()

  package init() {}

  /// Starts a job unless it has begun, and waits some time for its end. An earlier job in its place
  /// is cancelled first.
  /// - Returns: nil while it runs.
  package func result(
    of job: VolumeJob, in cluster: String, among tasks: OwnedTasks, waiting limit: Duration,
    _ work: @escaping @Sendable () async -> VolumeJobResult
  ) async throws -> VolumeJobResult? {
    let (place, index) = job.identity
    entries.withLock { all in
      let earlier = all[place]
      // A recovery may take the log back, so a lower index yields only to a job that runs.
      if let earlier, earlier.cluster == cluster,
        earlier.index == index || earlier.index > index && earlier.result == nil
      {
        return
      }
      let task = tasks.start {
        earlier?.task.cancel()
        await earlier?.task.value
        let result = await work()
        // A job that the agent's end has cut short is done again after the next start.
        guard !Task.isCancelled else { return }
        self.entries.withLock { if $0[place]?.index == index { $0[place]?.result = result } }
        self.ends.raise()
      }
      all[place] = Entry(cluster: cluster, index: index, task: task)
    }
    let deadline = Deadline(after: limit)
    while true {
      let version = ends.version
      guard let entry = entries.value[place], entry.index == index else {
        throw Failure("a later job has taken its place")
      }
      if entry.result != nil || deadline.hasPassed || Task.isCancelled { return entry.result }
      await ends.wait(above: version, timeout: deadline.remaining)
    }
  }

  /// Forgets a job that has ended, so that the next request starts it again.
  package func forget(_ job: VolumeJob) {
    let (place, index) = job.identity
    entries.withLock { if $0[place]?.index == index, $0[place]?.result != nil { $0[place] = nil } }
  }
}

extension VolumeJob {
  fileprivate var identity: (place: String, index: UInt64) {
    switch self {
    case .saveVolumes(let round, _): ("volumes", round)
    case .saveCluster(let round): ("cluster", round)
    case .receive(let volume, let index), .retire(let volume, let index): (volume, index)
    }
  }
}
