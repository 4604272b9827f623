import Raft
import Synchronization

/// The log of one node in a recorded scenario, with what its host does to it.
///
/// The same files run with a log in memory and with one on the disk. The core must behave the same.
protocol ReplayLog: StableLog {
  /// The snapshots that this node can send.
  var states: StateHistory { get }
  /// All stored entries, in order.
  var allEntries: [Entry] { get }
  /// Makes a job durable before it returns.
  func store(_ job: AppendJob)
  /// Drops everything up to `index`. Returns false if that was compacted before.
  func compact(to index: Index) -> Bool
}

extension ReplayLog {
  func snapshot() -> Snapshot? { states.newest }
}

/// The state at the start and after every applied entry.
final class StateHistory: Sendable {
  private let states: Mutex<[Snapshot]>

  init(_ start: Snapshot?) {
    states = Mutex([start ?? Snapshot(index: 0, term: 0, configuration: Configuration())])
  }

  var newest: Snapshot? { states.withLock { $0.last } }

  /// Records an applied entry. The state is the joined payload of all entries so far.
  func record(_ entry: Entry, _ configuration: Configuration?) {
    states.withLock { states in
      let last = states[states.count - 1]
      let data = last.data + (entry.change == nil ? entry.payload : [])
      states.append(
        Snapshot(
          index: entry.index, term: entry.term,
          configuration: configuration ?? last.configuration, data: data))
    }
  }
}
