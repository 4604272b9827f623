// Reads the incidents of a part of a log. It begins at the last calm moment before that part.
// Outside the part, it skips from one event that can change an unsettled incident to the next.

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
    try skip(in: history, toward: index) { _ in true }
    // An outage is recorded after the election that ends it, however late that is.
    let next = try limit.map { try history.firstIndex($0 + .milliseconds(1)) } ?? .max
    guard let limit, next <= history.head else {
      try read(history)
      return
    }
    let end = try history.event(at: next).envelope.time + Self.longestRecordingDelay
    try read(history, through: history.head) { $0.state.lastTime <= end }
    try skip(in: history, toward: history.head) { $0.tracker.isUnsettled(through: limit) }
    try read(history, through: history.head) { $0.tracker.isUnsettled(through: limit) }
  }

  /// How long after its beginning a leader records a trouble at the latest.
  private static let longestRecordingDelay = Duration.seconds(600)

  /// How many events are folded at most until a reader looks again whether it can skip some.
  private static let longestStride: UInt64 = 1024

  /// The incidents, by id.
  package var incidents: [Incident] { tracker.incidents.filter { $0.endIndex ?? .max > forgotten } }

  /// Reads the events that a longer history of the same log has in addition.
  package mutating func read(_ history: EventHistory) throws {
    try read(history, through: history.head) { _ in true }
  }

  /// Leaves out the incidents that ended until an index.
  package mutating func forget(endedThrough index: UInt64) {
    forgotten = max(forgotten, index)
    tracker.forget(endedThrough: forgotten)
  }

  /// Moves on to the last stored state up to an index, or further. Incidents that begin and end on
  /// the way may be left out.
  private mutating func skip(
    in history: EventHistory, toward index: UInt64, while goesOn: (Self) -> Bool
  ) throws {
    let index = min(index, history.head)
    guard try history.hasStoredState(after: state.lastIndex, through: index),
      let goal = try history.source.checkpoint(atOrBefore: index)
    else { return }
    // The events that are folded between two tries. It grows while the tries gain nothing.
    var stride: UInt64 = 1
    while state.lastIndex < goal.lastIndex, goesOn(self) {
      try read(history, through: min(state.lastIndex + stride, goal.lastIndex), while: goesOn)
      stride *= 2
      let last = state.lastIndex
      // A trouble that is open at the goal cannot be skipped.
      let stop = goal.troubles.open.first { $0.index > last }.map { $0.index - 1 } ?? goal.lastIndex
      let end = try tracker.watch(in: state).map {
        try history.lastIndex(after: last, through: stop, notDisturbing: $0)
      }
      guard let end, try history.hasStoredState(after: last, through: end) else {
        try read(history, through: end ?? last, while: goesOn)
        stride = min(stride, Self.longestStride)
        continue
      }
      let calm = try history.calmState(atOrBefore: end, knowing: last)
      guard calm.lastIndex > last else { continue }
      state = calm
      tracker.skip(to: calm)
      stride = 1
    }
  }

  private mutating func read(
    _ history: EventHistory, through last: UInt64, while goesOn: (Self) -> Bool
  ) throws {
    guard goesOn(self) else { return }
    try history.forEachEvent(from: state.lastIndex + 1, through: last) { recorded in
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

  /// Returns the index before the first event that disturbs a watch, or else `last`.
  fileprivate func lastIndex(
    after start: UInt64, through last: UInt64, notDisturbing watch: IncidentWatch
  ) throws -> UInt64 {
    let next = try lastStoredIndex(after: start, through: last, where: watch.isUndisturbed) + 1
    let sieve = EventSieve(types: IncidentWatch.types)
    let found = try oldest(from: next, through: last, passing: sieve, where: watch.isDisturbed)
    return found.map { $0.index - 1 } ?? last
  }

  /// Returns the index of the last stored state that meets a condition, or else `start`. The
  /// condition holds up to some index. The search costs the less, the nearer that is.
  private func lastStoredIndex(
    after start: UInt64, through last: UInt64, where holds: (Cluster) -> Bool
  ) throws -> UInt64 {
    var found = start
    var low = start
    var high = last + 1
    while low + 1 < high {
      let probe = low + min(low - start + 1, (high - low) / 2)
      if try hasStoredState(after: low, through: probe),
        let stored = try source.checkpoint(atOrBefore: probe), stored.lastIndex > low
      {
        guard holds(stored) else {
          high = stored.lastIndex
          continue
        }
        found = stored.lastIndex
      }
      low = probe
    }
    return found
  }

  /// Returns a state up to an index in which no incident is unsettled, or else the first state.
  /// - Parameter known: an index. Troubles that began until it do not count, and the search ends
  ///   there.
  fileprivate func calmState(atOrBefore index: UInt64, knowing known: UInt64 = 0) throws -> Cluster
  {
    var index = index
    var tries = 0
    while true {
      let state = try state(at: index)
      guard index >= first, index > known, let earlier = try unsettledEvent(in: state, after: known)
      else { return state }
      // Each try loads a state, so a long chain of incidents is crossed with growing jumps.
      tries += 1
      let jump: UInt64 = tries.isMultiple(of: 4) ? 1 << min(tries, 40) : 1
      index = max(first, known + 1, min(earlier, index + 1 - min(jump, index))) - 1
    }
  }

  /// Returns the index of an event whose incident may be unsettled in a state, if there is one.
  private func unsettledEvent(in state: Cluster, after known: UInt64) throws -> UInt64? {
    let times = state.controlPlane.flatMap { [$0.suspectedSince, $0.replicaLostSince] }
    let open =
      try state.troubles.open.map(\.index) + state.setup.failover.outages.values.map(\.index)
      + times.compactMap { try $0.map(firstIndex) }
    if let oldest = open.filter({ $0 > known }).min() { return oldest }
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
