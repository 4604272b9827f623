// Finds who reported a node as suspected. The state keeps only the time of the suspicion. The event
// with that time is found by binary search, since time never goes back in the log.

import Basics
package import EventLog
package import Membership
package import Projections
import Replication

extension Suspicion {
  /// Returns the events behind all suspicions in a state, except those that cannot be found.
  package static func all(_ state: Cluster, in log: EventLog) -> [NodeID: Suspicion] {
    var found: [NodeID: Suspicion] = [:]
    for member in state.controlPlane {
      guard let since = member.suspectedSince else { continue }
      found[member.id] = find(member.id, since: since, through: state.lastIndex, in: log)
    }
    return found
  }

  private static func find(
    _ node: NodeID, since: Timestamp, through last: UInt64, in log: EventLog
  ) -> Suspicion? {
    func event(_ index: UInt64) -> RecordedEvent? {
      log.entries(from: index, to: index + 1, maxBytes: 1)?.first.flatMap {
        try? RecordedEvent(decoding: $0)
      }
    }
    var low = log.firstIndex
    var high = last
    while low < high {
      let middle = low + (high - low) / 2
      guard let time = event(middle)?.envelope.time else { return nil }
      if time < since { low = middle + 1 } else { high = middle }
    }
    while low <= last, let recorded = event(low), recorded.envelope.time == since {
      if case .nodeSuspected(let suspected) = recorded.envelope.event, suspected.node == node {
        return Suspicion(index: recorded.index, by: recorded.envelope.actor)
      }
      low += 1
    }
    return nil
  }
}
