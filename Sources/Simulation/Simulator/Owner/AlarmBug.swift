/// A bug planted between a fault and the cluster's owner. `OutsideObserver` must find each.
package enum AlarmBug: String, Sendable, CaseIterable {
  /// Planned work excuses an absence without a deadline.
  case excusesForEver
  /// While the owner waits for an all-clear, no further alarm is sent.
  case tellsOnce
  /// While the log's time is ahead of the clock, all trouble counts as planned.
  case trustsLogTime
  /// Only an election makes a time of the past unknown.
  case trustsSilence
  /// No all-clear follows the news of a lost quorum.
  case endsNoLossOfQuorum
  /// A leader with a quorum pings, whether or not the datastore takes writes.
  case pingsWithoutWrites
  /// `health` asks only for a leader.
  case asksOnlyForLeader
  /// Planned work excuses nothing.
  case excusesNothing
}
