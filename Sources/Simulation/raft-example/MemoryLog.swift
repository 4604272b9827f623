import Raft
import Synchronization

/// Stands in for a disk. It keeps all entries, so no node ever needs a snapshot.
final class MemoryLog: StableLog {
  private let stored = Mutex((entries: [Entry](), hardState: HardState()))

  /// Stores a job. A real log does this in one transaction, and syncs if `job.mustSync`.
  func write(_ job: AppendJob) {
    stored.withLock { stored in
      if let state = job.hardState { stored.hardState = state }
      if let first = job.entries.first {
        stored.entries.replaceSubrange((Int(first.index) - 1)..., with: job.entries)
      }
    }
  }

  var hardState: HardState { stored.withLock { $0.hardState } }
  var firstIndex: Index { 1 }
  var lastIndex: Index { stored.withLock { Index($0.entries.count) } }

  func term(at index: Index) -> Term? {
    index == 0 ? 0 : entries(from: index, to: index + 1, maxBytes: 0)?.first?.term
  }

  func entries(from index: Index, to end: Index, maxBytes: Int) -> [Entry]? {
    stored.withLock { stored in
      guard index >= 1, index <= stored.entries.count else { return nil }
      var bytes = 0
      return stored.entries[(Int(index) - 1)...].prefix { entry in
        bytes += entry.payload.count
        return entry.index == index || (entry.index < end && bytes <= maxBytes)
      }
    }
  }

  func snapshot() -> Snapshot? { nil }
}
