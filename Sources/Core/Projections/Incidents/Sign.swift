// A sign is one recorded trouble. This file decides which two signs have the same cause. The log
// does not say so, and the rules go by the machine and by the time.

import Basics
import Membership

/// One trouble from its beginning to its end.
struct Sign: Hashable, Sendable {
  /// Signs of an earlier kind explain those of a later one.
  enum Kind: Comparable, Sendable { case machine, outage, alert }

  /// How a sign ended.
  struct End: Hashable, Sendable {
    /// The true end, which is before its event.
    var time: Timestamp
    var index: UInt64
    /// The words for a node that is no member any more, like `left`.
    var departure: String?
  }

  var trouble: Trouble
  /// The first event about it.
  let index: UInt64
  /// The newest event that found its server in a worse state.
  var worsening: UInt64?
  let type: EventType
  let recorded: Timestamp
  /// The name of the node that has recorded it.
  let recorder: String
  var end: End?
  /// The condition of the note that its silent server has sent after an outage, if any.
  var ownNote: String?

  init(_ trouble: Trouble, in event: RecordedEvent) {
    self.trouble = trouble
    index = event.index
    type = event.envelope.event.type
    recorded = event.envelope.time
    recorder = event.envelope.actor
  }

  /// Creates a sign that is over when it is recorded.
  init(note: Trouble, until time: Timestamp, in event: RecordedEvent) {
    self.init(note, in: event)
    // The times of a step back span no outage.
    let isSetBack = note.key.condition == Trouble.clockSetBack
    end = End(time: isSetBack ? note.since : max(time, note.since), index: event.index)
  }

  var condition: String { trouble.key.condition }
  var since: Timestamp { trouble.since }

  var kind: Kind {
    switch condition {
    case Trouble.server, Trouble.worker, Trouble.stopped, Trouble.crashed: .machine
    case Trouble.noLeader, Trouble.stoppedLast, Trouble.writes, Trouble.clockJumped: .outage
    default: .alert
    }
  }

  /// Whether it tells afterwards of a time in which nothing could be recorded.
  var isNote: Bool {
    trouble.isNote && condition != Trouble.clockSetBack || type == .clusterRecovered
  }

  /// Whether `since` is only the last time at which all is known to have been well.
  var hasUnknownBeginning: Bool {
    [Trouble.crashed, Trouble.clockJumped].contains(condition) || type == .clusterRecovered
  }

  var isSilence: Bool { trouble.isSilence }
  var isAboutBackups: Bool { trouble.isAboutBackups }

  /// Whether it is an alert that a machine's stop or start can cause.
  var isSideEffect: Bool { kind == .alert && !isAboutBackups && !isAboutMessages }

  /// Whether planned work explains it. A node that stopped in order may say so only afterwards.
  var isPlanned: Bool {
    let wasBackInTime = end.map { $0.time - since < Trouble.absenceLimit } == true
    return trouble.isPlanned || (ownNote ?? condition) == Trouble.stopped && wasBackInTime
  }

  /// Returns whether a state still has it.
  func isOpen(in cluster: Cluster) -> Bool {
    let member = trouble.node.flatMap(cluster.node)
    if kind == .machine, trouble.node != nil, member?.isActive != true { return false }
    return switch type {
    case .nodeSuspected: member?.isSuspected == true
    case .replicaLost: member?.replicaLostSince != nil
    case .nodeDown: trouble.node.flatMap { cluster.setup.failover.outages[$0] }?.index == index
    default: cluster.troubles[trouble.key]?.index == index
    }
  }
}

// Which signs belong together.
extension Sign {
  /// Two failures that begin within this time have one cause, such as a switch or the power.
  private static let simultaneous = Duration.seconds(30)

  /// Returns whether both have the same cause, or one causes the other.
  func isRelated(to other: Sign) -> Bool {
    if kind > other.kind { return other.isRelated(to: self) }
    if isAboutMessages || other.isAboutMessages { return condition == other.condition }
    if covers(other) || other.covers(self) || isRecovering(with: other) { return true }
    guard overlaps(other), !hasUnknownBeginning, !other.hasUnknownBeginning else { return false }
    let isSimultaneous = (other.since - since).magnitude <= Self.simultaneous
    switch (kind, other.kind) {
    case (.machine, .machine):
      return trouble.node == other.trouble.node
        || isSimultaneous && trouble.isPlanned == other.trouble.isPlanned
    case (.alert, _):
      if isAboutBackups || other.isAboutBackups { return isAboutBackups == other.isAboutBackups }
      return condition == other.condition || isSimultaneous
    case (_, .alert): return explains(other)
    default: return isSimultaneous
    }
  }

  /// Messages fail because they are sent, so they fail at the same time as anything else.
  private var isAboutMessages: Bool {
    ["notify", "notify-ping", "incident-hook"].contains(condition)
  }

  /// Returns whether this is a note, and the other sign began in its outage and was recorded after.
  func covers(_ other: Sign) -> Bool {
    guard isNote, let end = end?.time, !other.isAboutBackups else { return false }
    return other.since <= end + Trouble.delay
      && (end...end + Trouble.startTime).contains(other.recorded)
  }

  /// Returns whether an alert began while this machine, or the cluster, was starting up again.
  private func isRecovering(with alert: Sign) -> Bool {
    guard kind != .alert, alert.isSideEffect, let end = end?.time,
      (end...end + Trouble.startTime).contains(alert.since)
    else { return false }
    return kind == .outage || alert.trouble.node == nil || alert.concerns(self)
  }

  private func overlaps(_ other: Sign) -> Bool {
    [(self, other), (other, self)].allSatisfy { first, second in
      first.end.map { second.since <= $0.time } ?? true
    }
  }

  /// Returns whether this machine or outage causes an alert.
  private func explains(_ alert: Sign) -> Bool {
    guard alert.since >= since - Self.simultaneous else { return false }
    if kind == .machine, alert.concerns(self) { return true }
    // Backups run by the clock, and planned work on one machine is no excuse for another one.
    if alert.isAboutBackups { return false }
    if trouble.isPlanned, !alert.trouble.isPlanned, alert.trouble.node != nil { return false }
    return alert.since <= since + Trouble.startTime
  }

  /// Many alerts have their machine only in their text, like that of a pod that waits for a volume.
  private func concerns(_ machine: Sign) -> Bool {
    if let node = trouble.node, node == machine.trouble.node { return true }
    let words = trouble.cause.split { " ,:;()".contains($0) }.map { $0.trimmingSuffix(".") }
    return (words + [trouble.key.subject[...]]).contains(machine.trouble.key.subject[...])
  }
}

extension Substring {
  fileprivate func trimmingSuffix(_ mark: Character) -> Substring {
    last == mark ? dropLast() : self
  }
}
