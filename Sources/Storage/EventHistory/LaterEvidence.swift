// What only later events reveal about a moment: a node is suspected only after a delay, and without
// a leader nothing is recorded at all.

package import Basics
package import Membership

/// What later events reveal about a moment.
package struct LaterEvidence: Sendable {
  /// The voters that were out of contact, with the events that recorded it, in the order of the
  /// log.
  package var unreachableVoters: [(node: NodeID, event: RecordedEvent)] = []
  /// A description of a time without a leader; nil if none is known.
  package var leaderGap: String?
}

extension EventHistory {
  /// Returns what later events reveal about a moment.
  /// - Parameters:
  ///   - state: the state after the last event before the moment.
  ///   - moment: the time in question.
  package func laterEvidence(of state: Cluster, at moment: Timestamp) throws -> LaterEvidence {
    var found = LaterEvidence()
    let delay = state.policy.suspectDelay
    try forEachEvent(from: state.lastIndex + 1, through: head) { recorded in
      let at = recorded.envelope.time
      if recorded.index == state.lastIndex + 1, moment > state.lastTime, at > moment,
        case .leaderElected(let elected) = recorded.envelope.event,
        let (last, time) = try recordingGap(before: recorded)
      {
        found.leaderGap =
          "nothing was recorded between \(Why.position(last.index, last.envelope.time)) and index "
          + "\(recorded.index) (\(at.rfc3339), \(state.name(of: elected.node)) elected): in "
          + "those \(roundedDuration(time)) there was no leader for a time"
      }
      guard at - delay <= moment else { return false }
      if case .nodeSuspected(let suspected) = recorded.envelope.event,
        state.healthyVoters.contains(suspected.node)
      {
        found.unreachableVoters.append((suspected.node, recorded))
      }
      return true
    }
    return found
  }
}
