import Raft
import Synchronization

/// The storage of a node in a trace.
protocol TraceLog: AnyObject, StableLog {
  var applied: AppliedSnapshot { get }
  var allEntries: [Entry] { get }
  /// Returns once the job is durable.
  func store(_ job: AppendJob)
  /// Discards the entries up to and including `index`. Returns false if the log lacks that entry.
  func compact(to index: Index) -> Bool
}

extension TraceLog {
  func snapshot() -> Snapshot? { applied.current }
}

/// The result of all entries that a node has applied.
final class AppliedSnapshot: Sendable {
  private let state: Mutex<Snapshot?>

  init(_ start: Snapshot?) { state = Mutex(start) }

  /// Nil while a node that started empty has applied nothing.
  var current: Snapshot? { state.withLock { $0 } }

  func replace(with snapshot: Snapshot) { state.withLock { $0 = snapshot } }

  /// Adds an entry. `configuration` is the result of its change, if it has one.
  func add(_ entry: Entry, configuration: Configuration?) {
    state.withLock {
      $0 = Snapshot(
        index: entry.index, term: entry.term,
        configuration: configuration ?? $0?.configuration ?? Configuration(),
        data: [])
    }
  }
}
