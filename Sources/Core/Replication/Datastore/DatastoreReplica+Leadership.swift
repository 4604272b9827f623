// Follows who leads the datastore, and hands leadership to the node that should have it.

import Basics
import Datastore
package import Raft

extension DatastoreReplica {
  mutating func followLeadership() {
    let current = ObservedLeadership(term: raft.term, leader: raft.leader, leads: isLeader)
    guard current != knownLeadership else { return }
    if current.leader != knownLeadership.leader { leaderSince = now }
    if current.leader != nil { hadLeader = true }
    knownLeadership = current
    effects.leadershipChanged = true
    // The new leader may lack requests that the old one received.
    submissions.mustResend = !submissions.sent.isEmpty
    submissions.retryAt = .zero
    submissions.sessionDue = .zero
    reads.restart()
    endingLeases = []
    // A lease never ends early: the new leader gives each its full time.
    if current.leads { for id in leaseStarts.keys { leaseStarts[id] = now } }
  }

  /// Returns the voter that should lead next.
  /// - Parameter candidates: The nodes to choose from; nil for all.
  package func successor(among candidates: [PeerID]? = nil) -> PeerID? {
    guard isLeader else { return nil }
    return raft.progress.filter {
      $0.id != node && candidates?.contains($0.id) ?? true && raft.configuration.isVoter($0.id)
        && !$0.abstains && !peers.unfitDisks.contains($0.id)
        && $0.state == .replicate && now < $0.contactTime + electionTimeout
    }.max { $0.match < $1.match }?.id
  }

  mutating func handOver() {
    if let target = successor() { stepRaft(.transferLeader(to: target)) }
  }

  /// Hands over to the preferred leader, or to any voter if the disk here is unfit. Attempts are
  /// spaced out, since a failed one blocks writes for an election timeout.
  mutating func handOverIfDue() {
    guard isLeader, now >= nextHandOver else { return }
    nextHandOver = now + electionTimeout
    let preferred = preferredLeader.flatMap { $0 == node ? nil : successor(among: [$0]) }
    guard let target = preferred ?? (isDiskUnfit ? successor() : nil) else { return }
    nextHandOver = now + electionTimeout * 10
    stepRaft(.transferLeader(to: target))
  }
}
