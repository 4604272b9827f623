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

  /// Passes a tick to Raft, and renews a transfer of leadership that times out while its target is
  /// probably writing. On a slow disk, the target needs seconds to catch up and to store its vote.
  /// If writes went on meanwhile, it would depose this leader and still lose the election.
  mutating func tickRaft() {
    let target = raft.transferTarget
    stepRaft(.tick)
    guard let target else { return transferRenewals = 0 }
    // A target that is as slow as this node needs two writes to catch up, and one for its vote.
    let writingTime = min(slowDiskDetector.lastSync, SlowDiskDetector.limit) * 3
    guard raft.transferTarget == nil, transferRenewals < 5 + Int(writingTime / electionTimeout),
      let progress = raft.progress(of: target),
      peers.connected.contains(target), !peers.unfitDisks.contains(target),
      // A target that has all entries campaigns, and answers only once its vote is stored.
      progress.match == raft.lastIndex || now < progress.contactTime + electionTimeout
    else { return }
    transferRenewals += 1
    stepRaft(.transferLeader(to: target))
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
