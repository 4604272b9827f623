// Answers questions about any moment of the log. The state at an index is the nearest stored state
// before it plus the later events, applied by the same `evolve` that live nodes use, so both always
// agree. Memory use does not depend on the log's length: events are streamed, and only two states
// are kept.

package import Basics
import Dispatch
import EventLog
package import Membership
package import Raft
import Replication
import Synchronization

/// An event that cannot be understood or contradicts earlier ones.
package struct HistoryError: Error, Sendable, CustomStringConvertible {
  package var index: UInt64
  package var text: String
  /// Whether the event was understood but contradicts earlier ones.
  package var isContradiction: Bool
  package init(index: UInt64, text: String, isContradiction: Bool = false) {
    self.index = index
    self.text = text
    self.isContradiction = isContradiction
  }
  package var description: String {
    isContradiction
      ? "the event at index \(index) contradicts earlier events: \(text). Its hash is right, so "
        + "another version or a bug wrote it; run muster version on the node that it came from"
      : "cannot read the event at index \(index): \(text)"
  }
}

/// A question about history that cannot be answered, with the reason and the exit code.
package struct HistoryQueryError: Error, Sendable, CustomStringConvertible {
  package var description: String
  package var exitCode: ExitStatus
  package init(_ description: String, _ exitCode: ExitStatus = .usage) {
    self.description = description
    self.exitCode = exitCode
  }
}

/// A history whose last index stays fixed while questions are asked.
package struct EventHistory: Sendable {
  package let source: any HistorySource
  /// The last index.
  package let head: UInt64

  package init(_ source: any HistorySource) {
    self.source = source
    head = source.lastIndex
  }

  package var first: UInt64 { source.firstIndex }

  // MARK: Events

  /// Decodes the event of an entry.
  /// - Throws: `HistoryError`, which asks for a newer version if that wrote the event.
  package static func event(_ entry: Entry) throws(HistoryError) -> RecordedEvent {
    do throws(MalformedData) {
      return try RecordedEvent(decoding: entry)
    } catch {
      throw HistoryError(index: entry.index, text: explanation(of: error))
    }
  }

  private static func explanation(of malformed: MalformedData) -> String {
    guard case .unknownEvent(let number) = malformed else { return "\(malformed)" }
    let name = EventType(rawValue: number).map { " (\($0.name))" } ?? ""
    return "this version knows event schema \(EventType.newestFormat), which has no event type "
      + "\(number)\(name); use a newer version of muster"
  }

  /// Calls `body` with the events from `from` through `through`, until it returns false.
  package func forEachEvent(
    from: UInt64, through: UInt64, _ body: (RecordedEvent) throws -> Bool
  ) throws {
    try forEachEvent(from: from, through: through) { recorded, _ in try body(recorded) }
  }

  /// Calls `body` with each event and its chain hash, until it returns false.
  func forEachEvent(
    from: UInt64, through: UInt64, _ body: (RecordedEvent, ChainHash) throws -> Bool
  ) throws {
    let last = min(through, head)
    if last >= from, last - from >= 4096 {
      return try ReadAhead.forEach(of: self, from: from, through: last, body)
    }
    try source.forEach(from: from, through: last) { entry, hash in
      try body(Self.event(entry), hash)
    }
  }

  package func event(at index: UInt64) throws -> RecordedEvent {
    var found: RecordedEvent?
    try forEachEvent(from: index, through: index) {
      found = $0
      return false
    }
    guard let found else { throw missing(index) }
    return found
  }

  /// Returns the newest event up to `index` for which `isMatch` is true.
  /// - Parameter types: the types of event to decode; all if empty.
  package func last(
    atOrBefore index: UInt64, types: Set<EventType> = [],
    where isMatch: (RecordedEvent) throws -> Bool = { _ in true }
  ) throws -> RecordedEvent? {
    var found: RecordedEvent?
    try readBackwards(from: index, types: types) { events in
      found = try events.last(where: isMatch)
      return found == nil
    }
    return found
  }

  /// Calls `body` with blocks of events, the newest and smallest block first, until it returns
  /// false. Within a block, events are in order.
  /// - Parameters:
  ///   - oldest: the first index to read.
  ///   - types: the types of event to decode; all if empty.
  ///   - nodes: the nodes whose events are decoded; nil for all events.
  func readBackwards(
    from index: UInt64, downTo oldest: UInt64 = 1, types: Set<EventType>, nodes: [NodeID]? = nil,
    _ body: ([RecordedEvent]) throws -> Bool
  ) throws {
    let sieve = EventSieve(types: types, nodes: nodes)
    let oldest = max(first, oldest)
    var end = min(index, head)
    var size: UInt64 = 64
    while end >= oldest, end > 0 {
      let start = max(oldest, end >= size ? end - size + 1 : 1)
      guard try body(block(start...end, sieve)) else { return }
      end = start - 1
      size = min(size * 2, 16_384)
    }
  }

  /// Returns the oldest event of a range that passes a sieve, and for which `isMatch` is true.
  func oldest(
    from: UInt64, through last: UInt64, passing sieve: EventSieve,
    where isMatch: (RecordedEvent) -> Bool
  ) throws -> RecordedEvent? {
    var start = from
    var size: UInt64 = 64
    while start <= last {
      let end = min(last, start + size - 1)
      if let found = try block(start...end, sieve).first(where: isMatch) { return found }
      start = end + 1
      size = min(size * 2, 16_384)
    }
    return nil
  }

  /// Reads a block of events. The parts of a large one are read in parallel.
  private func block(_ range: ClosedRange<UInt64>, _ sieve: EventSieve) throws -> [RecordedEvent] {
    let parts = range.count < 8192 ? 1 : 4
    let length = UInt64((range.count + parts - 1) / parts)
    let found = Mutex([Result<[RecordedEvent], any Error>?](repeating: nil, count: parts))
    DispatchQueue.concurrentPerform(iterations: parts) { part in
      let start = range.lowerBound + UInt64(part) * length
      let result = Result {
        try events(from: start, through: min(start + length - 1, range.upperBound), sieve)
      }
      found.withLock { $0[part] = result }
    }
    return try found.withLock { $0 }.flatMap { try $0?.get() ?? [] }
  }

  private func events(
    from start: UInt64, through end: UInt64, _ sieve: EventSieve
  ) throws -> [RecordedEvent] {
    var events: [RecordedEvent] = []
    try forEachEvent(from: start, through: end, passing: sieve) {
      events.append($0)
      return true
    }
    return events
  }

  // MARK: States

  /// Whether the state at an index can be computed. It cannot if earlier events are missing and no
  /// state is stored.
  package func knowsState(at index: UInt64) throws -> Bool {
    try first == 1
      || source.checkpoint(atOrBefore: index).map { $0.lastIndex + 1 >= first }
        ?? false
  }

  /// Returns whether a stored state saves folding some of the events between two indexes.
  func hasStoredState(after start: UInt64, through last: UInt64) throws -> Bool {
    try source.storedStateIndex(atOrBefore: last) ?? 0 > start
  }

  /// Explains why no state is known.
  package var unknownStateReason: String {
    "\(source.name) begins at index \(first) and holds no state before it; ask for an export "
      + "without --range"
  }

  /// Returns the state after the event at an index; 0 is the state before the first event. It omits
  /// the executed commands, which no view shows and which would be most of it.
  /// - Throws: `HistoryQueryError` if the history does not cover the index.
  package func state(at index: UInt64) throws -> Cluster {
    guard index <= head else { throw missing(index) }
    var state = Cluster(remembersCommands: false)
    if index > 0, let stored = try source.checkpoint(atOrBefore: index), stored.lastIndex <= index {
      state = stored
    }
    guard state.lastIndex + 1 >= first else {
      throw HistoryQueryError(
        "the state at index \(index) is not known: \(unknownStateReason)", .damaged)
    }
    guard state.lastIndex < index else { return state }
    try fold(&state, through: index)
    return state
  }

  /// Applies the events after `state` through `index`.
  package func fold(_ state: inout Cluster, through index: UInt64) throws {
    var folded = state
    state = Cluster()
    try forEachEvent(from: folded.lastIndex + 1, through: index) { recorded in
      try Self.apply(recorded, to: &folded)
      return true
    }
    state = folded
  }

  package static func apply(_ recorded: RecordedEvent, to state: inout Cluster) throws(HistoryError)
  {
    if let problem = state.evolve(recorded) {
      throw HistoryError(index: problem.index, text: problem.description, isContradiction: true)
    }
  }

  /// Calls `body` with each event and the states before and after it, until it returns false.
  ///
  /// The two states are folded separately: copying one at every event would cost more than applying
  /// every event twice.
  package func walk(
    from: UInt64, through: UInt64,
    _ body: (_ event: RecordedEvent, _ before: Cluster, _ after: Cluster) throws -> Bool
  ) throws {
    guard from <= min(through, head) else { return }
    var before = try state(at: from - 1)
    var after = before
    try forEachEvent(from: from, through: through) { recorded in
      try Self.apply(recorded, to: &after)
      guard try body(recorded, before, after) else { return false }
      try Self.apply(recorded, to: &before)
      return true
    }
  }

  private func missing(_ index: UInt64) -> HistoryQueryError {
    if index > head { return HistoryQueryError("index \(index) is after HEAD, which is \(head)") }
    return HistoryQueryError(
      "index \(index) is before history, which begins here at index \(first)", .damaged)
  }
}
