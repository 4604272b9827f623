// Decides whether the next node can be restarted, from the status of agents of any release.

import Membership
import PlainText
import Projections

/// The availability in the answer to `GET /v1/status?format=json`.
package struct AvailabilityAnswer: Decodable, Sendable {
  private var leader: String?
  private var confirmed: Bool
  private var uncounted: [String]
  private var pending: String?
  private var datastore: DatastoreCondition?

  /// Why no further node should be restarted yet; nil once the datastore is healthy and every
  /// voter counts. Clusters with one or two control-plane nodes tolerate no failure, so high
  /// availability is not required.
  package var obstacle: String? {
    if let obstacle = datastore?.obstacle { return obstacle }
    guard leader != nil, confirmed else { return "no leader has confirmed the state yet" }
    guard uncounted.isEmpty else {
      return "\(joinedList(uncounted, "and")) \(uncounted.count == 1 ? "does" : "do") not count now"
    }
    return pending
  }
}
