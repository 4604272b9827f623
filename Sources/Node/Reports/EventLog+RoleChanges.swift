// The state keeps only the index at which a node's role changed. The log has the time.

package import Basics
package import EventLog
package import Membership
import Replication

extension EventLog {
  /// Returns when members were last promoted or demoted. A member whose event cannot be read is
  /// left out, so that `status` still answers.
  package func roleChanges(in cluster: Cluster) -> [NodeID: Timestamp] {
    var times: [NodeID: Timestamp] = [:]
    for member in cluster.nodes where member.roleIndex > member.joinIndex {
      let entry = entries(from: member.roleIndex, to: member.roleIndex + 1, maxBytes: 1)?.first
      times[member.id] = entry.flatMap { try? RecordedEvent(decoding: $0) }?.envelope.time
    }
    return times
  }
}
