package import Basics

/// What a node remembers of the last time that it had a leader. The host keeps it on disk, and
/// passes it to the next start.
package struct LeaderContact: Hashable, Sendable {
  /// How often a node that has a leader stores that it still runs.
  static let interval = Duration.seconds(60)

  /// When it last had a leader with a quorum.
  package var time: Timestamp
  /// When, besides, the log last knew of every server that was unfit; nil if it never did.
  package var recordedUntil: Timestamp?
  /// Whether the node was stopped in order while it had that contact.
  package var wasStopped: Bool = false
  /// Whether it was stopped in order soon after it had lost that contact.
  package var wasStoppedLast: Bool = false
  /// Whether the contact lasted when this was stored. At a start, it means that the agent was
  /// killed or the machine lost its power, less than `interval` later.
  package var wasRunning: Bool = false
  /// Whether the machine has booted since this was stored.
  package var hasRebooted: Bool = false

  package init(time: Timestamp, recordedUntil: Timestamp?) {
    self.time = time
    self.recordedUntil = recordedUntil
  }
}
