// Reads the events that reach back to a moment of the past.

package import Basics
package import Membership
package import Projections

extension EventHistory {
  /// How long after the next event, or after an election, a leader has recorded what was wrong.
  private static let recordingTime = Duration.seconds(45)

  /// Returns what held at a moment, as far as this history knows.
  /// - Parameters:
  ///   - state: the state after the last event up to the moment.
  ///   - moment: nil for the time of that event.
  package func past(of state: Cluster, at moment: Timestamp? = nil) throws -> PastAvailability {
    let later = try laterEvidence(for: state.lastIndex...state.lastIndex)
    return PastAvailability(state, at: moment ?? state.lastTime, later)
  }

  /// Returns the evidence about the states in a range, and the moments up to the next event.
  package func laterEvidence(for range: ClosedRange<UInt64>) throws -> LaterEvidence {
    var evidence = LaterEvidence()
    var previous: Timestamp?
    var horizon: Timestamp?
    let start = max(first, max(range.lowerBound, 1) - 1)
    try forEachEvent(from: start, through: head) { recorded in
      let time = recorded.envelope.time
      let type = recorded.envelope.event.type
      if recorded.index - 1 <= range.upperBound || Self.gapEnds.contains(type) {
        horizon = time + Self.recordingTime
      }
      guard let horizon, time <= horizon else { return false }
      if let previous { evidence.add(recorded, after: previous) }
      previous = time
      return recorded.index - 1 <= range.upperBound
        || recorded.index - range.upperBound < Self.searchLimit
    }
    return evidence
  }

  /// The types of event that end a time without a leader.
  static let gapEnds: Set<EventType> = [.leaderElected, .clusterRecovered, .clusterImported]
}
