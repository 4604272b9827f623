// Reads the triggers for a node's hooks from its log, by index.

package import EventLog
import Membership
import Replay

/// Keeps the states around the last event, so that reading on does not replay earlier events.
struct HookReader {
  private var states: (before: Cluster, after: Cluster)?

  /// Returns the first event after `handled` that triggers hooks.
  /// - Returns: the index of the event and its triggers; `through` and no triggers if there is
  ///   none.
  /// - Throws: `HistoryError`, `LogError`.
  mutating func next(
    after handled: UInt64, through: UInt64, of log: EventLog, _ context: HookContext
  ) throws -> (index: UInt64, triggers: [HookTrigger]) {
    guard handled < through else { return (handled, []) }
    let history = EventHistory(LogSource(log, applied: through))
    if states?.before.lastIndex != handled {
      let state = try history.state(at: handled)
      states = (state, state)
    }
    var found: (index: UInt64, triggers: [HookTrigger])?
    try history.forEachEvent(from: handled + 1, through: through) { recorded in
      guard var (before, after) = states else { return false }
      states = nil
      try Self.apply(recorded, to: &after)
      let triggers = try context.triggers(recorded, before: before, after: after) {
        try history.source.chainHash(at: recorded.index)?.description ?? ""
      }
      if !triggers.isEmpty { found = (recorded.index, triggers) }
      try Self.apply(recorded, to: &before)
      states = (before, after)
      return found == nil
    }
    return found ?? (through, [])
  }

  private static func apply(
    _ recorded: RecordedEvent, to state: inout Cluster
  ) throws(HistoryError) {
    if let problem = state.evolve(recorded) {
      throw HistoryError(index: problem.index, text: problem.description)
    }
  }
}

extension HookLedger {
  /// Keeps the remaining triggers of a log that the node gives up.
  /// - Throws: `HistoryError`, `LogError`.
  package mutating func keep(
    _ log: EventLog, after handled: UInt64, through: UInt64, _ context: HookContext
  ) throws {
    var reader = HookReader()
    var last = handled
    while last < through {
      let (index, triggers) = try reader.next(after: last, through: through, of: log, context)
      for trigger in triggers { add(trigger) }
      last = index
    }
    self.handled = last
  }

  /// Keeps the difference between the server list that a worker's hooks know and the newest one.
  package mutating func keep(
    _ known: EndpointsAnswer, _ latest: EndpointsAnswer, _ context: HookContext
  ) {
    if let trigger = context.endpointsChanged(known, latest) { add(trigger) }
    list = latest
  }
}
