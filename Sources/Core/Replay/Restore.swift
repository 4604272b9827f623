// Turns a history into a log again, to inspect or to continue it. The bytes stay the same, so the
// hashes do too. States are stored along the way, so any moment is found quickly.

import Basics
package import EventLog
package import Membership
package import Raft
import Replication
import Synchronization

extension EventHistory {
  /// Writes this history to a new log.
  /// - Parameters:
  ///   - directory: a directory that does not exist yet.
  ///   - owner: the new owner of the log; nil keeps the original one.
  ///   - end: returns one more entry, given the state and the term after the last event.
  ///   - sequel: returns the entries after that one, given the state with it.
  ///   - progress: is called now and then with the last index read.
  /// - Throws: `LogError`, also `.inUse` if the directory exists; `HistoryError` if an event cannot
  ///   be understood or contradicts earlier ones; `HistoryQueryError` if the new log ends with
  ///   another hash; any error of `end`.
  package func restore(
    to directory: String, as owner: LogIdentity? = nil,
    adding end: ((_ state: Cluster, _ term: UInt64) throws -> Entry)? = nil,
    followedBy sequel: (_ state: Cluster, _ term: UInt64) -> [Entry] = { _, _ in [] },
    progress: (UInt64) -> Void = { _ in }
  ) throws {
    guard let hash = try source.chainHash(at: first - 1) else {
      throw HistoryQueryError("the hash before index \(first) is not held", .damaged)
    }
    let base = LogBase(index: first - 1, term: source.baseTerm, chainHash: hash)
    try EventLog.create(
      directory: directory,
      identity: owner
        ?? LogIdentity(
          cluster: source.cluster.rawValue, node: source.node.rawValue, firstIndex: first),
      base: base)
    let log = try EventLog.open(directory: directory, mode: .readWrite)
    defer { log.close() }
    var copy = LogCopy(
      log: log, after: base,
      state: first == 1 ? Cluster() : try knowsState(at: first - 1) ? state(at: first - 1) : nil)
    try source.forEach(from: first, through: head) { entry in
      if try copy.append(entry) { progress(entry.index) }
      return !copy.hasFailed
    }
    if let end {
      guard let state = copy.state else {
        throw HistoryQueryError("the state at index \(head) is not known", .damaged)
      }
      guard copy.term < 1 << 62 else {
        throw HistoryQueryError("no term can follow \(copy.term), at index \(head)", .damaged)
      }
      _ = try copy.append(end(state, copy.term))
      for entry in copy.state.map({ sequel($0, copy.term) }) ?? [] { _ = try copy.append(entry) }
    }
    try copy.finish()
    let newLog = try EventLog.open(directory: directory, mode: .readOnly)
    defer { newLog.close() }
    guard try newLog.chainHash(at: head) == source.chainHash(at: head) else {
      throw HistoryQueryError(
        "the new log in \(directory) has another hash at index \(head) than \(source.name)",
        .damaged)
    }
  }
}

/// A log that is written from its first entry on, all of it committed.
private struct LogCopy {
  private let log: EventLog
  /// The state after the last entry; nil if it is unknown.
  private(set) var state: Cluster?
  /// The term of the last entry.
  private(set) var term: UInt64
  private var index: UInt64
  private var states = StoredStates()
  private var entries: [Entry] = []
  private let failure = FirstError()

  private final class FirstError: Sendable {
    let error = Mutex<LogError?>(nil)
  }

  init(log: EventLog, after base: LogBase, state: Cluster?) {
    self.log = log
    self.state = state
    term = base.term
    index = base.index
  }

  var hasFailed: Bool { failure.error.withLock { $0 != nil } }

  /// - Returns: whether the entries collected so far were submitted to the log.
  mutating func append(_ entry: Entry) throws -> Bool {
    entries.append(entry)
    term = entry.term
    index = entry.index
    if state != nil { try EventHistory.apply(EventHistory.event(entry), to: &state!) }
    guard UInt64(entries.count) >= StoredStates.spacing else { return false }
    submit()
    return true
  }

  private mutating func submit() {
    var writes = StoredStates.Writes()
    if let state, states.isDue(at: index) { writes = states.store(state) }
    let hardState = HardState(term: term, vote: 0, commit: index)
    log.submit(
      LogWrite(
        entries: entries, hardState: hardState, checkpoint: writes.kept, newest: writes.newest
      ) { [failure] result in
        if case .failure(let fault) = result {
          failure.error.withLock { if $0 == nil { $0 = fault } }
        }
      })
    entries = []
  }

  /// Writes the remaining entries and closes the log.
  mutating func finish() throws {
    submit()
    log.close()
    if let fault = failure.error.withLock({ $0 }) { throw fault }
  }
}
