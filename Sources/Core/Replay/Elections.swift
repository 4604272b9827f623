// Elections and the gaps before them. Without a leader nothing is recorded, so the election that
// ends such a time, and the notes after it, are its only trace.

import Basics
import Membership
import Projections

extension EventHistory {
  /// Returns the elections among the last `searchLimit` events up to an index, newest first, and
  /// the first index searched.
  func elections(through index: UInt64, types: Set<EventType> = [.leaderElected]) throws -> (
    found: [RecordedEvent], start: UInt64
  ) {
    let end = min(index, head)
    let start = max(first, end > Self.searchLimit ? end - Self.searchLimit + 1 : 1)
    var found: [RecordedEvent] = []
    try readBackwards(from: end, downTo: start, types: types) { events in
      found += events.reversed()
      return true
    }
    return (found, start)
  }

  /// Returns the gap that an election or a recovery ends; nil if none, or if nobody led before.
  func gap(endedBy end: RecordedEvent) throws -> LaterEvidence.Gap? {
    guard end.index > first,
      let gap = try laterEvidence(for: end.index...end.index).gap(endedBy: end.index),
      try knowsState(at: end.index - 1), try state(at: end.index - 1).leader != nil
    else { return nil }
    return gap
  }

  /// Returns the newest gap before one of the last 20 elections and recoveries.
  func lastGap(through state: Cluster) throws -> LaterEvidence.Gap? {
    let ends = try elections(through: state.lastIndex, types: [.leaderElected, .clusterRecovered])
    for end in ends.found.prefix(20) {
      if let gap = try gap(endedBy: end) { return gap }
    }
    return nil
  }
}

extension LaterEvidence.Gap {
  /// What is known about it, with its length.
  var sentence: String { "\(words), for \(isOutage ? "" : "up to ")\(roundedDuration(to - from))" }
}
