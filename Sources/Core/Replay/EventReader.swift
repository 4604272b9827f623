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
    var states = self.states
    self.states = nil
    if lastIndex != from - 1 || states == nil {
      states = nil
      if try history.knowsState(at: from - 1) {
        let state = try history.state(at: from - 1)
        states = (state, state)
      }
    }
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
