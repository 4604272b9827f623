// Reads events with their effects, which takes the states before and after each of them. A reader
// that follows a log continues from the last states.

import EventLog
import Membership
import Raft

/// Reads the events of one history that match a filter.
package struct EventReader {
  /// The states before and after the last event read; nil if unknown.
  private var states: (before: Cluster, after: Cluster)?
  /// The last index read.
  private var lastIndex: UInt64 = 0
  /// Rules out events for the present filter; nil if all are read.
  private var sieve: EventSieve?

  package init() {}

  /// Calls `body` with each matching event up to and including `index`, in order.
  ///
  /// - Parameters:
  ///   - limit: the maximum number of events: the newest ones or, unless `newest`, the first ones.
  ///     Without a limit no events are kept in memory.
  ///   - reversed: whether the newest event comes first.
  /// - Throws: `HistoryError` if an event cannot be understood or contradicts earlier ones;
  ///   `LogError` if the log cannot be read; any error of `body`.
  package mutating func lines(
    _ filter: EventFilter, of history: EventHistory, through index: UInt64? = nil,
    limit: Int = .max, newest: Bool = true, reversed: Bool = false,
    _ body: (EventLine) throws -> Void
  ) throws {
    let last = min(index ?? history.head, filter.to)
    let from = max(filter.from, history.first)
    guard limit > 0, from <= last else { return }
    sieve = try Self.sieve(for: filter, history, from...last)
    if !reversed, limit == .max || !newest {
      var count = 0
      return try read(filter, history, from: from, through: last) { line in
        try body(line)
        count += 1
        return count < limit
      }
    }
    try readBackwards(filter, history, from...last, limit, reversed, body)
  }

  /// Returns nil if a sieve would save nothing: without stored states, all events are folded.
  private static func sieve(
    for filter: EventFilter, _ history: EventHistory, _ range: ClosedRange<UInt64>
  ) throws -> EventSieve? {
    guard !filter.types.isEmpty || filter.node != nil,
      try history.hasStoredState(after: range.lowerBound, through: range.upperBound)
    else { return nil }
    guard let name = filter.node else { return EventSieve(types: filter.types) }
    // The events themselves report a damage, after the lines before it.
    guard let state = try? history.state(at: range.upperBound) else { return nil }
    let named =
      state.nodes.filter { $0.name == name }.map(\.id)
      + state.departed.filter { $0.name == name }.map(\.node)
    return EventSieve(types: filter.types, nodes: named + [NodeID(name)].compactMap(\.self))
  }

  /// Reads backwards in blocks, so that the newest events are found without folding a whole long
  /// log.
  private mutating func readBackwards(
    _ filter: EventFilter, _ history: EventHistory, _ range: ClosedRange<UInt64>, _ limit: Int,
    _ reversed: Bool, _ body: (EventLine) throws -> Void
  ) throws {
    var blocks: [[EventLine]] = []
    var count = 0
    var end = range.upperBound
    var size = UInt64(filter.matchesAll ? max(1, min(limit, 4096)) : 4096)
    while true {
      let start = end - range.lowerBound < size ? range.lowerBound : end - size + 1
      var block: [EventLine] = []
      let room = limit - count
      try read(filter, history, from: start, through: end) { line in
        block.append(line)
        if block.count >= 2 * min(room, 1 << 20) { block.removeFirst(block.count - room) }
        return true
      }
      if block.count > room { block.removeFirst(block.count - room) }
      count += block.count
      if reversed { for line in block.reversed() { try body(line) } } else { blocks.append(block) }
      guard count < limit, start > range.lowerBound else { break }
      end = start - 1
      // Blocks grow, because without a stored state each one folds everything before it.
      size = max(4096, min(size * 2, 1 << 17))
    }
    for block in blocks.reversed() { for line in block { try body(line) } }
  }

  private mutating func read(
    _ filter: EventFilter, _ history: EventHistory, from: UInt64, through last: UInt64,
    _ body: (EventLine) throws -> Bool
  ) throws {
    guard let sieve else { return try fold(filter, history, from: from, through: last, body) }
    try history.forEachRun(in: from...last, passing: sieve) { run in
      var continues = true
      try fold(filter, history, from: run.lowerBound, through: run.upperBound) { line in
        continues = try body(line)
        return continues
      }
      return continues
    }
  }

  /// Returns the states after an index, from the last ones if no stored state is nearer; nil if
  /// they are unknown.
  private mutating func takeStates(at index: UInt64, of history: EventHistory) throws -> (
    before: Cluster, after: Cluster
  )? {
    if lastIndex == index, states != nil { return states.take() }
    if var state = states.take()?.after, lastIndex < index,
      try !history.hasStoredState(after: lastIndex, through: index)
    {
      try history.fold(&state, through: index)
      return (state, state)
    }
    guard try history.knowsState(at: index) else { return nil }
    let state = try history.state(at: index)
    return (state, state)
  }

  private mutating func fold(
    _ filter: EventFilter, _ history: EventHistory, from: UInt64, through last: UInt64,
    _ body: (EventLine) throws -> Bool
  ) throws {
    var states = try takeStates(at: from - 1, of: history)
    let empty = Cluster(remembersCommands: false)
    var done = from - 1
    defer {
      self.states = states
      lastIndex = done
    }
    try history.forEachEvent(from: from, through: last) { recorded, hash in
      guard states != nil else {
        done = recorded.index
        guard filter.matches(recorded, before: empty, after: empty) else { return true }
        return try body(EventLine(recorded, hash: hash.description))
      }
      var continues = true
      try EventHistory.apply(recorded, to: &states!.after)
      if filter.matches(recorded, before: states!.before, after: states!.after) {
        continues = try body(
          EventLine(
            recorded, hash: hash.description, before: states!.before,
            after: states!.after))
      }
      try EventHistory.apply(recorded, to: &states!.before)
      done = recorded.index
      return continues
    }
  }
}
