// The first line of status while the cluster or its datastore cannot commit anything.

import Basics
import Membership

extension StatusReport {
  static func outage(_ facts: StatusFacts, _ availability: HighAvailability, _ nodes: NodeTable)
    -> String?
  {
    guard facts.basis != .replayed, let observed = availability.observed,
      availability.unobserved.isEmpty, !availability.quorumHeld
    else {
      guard let condition = facts.datastore, !condition.available else { return nil }
      return "DATASTORE DOWN: Kubernetes can change nothing"
    }
    let voters = nodes.rows.filter { $0.datastoreRole == .voter }
    let inContact = voters.count { $0.isHere || facts.linked.contains($0.id) }
    let found = "\(inContact) of \(counted(voters.count, "voter")) in contact"
    guard inContact > voters.count / 2 else { return "QUORUM LOST: " + found + since(facts) }
    return observed.hasLeader
      ? "QUORUM LOST: \(found), \(observed.verdict.healthy.count) able to decide"
      : "NO LEADER: " + found + since(facts)
  }

  private static func since(_ facts: StatusFacts) -> String {
    guard case .local(let silence?) = facts.basis else { return "" }
    let begin = (facts.now - silence).rfc3339
    // The date is shown only if it is not today's.
    let day = facts.now.rfc3339.prefix(10)
    let time = begin.hasPrefix(day) ? begin.dropFirst(11) : begin[...]
    return ", since \(time.prefix(time.count - 4))Z (\(Age(silence)))"
  }
}
