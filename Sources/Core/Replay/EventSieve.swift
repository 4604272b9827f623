// Decoding and folding take most of the time of a search. A sieve looks at an entry's bytes first.

import Membership
import Raft
import Replication

/// Rules out events by their type and their nodes.
struct EventSieve: Sendable {
  /// The types that pass; all if it is empty.
  var types: Set<EventType> = []
  /// An event passes if it is about one of these; nil lets all pass.
  var nodes: [NodeID]?

  /// Returns false only if the entry's event does not pass. An event of an unknown type passes, so
  /// that its reader reports it.
  func mayPass(_ entry: Entry) -> Bool {
    guard !types.isEmpty || nodes != nil, let type = Envelope.type(encoded: entry.payload) else {
      return true
    }
    guard types.isEmpty || types.contains(type) else { return false }
    return nodes?.contains { Self.has($0, entry.payload) } ?? true
  }

  func passes(_ event: Event) -> Bool {
    (types.isEmpty || types.contains(event.type))
      && nodes?.contains(where: event.nodes.contains) ?? true
  }

  /// The schema has each node's id as a `fixed64`: eight bytes, the lowest first.
  private static func has(_ node: NodeID, _ payload: [UInt8]) -> Bool {
    var lastBytes: UInt64 = 0
    for byte in payload {
      lastBytes = lastBytes >> 8 | UInt64(byte) << 56
      if lastBytes == node.rawValue { return true }
    }
    return false
  }
}

extension EventHistory {
  /// Calls `body` with the events of a range that pass a sieve, until it returns false.
  func forEachEvent(
    from: UInt64, through: UInt64, passing sieve: EventSieve,
    _ body: (RecordedEvent) throws -> Bool
  ) throws {
    guard from <= min(through, head) else { return }
    try source.forEach(from: from, through: min(through, head)) { entry in
      guard sieve.mayPass(entry) else { return true }
      let recorded = try Self.event(entry)
      return try !sieve.passes(recorded.envelope.event) || body(recorded)
    }
  }

  /// Calls `body` with ranges that have all events which pass a sieve, until it returns false.
  /// Events that lie close together share a range.
  func forEachRun(
    in range: ClosedRange<UInt64>, passing sieve: EventSieve,
    _ body: (ClosedRange<UInt64>) throws -> Bool
  ) throws {
    var run: ClosedRange<UInt64>?
    func endRun() throws -> Bool { try run.take().map(body) ?? true }
    do {
      try source.forEach(from: range.lowerBound, through: range.upperBound) { entry in
        if let open = run, entry.index - open.upperBound > 16 || open.count > 8192, try !endRun() {
          return false
        }
        if sieve.mayPass(entry) { run = (run?.lowerBound ?? entry.index)...entry.index }
        return true
      }
    } catch {
      // The events before a damaged one are still passed on.
      if try endRun() { throw error }
    }
    _ = try endRun()
  }
}
