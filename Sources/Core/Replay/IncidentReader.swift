// Reads the incidents of a part of a log. It begins at the last calm moment before that part, so
// its cost depends on the part and on the incidents that reach into it, not on the log's length.

package import Basics
import Membership
package import Projections

/// Follows the incidents of a history.
package struct IncidentReader: Sendable {
  private var tracker: IncidentTracker
  /// The state after the last event that was read.
  private var state: Cluster
  /// Incidents that ended until this index are left out.
  private var forgotten: UInt64

  /// Reads the incidents that are open, or that ended after an index.
  /// - Parameter limit: a time. Incidents that began after it may be missing or incomplete.
  /// - Throws: `HistoryQueryError` if the history holds no state.
  package init(_ history: EventHistory, after index: UInt64, until limit: Timestamp? = nil) throws {
    forgotten = index
    state = try history.calmState(atOrBefore: min(index, history.head))
    tracker = IncidentTracker(after: state)
    // An outage is recorded after the election that ends it, however late that is.
    let next = try limit.map { try history.firstIndex($0 + .milliseconds(1)) } ?? .max
    guard let limit, next <= history.head else {
      try read(history)
      return
    }
    let end = try history.event(at: next).envelope.time + Self.longestRecordingDelay
    try read(history) { $0.state.lastTime <= end || $0.tracker.isUnsettled(through: limit) }
  }

  /// How long after its beginning a leader records a trouble at the latest.
  private static let longestRecordingDelay = Duration.seconds(600)

  /// The incidents, by id.
  package var incidents: [Incident] { tracker.incidents.filter { $0.endIndex ?? .max > forgotten } }

  /// Reads the events that a longer history of the same log has in addition.
  package mutating func read(_ history: EventHistory) throws { try read(history) { _ in true } }

  /// Leaves out the incidents that ended until an index.
  package mutating func forget(endedThrough index: UInt64) {
    forgotten = max(forgotten, index)
    tracker.forget(endedThrough: forgotten)
  }

  private mutating func read(_ history: EventHistory, while goesOn: (Self) -> Bool) throws {
    try history.forEachEvent(from: state.lastIndex + 1, through: history.head) { recorded in
      try EventHistory.apply(recorded, to: &state)
      tracker.add(recorded, after: state)
      return goesOn(self)
    }
  }
}

extension EventHistory {
  /// Returns the incidents that lasted into a period, by their beginnings. Nil is an open end.
  package func incidents(from: Timestamp? = nil, to: Timestamp? = nil) throws -> [Incident] {
    let reader = try IncidentReader(self, after: (from.map(firstIndex) ?? first) - 1, until: to)
    return reader.incidents.filter { incident in
      let beganInTime = to.map { incident.began <= $0 } ?? true
      guard let from, let ended = incident.ended else { return beganInTime }
      return beganInTime && ended >= from
    }
    .sorted { ($0.began, $0.id) < ($1.began, $1.id) }
  }

  /// Returns the incident with an id, or the one in which the event with that index is a sign.
  package func incident(at index: UInt64) throws -> Incident? {
    let time = try event(at: index).envelope.time
    let found = try IncidentReader(self, after: index - 1, until: time).incidents
    return found.first { $0.id == index } ?? found.first { $0.hasSign(at: index) }
  }

  /// Returns a state up to an index in which no incident is unsettled, or else the first state.
  fileprivate func calmState(atOrBefore index: UInt64) throws -> Cluster {
    var index = index
    var tries = 0
    while true {
      let state = try state(at: index)
      guard index >= first, let earlier = try unsettledEvent(in: state) else { return state }
      // Each try loads a state, so a long chain of incidents is crossed with growing jumps.
      tries += 1
      let jump: UInt64 = tries.isMultiple(of: 4) ? 1 << min(tries, 40) : 1
      index = max(first, min(earlier, index + 1 - min(jump, index))) - 1
    }
  }

  /// Returns the index of an event whose incident may be unsettled in a state, if there is one.
  private func unsettledEvent(in state: Cluster) throws -> UInt64? {
    let times = state.controlPlane.flatMap { [$0.suspectedSince, $0.replicaLostSince] }
    let open =
      try state.troubles.open.map(\.index) + state.setup.failover.outages.values.map(\.index)
      + times.compactMap { try $0.map(firstIndex) }
    if let oldest = open.min() { return oldest }
    var ending: UInt64?
    let next = try event(at: min(state.lastIndex + 1, head)).envelope.time
    let recent = try firstIndex(next - Incident.settleTime)
    try forEachEvent(from: recent, through: state.lastIndex) { recorded in
      if IncidentTracker.reachesAhead(recorded.envelope.event.type) { ending = recorded.index }
      return ending == nil
    }
    return ending
  }
}
