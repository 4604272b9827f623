// When a replica does its periodic work.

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
  }
}
