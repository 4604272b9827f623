import Membership
import Projections

/// Who has to take over what only a departing server has, and who would miss that server.
package enum HandoverRules {
  /// Returns the servers to ask, in order; none if the member has nothing to hand over.
  static func successors(of member: Member, in cluster: Cluster) -> [Member] {
    guard member.isActive, member.isControlPlane, cluster.setup.since != nil else { return [] }
    let others = cluster.controlPlane.filter { $0.id != member.id && !$0.record.isArbiter }
    let byAge = others.sorted { $0.joinIndex < $1.joinIndex }
    return byAge.filter { !$0.isSuspected } + byAge.filter(\.isSuspected)
  }

  /// Returns the workers that are out of contact, and may know no other server than this one.
  static func workers(strandedBy member: Member, in cluster: Cluster, _ health: ObservedHealth)
    -> [Member]
  {
    let absent = cluster.nodes.filter {
      $0.isActive && !$0.isControlPlane && !$0.record.hasNoNodeKey && !health.isInContact(with: $0)
    }
    return absent.filter { worker in
      cluster.controlPlane.allSatisfy { $0.id == member.id || $0.roleIndex > worker.roleIndex }
    }
  }

  /// Returns the reason with which a server says that it could not fetch something.
  package static func failure(_ error: any Error, on name: String) -> String {
    "on \(name), \(error)"
  }

  /// Returns whether a reason is such a failure. A server names it once, and then tries again.
  static func isFailure(_ reason: String) -> Bool { reason.hasPrefix("on ") }
}
