// Finds when availability changed. History is searched backwards in growing blocks, each folded
// once, so recent changes are found quickly.

import Membership
import Projections

extension EventHistory {
  /// The types of event that can change availability.
  static let availabilityTypes = EventType.changing([.datastoreRoles, .health, .endpoints])

  /// Returns the newest event up to an index that changed availability.
  func lastChange(
    ofAvailabilityAtOrBefore index: UInt64,
    where differs: (_ before: HighAvailability, _ after: HighAvailability) -> Bool = {
      $0.canLose != $1.canLose || $0.isHighlyAvailable != $1.isHighlyAvailable
        || $0.quorumHeld != $1.quorumHeld
    }
  ) throws -> RecordedEvent? {
    try lastChanges(
      atOrBefore: index, types: Self.availabilityTypes, of: { HighAvailability($0) },
      where: { differs($0, $1) ? [0] : [] }, until: { found, _ in !found.isEmpty })[0]
  }

  /// Returns the events that ended high availability among the last `searchLimit` up to an index,
  /// and the first index searched.
  func losses(through index: UInt64) throws -> (found: [RecordedEvent], start: UInt64) {
    let end = min(index, head)
    let start = max(first, end > Self.searchLimit ? end - Self.searchLimit + 1 : 1)
    guard start <= end, try knowsState(at: start - 1) else { return ([], end + 1) }
    var count = 0
    let found = try changes(
      in: start...end, types: Self.availabilityTypes,
      of: { HighAvailability.recorded($0).verdict.isHighlyAvailable }
    ) { (before: Bool, after: Bool) -> [Int] in
      guard before, !after else { return [] }
      count += 1
      return [count]
    }
    return (found.sorted { $0.key < $1.key }.map(\.value), start)
  }

  /// Returns, for each value that ever changed, the newest event up to an index that changed it.
  /// - Parameters:
  ///   - types: the types of event that can change the values.
  ///   - view: returns the values of a state.
  ///   - changed: returns the keys of the values that differ.
  ///   - isEnough: whether to stop, given all changes found after an index.
  func lastChanges<View, Key: Hashable>(
    atOrBefore index: UInt64, types: Set<EventType>, of view: (Cluster) -> View,
    where changed: (_ before: View, _ after: View) -> [Key],
    until isEnough: ([Key: RecordedEvent], _ after: UInt64) -> Bool
  ) throws -> [Key: RecordedEvent] {
    var found: [Key: RecordedEvent] = [:]
    var end = min(index, head)
    var size: UInt64 = 64
    while !isEnough(found, end), let newest = try last(atOrBefore: end, types: types) {
      end = newest.index
      let start = try blockStart(before: end, size: size)
      guard try knowsState(at: start - 1) else { break }
      found.merge(
        try changes(in: start...end, types: types, of: view, where: changed)
      ) { newer, _ in newer }
      guard start > first else { break }
      end = start - 1
      size = min(size * 4, 16_384)
    }
    return found
  }

  /// Returns where a block of about `size` events begins: after a nearby stored state if there is
  /// one, since everything after it is folded anyway.
  private func blockStart(before end: UInt64, size: UInt64) throws -> UInt64 {
    let start = max(first, end >= size ? end - size + 1 : 1)
    guard start > 1 else { return start }
    if let stored = try source.storedStateIndex(atOrBefore: start - 1), stored + 1 >= first {
      return stored + 1
    }
    return first == 1 ? 1 : end
  }

  /// Returns, for each value, the last event in the range that changed it.
  private func changes<View, Key: Hashable>(
    in range: ClosedRange<UInt64>, types: Set<EventType>, of view: (Cluster) -> View,
    where changed: (_ before: View, _ after: View) -> [Key]
  ) throws -> [Key: RecordedEvent] {
    var found: [Key: RecordedEvent] = [:]
    var state = try state(at: range.lowerBound - 1)
    var before = view(state)
    try forEachEvent(from: range.lowerBound, through: range.upperBound) { recorded in
      try Self.apply(recorded, to: &state)
      guard types.contains(recorded.envelope.event.type) else { return true }
      let after = view(state)
      for key in changed(before, after) { found[key] = recorded }
      before = after
      return true
    }
    return found
  }
}
