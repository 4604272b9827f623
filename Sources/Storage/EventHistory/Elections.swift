// Elections and the gaps before them. Without a leader nothing is recorded, so the election that
// ends such a time is its only trace.

import Basics
import Membership

extension EventHistory {
  /// Returns the elections among the last `searchLimit` events up to an index, newest first, and
  /// the first index searched.
  func elections(through index: UInt64) throws -> (found: [RecordedEvent], start: UInt64) {
    let end = min(index, head)
    let start = max(first, end > Self.searchLimit ? end - Self.searchLimit + 1 : 1)
    var found: [RecordedEvent] = []
    try readBackwards(from: end, downTo: start, types: [.leaderElected]) { events in
      found += events.reversed()
      return true
    }
    return (found, start)
  }

  /// Returns the time between the last event and an election; nil below 10 s. Without a
  /// quorum nothing is recorded, so this gap may be the only trace of an outage.
  static func quietPeriod(from last: Timestamp, to election: Timestamp) -> Duration? {
    let gap = election - last
    return gap >= .seconds(10) ? gap : nil
  }

  /// Returns the last event before an election and the time between them; nil if there was
  /// no long gap, or no leader before it.
  func recordingGap(
    before election: RecordedEvent
  ) throws -> (last: RecordedEvent, time: Duration)? {
    guard election.index > first else { return nil }
    let last = try event(at: election.index - 1)
    guard
      let time = Self.quietPeriod(from: last.envelope.time, to: election.envelope.time),
      try knowsState(at: last.index), try state(at: last.index).leader != nil
    else { return nil }
    return (last, time)
  }

  /// Returns the newest gap before one of the last 20 elections.
  func lastRecordingGap(through state: Cluster) throws -> (election: RecordedEvent, words: String)?
  {
    for election in try elections(through: state.lastIndex).found.prefix(20) {
      guard case .leaderElected(let elected) = election.envelope.event,
        let (last, time) = try recordingGap(before: election)
      else { continue }
      return (
        election,
        "between \(Why.position(last.index, last.envelope.time)) and index \(election.index) "
          + "(\(election.envelope.time.rfc3339), \(state.name(of: elected.node)) elected) nothing "
          + "was recorded: for those \(roundedDuration(time)) there may have "
          + "been no leader"
      )
    }
    return nil
  }
}
