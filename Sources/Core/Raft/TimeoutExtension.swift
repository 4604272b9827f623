// Longer timeouts while machines are overloaded.

/// How much longer than the election timeout a follower waits for its leader, and a leader for its
/// followers.
///
/// Each delay adds one timeout, which wears off within ten. The first one does not count, so a
/// single pause does not slow down the next failover. The sum stays below twice the longest delay.
struct TimeoutExtension: Sendable {
  /// The number of timeouts within which one delay is forgotten.
  private static let memory: UInt64 = 10
  /// The most timeouts that are added.
  private static let limit: UInt64 = 4

  private let timeout: UInt64
  /// When all delays are forgotten.
  private var end: UInt64 = 0
  private var longestDelay: UInt64 = 0
  /// Until then, further delays have the same cause as the last one.
  private var sameDelayEnd: UInt64 = 0

  init(timeout: UInt64) { self.timeout = timeout }

  /// Notes that a node was alive, but slow.
  mutating func note(delay: UInt64, at now: UInt64) {
    longestDelay = now < end ? max(longestDelay, delay) : delay
    guard now >= sameDelayEnd else { return }
    sameDelayEnd = now + timeout / 2
    let step = Self.memory * timeout
    end = min(max(end, now) + step, now + (Self.limit + 1) * step)
  }

  /// Returns the time to add to a timeout that begins then.
  func extra(at time: UInt64) -> UInt64 {
    let sum = (end - min(end, time)) / Self.memory
    return min(sum - min(sum, timeout), 2 * longestDelay)
  }
}

extension Machine {
  /// When a leader checks its quorum, and any other node stops waiting.
  ///
  /// A candidate's wait never grows. Without a `Candidacy`, it also limits how long a vote counts,
  /// and a node that may have forgotten its vote relies on that limit.
  var timeoutEnd: UInt64 {
    let usual = roleState.isLeader ? options.electionTimeout : campaignWait
    let end = electionTimerStart.addingSaturated(usual)
    guard role == .follower || role == .leader, transferTarget == nil else { return end }
    let watched = isLeaderWatched ? 3 * options.electionTimeout : 0
    return max(end.addingSaturated(max(extraTimeout, watched)), graceEnd ?? 0)
  }

  /// Whether this follower has kept its silent leader only because its timeout is extended.
  package var isLeaderOverdue: Bool {
    role == .follower && leader != nil && timerAge > 2 * options.electionTimeout
  }

  var isLeaderWatched: Bool { leader != nil && leader == watchedNode }

  /// A silence that only a slow or dead node leaves.
  private var longSilence: UInt64 { options.electionTimeout - options.electionTimeout / 4 }

  /// Names the node whose death the host would notice by other means; nil for none. While that node
  /// leads, heartbeats are rarer and timeouts longer.
  package mutating func rely(onWatchOf node: PeerID?, at time: Time) {
    advanceClock(to: time)
    let wasWatched = isLeaderWatched
    watchedNode = node
    guard wasWatched, !isLeaderWatched, role == .follower, timerAge >= longSilence else {
      return
    }
    // All followers notice this at once. They campaign in turn, not by their overdue timers.
    restartElectionTimer()
    forgetLeader()
  }

  /// Finds out whether this node missed its own deadline. It could not hear others meanwhile, so it
  /// gives them another timeout. It does so once, or a node that is always late would never elect.
  mutating func noteOwnDelay(until time: UInt64) {
    let tolerance = options.electionTimeout / 4
    guard options.adaptsToLoad, leader != nil, time > now.monotonic.addingSaturated(tolerance),
      time > deadline.addingSaturated(tolerance)
    else { return }
    if time >= timeoutEnd, graceEnd == nil { graceEnd = time + options.electionTimeout }
  }

  /// Notes that a peer is alive, although it has been silent since then.
  mutating func noteSilence(since start: UInt64) {
    let silence = now.monotonic - start
    guard options.adaptsToLoad, silence > longSilence else { return }
    timeoutExtension.note(
      delay: silence - min(silence, options.heartbeatInterval), at: now.monotonic)
  }
}
