// A simulated disk with a node's log.

package import Basics
package import Membership
package import Raft
import Replication
import Synchronization

/// One node's disk. A transaction writes entries and hard state together, and only synced data
/// survives a crash. A correct disk syncs before it reports success, so `visible` and `durable` are
/// equal; with a `PlantedBug` they can differ.
package final class SimulatedDisk: StableLog {
  /// The contents of a disk at one moment.
  package struct Image: Sendable, Equatable {
    /// The entries from index 1 on, without gaps.
    package var entries: [Entry] = []
    /// The last hard state written; all zero on an empty disk.
    package var hardState = HardState()

    package init() {}

    /// The index of the last entry; 0 if there is none.
    package var lastIndex: Index { Index(entries.count) }

    /// Returns the term of an entry: nil if it is missing, 0 for index 0.
    package func term(at index: Index) -> Term? {
      if index == 0 { return 0 }
      return index <= lastIndex ? entries[Int(index - 1)].term : nil
    }

    /// Writes a job, which replaces all entries from its first one on. Returns false if that would
    /// leave a gap.
    mutating func write(_ job: AppendJob) -> Bool {
      if let state = job.hardState { hardState = state }
      guard let first = job.entries.first else { return true }
      guard first.index > 0, first.index <= lastIndex + 1 else { return false }
      entries.replaceSubrange(Int(first.index - 1)..., with: job.entries)
      return true
    }
  }

  private let visible = Mutex(Image())
  private let durable = Mutex(Image())

  package init() {}

  /// What a crash at this moment would leave.
  package var synced: Image { durable.withLock { $0 } }
  /// The hard state of `synced`.
  package var syncedState: HardState { durable.withLock { $0.hardState } }
  /// The last index in `synced`.
  package var syncedLast: Index { durable.withLock { $0.lastIndex } }
  /// Returns the term of an entry in `synced`.
  package func syncedTerm(at index: Index) -> Term? { durable.withLock { $0.term(at: index) } }

  /// Replaces the contents, durably: with a new log, or with an older state.
  package func install(_ image: Image) {
    visible.withLock { $0 = image }
    durable.withLock { $0 = image }
  }

  /// Writes a job and syncs it. Returns false if that would leave a gap.
  package func write(_ job: AppendJob) -> Bool {
    show(job) && sync(job)
  }

  /// Makes a job visible to readers.
  func show(_ job: AppendJob) -> Bool {
    visible.withLock { $0.write(job) }
  }

  /// Makes a job durable, together with the last visible hard state.
  func sync(_ job: AppendJob) -> Bool {
    let shown = visible.withLock { $0.hardState }
    return durable.withLock { image in
      image.hardState = shown
      return image.write(job)
    }
  }

  /// Makes the last visible commit index durable, as the log's writer does before it ends.
  func syncCommitIndex() {
    let shown = visible.withLock { $0.hardState.commit }
    durable.withLock { $0.hardState.commit = shown }
  }

  /// Drops everything that was not synced.
  func crash(forgettingVote: Bool = false) {
    var image = synced
    if forgettingVote { image.hardState.vote = 0 }
    install(image)
  }

  // MARK: StableLog

  package var firstIndex: Index { 1 }
  package var lastIndex: Index { visible.withLock { $0.lastIndex } }
  package func term(at index: Index) -> Term? { visible.withLock { $0.term(at: index) } }

  package func entries(from index: Index, to end: Index, maxBytes: Int) -> [Entry]? {
    visible.withLock { image in
      guard index > 0, index <= image.lastIndex, index < end else { return nil }
      var bytes = 0
      var last = Int(index) - 1
      let stop = Int(min(end - 1, image.lastIndex))
      while last < stop {
        bytes += image.entries[last].payload.count
        if bytes > maxBytes, last > Int(index) - 1 { break }
        last += 1
      }
      return Array(image.entries[(Int(index) - 1)..<last])
    }
  }

  package func snapshot() -> Snapshot? { nil }
}

extension SimulatedDisk {
  /// Writes the log of a new cluster: its first entry makes the first node a voter.
  package func form(_ cluster: ClusterID, _ first: NodeRecord, at time: Timestamp) {
    var image = Image()
    let envelope = Envelope(
      time: time, command: CommandID(at: time, random: (0, first.id.rawValue)), fingerprint: 0,
      actor: first.name, event: .clusterFormed(ClusterFormed(cluster: cluster, first: first)))
    image.entries = [
      Entry(
        index: 1, term: 1, kind: .change,
        change: ConfigurationChange(steps: [.addVoter(first.id.rawValue)]),
        payload: envelope.encoded())
    ]
    image.hardState = HardState(term: 1, vote: 0, commit: 1)
    install(image)
  }

  /// Returns the state after the events that are known to be committed.
  /// - Throws: `Violation` if an event does not fit.
  package func fold(through commit: Index? = nil) throws(Violation) -> Cluster {
    let image = visible.withLock { $0 }
    var cluster = Cluster()
    for entry in image.entries.prefix(Int(commit ?? image.hardState.commit)) {
      let problem: String?
      do throws(MalformedData) {
        problem = cluster.evolve(try RecordedEvent(decoding: entry))?.description
      } catch { problem = error.description }
      if let problem { throw Violation(.readableLog, problem) }
    }
    return cluster
  }
}
