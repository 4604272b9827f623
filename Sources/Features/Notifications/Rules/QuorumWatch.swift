package import Basics
package import Membership

/// Knows since when a server has had no quorum.
package struct QuorumWatch: Sendable {
  /// A time without a quorum.
  package struct Lack: Sendable {
    /// When this server noticed it.
    var since: Timestamp
    /// Since when the other voters may have been away. A server that starts without a quorum has
    /// not seen them since its last event, so its start does not prolong their planned work.
    var othersAwaySince: Timestamp
  }

  /// Nil while the server has a quorum.
  package private(set) var lack: Lack?
  private var wasHeld = false

  package init() {}

  /// Notes whether the server has a quorum now.
  package mutating func note(isHeld: Bool, in cluster: Cluster, at now: Timestamp) {
    // A last event in the future has a wrong time. The others may then have left long ago.
    let lastSeen = cluster.lastTime > now + Trouble.delay ? .epoch : cluster.lastTime
    let away = wasHeld ? now : lastSeen
    lack = isHeld ? nil : lack ?? Lack(since: now, othersAwaySince: away)
    wasHeld = isHeld
  }
}
