// The first line of status while the cluster or its datastore cannot commit anything.

package import Basics
package import Membership
import PlainText

extension StatusReport {
  /// Returns a line like `QUORUM LOST: 1 of 3 voters in contact, since 03:12Z (5m)`; nil if the
  /// cluster and its datastore can commit or if that is unknown.
  /// - Parameters:
  ///   - linked: the nodes with an open link to the answering node.
  ///   - now: the reference time for the duration.
  package func outage(linked: Set<NodeID>, now: Timestamp) -> String? {
    guard basis != .replayed, let observed = highAvailability.observed,
      highAvailability.unobserved.isEmpty, !highAvailability.quorumHeld
    else {
      guard let condition = datastoreCondition, !condition.available else { return nil }
      return "DATASTORE DOWN: Kubernetes can change nothing"
    }
    let voters = nodes.rows.filter { $0.datastoreRole == .voter }
    let inContact = voters.count { $0.isHere || linked.contains($0.id) }
    let found = "\(inContact) of \(counted(voters.count, "voter")) in contact"
    guard inContact > voters.count / 2 else { return "QUORUM LOST: " + found + since(now) }
    return observed.hasLeader
      ? "QUORUM LOST: \(found), \(observed.verdict.healthy.count) able to decide"
      : "NO LEADER: " + found + since(now)
  }

  private func since(_ now: Timestamp) -> String {
    guard case .local(let silence?) = basis else { return "" }
    let begin = (now - silence).rfc3339
    // The date is shown only if it is not today's.
    let day = now.rfc3339.prefix(10)
    let time = begin.hasPrefix(day) ? begin.dropFirst(11) : begin[...]
    return ", since \(time.prefix(time.count - 4))Z (\(Age(silence)))"
  }
}
