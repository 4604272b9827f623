// The disk of a simulated node: the log of requests, and the records.

import Datastore
import Raft
import Replication
import Synchronization

/// A log in memory. It has what was written, and survives a crash.
final class SimulatedLog: StableLog {
  struct State: Sendable {
    var base: (index: Index, term: Term) = (0, 0)
    var entries: [Entry] = []
    var hardState = HardState()
    var snapshot: Snapshot?
    var lastIndex: Index { base.index + Index(entries.count) }
  }
  let state = Mutex(State())

  var hardState: HardState { state.withLock { $0.hardState } }
  var firstIndex: Index { state.withLock { $0.base.index + 1 } }
  var lastIndex: Index { state.withLock { $0.lastIndex } }
  func snapshot() -> Snapshot? { state.withLock { $0.snapshot } }

  func term(at index: Index) -> Term? {
    state.withLock { state in
      if index == state.base.index { return state.base.term }
      guard index > state.base.index, index <= state.lastIndex else { return nil }
      return state.entries[Int(index - state.base.index) - 1].term
    }
  }

  func entries(from index: Index, to end: Index, maxBytes: Int) -> [Entry]? {
    state.withLock { state in
      let first = state.base.index + 1
      guard index >= first, index < end, index <= state.lastIndex else { return nil }
      var size = 0
      let last = min(state.entries.count, Int(end - first))
      return Array(
        state.entries[Int(index - first)..<last].prefix { entry in
          defer { size += entry.payload.count }
          return size == 0 || size + entry.payload.count <= maxBytes
        })
    }
  }

  /// Writes a job. One that only changes the commit index is not worth a write.
  func write(_ job: AppendJob, _ bug: DatastoreBug?) {
    guard job.mustSync else { return }
    if let snapshot = job.snapshot { restart(after: snapshot) }
    state.withLock { state in
      state.hardState = job.hardState ?? state.hardState
      if bug == .forgetsCommitIndex { state.hardState.commit = 0 }
      guard let first = job.entries.first else { return }
      state.entries.removeSubrange(Int(first.index - state.base.index - 1)...)
      state.entries += job.entries
    }
  }

  /// Continues the log after a snapshot.
  func restart(after snapshot: Snapshot) {
    state.withLock { state in
      state.base = (snapshot.index, snapshot.term)
      state.entries = []
      state.snapshot = snapshot
    }
  }

  /// Records that the disk has the state at `snapshot`, and removes some entries before it.
  func store(_ snapshot: Snapshot, keeping kept: Index) {
    state.withLock { state in
      state.snapshot = snapshot
      guard snapshot.index > state.base.index + kept else { return }
      let count = Int(snapshot.index - kept - state.base.index)
      guard count <= state.entries.count else { return }
      state.base = (snapshot.index - kept, state.entries[count - 1].term)
      state.entries.removeFirst(count)
    }
  }
}

/// Records in memory, with the position at which they were flushed.
final class SimulatedRecords: DurableRecords {
  struct State: Sendable {
    var records: [Record] = []
    var newest: [Key: RecordPointer] = [:]
    var summary = Store.Summary()
    var position: [UInt8]
  }
  private let stored: Mutex<State>

  init(_ state: State) { stored = Mutex(state) }

  /// Creates the records of a datastore that begins with these members.
  convenience init(founders: DatastoreRoles) {
    let position = DatastorePosition(
      configuration: Configuration(voters: founders.voters, learners: founders.learners),
      rolesIndex: founders.index)
    self.init(State(position: position.encoded()))
  }

  var state: State { stored.withLock { $0 } }

  func write(_ flush: Store.Flush, at position: DatastorePosition) {
    stored.withLock { state in
      state.records += flush.records
      for record in flush.records { state.newest[record.key] = RecordPointer(record.fields) }
      let leases = state.summary.leases
      state.summary = flush.summary
      state.summary.leases = leases
      for (id, terms) in flush.leases { state.summary.leases[id] = terms }
      state.position = position.encoded()
    }
  }

  /// Removes records that cannot be read since the last compaction.
  func clean() {
    stored.withLock { state in
      let compacted = state.summary.compacted
      var removed: Set<RecordID> = []
      for record in state.records where record.id.revision <= compacted {
        if let previous = record.fields.previous { removed.insert(previous) }
        guard record.isDeletion, record.id.revision < compacted else { continue }
        removed.insert(record.id)
        if state.newest[record.key]?.id == record.id { state.newest[record.key] = nil }
      }
      state.records.removeAll { removed.contains($0.id) }
    }
  }

  // MARK: DurableRecords

  func newest(of key: Key) -> RecordPointer? { stored.withLock { $0.newest[key] } }

  func withRecord(
    at id: RecordID, _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Void
  ) throws -> Bool {
    let records = state.records
    let place = records.firstPlace(atOrAfter: id)
    guard place < records.count, records[place].id == id else { return false }
    let record = records[place]
    try body(record.fields, record.key.span, record.value.span)
    return true
  }

  func forEachKey(
    in range: KeyRange, _ body: (Span<UInt8>, RecordPointer) throws -> Bool
  ) throws {
    let keys = state.newest.filter { range.contains($0.key) }
    for (key, pointer) in keys.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
      if try !body(key.span, pointer) { return }
    }
  }

  func forEachRecord(
    from first: RecordID,
    _ body: (RecordFields, _ key: Span<UInt8>, _ value: Span<UInt8>) throws -> Bool
  ) throws {
    let records = state.records
    for record in records[records.firstPlace(atOrAfter: first)...] {
      if try !body(record.fields, record.key.span, record.value.span) { return }
    }
  }
}

extension [Record] {
  fileprivate func firstPlace(atOrAfter id: RecordID) -> Int {
    var low = 0
    var high = count
    while low < high {
      let middle = (low + high) / 2
      if self[middle].id < id { low = middle + 1 } else { high = middle }
    }
    return low
  }
}
