// When a replica does its periodic work.

import Basics
import Raft

extension Machine.Options {
  /// Sets the timers that both Raft groups use.
  mutating func useReplicaTimers() {
    // Links are up within about 50 ms, so nodes that start together can elect a leader soon.
    firstElectionDelay = 100_000_000
    // Heartbeats are most of an idle node's work, and TCP repeats those that are lost.
    heartbeatInterval = max(heartbeatInterval, electionTimeout / 4)
    alignsHeartbeats = true
    adaptsToLoad = true
    toleratesSlowDisks = true
  }
}

// Raft counts in nanoseconds, and the replicas in instants.
extension Machine {
  /// When `tick` is due at the latest.
  var nextTick: Instant { Instant(nanoseconds: deadline) }

  /// Returns when a peer was last heard from; nil if it was not.
  func contactTime(of peer: PeerID) -> Instant? { lastContact(of: peer).map(Instant.init) }
}

extension Progress {
  /// When the member was last heard from; the clock's origin if it was not.
  var contactTime: Instant { Instant(nanoseconds: lastContact ?? 0) }
}
