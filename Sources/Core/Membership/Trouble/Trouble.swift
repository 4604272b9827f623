// Trouble is whatever fails for a while: a server, a worker, the datastore or a condition. One pair
// of events records all of it. They change no decision, and contradict no state.

package import Basics

/// Something that is wrong.
package struct Trouble: Hashable, Sendable {
  /// What fails, and for whom. One trouble at most is open for each key.
  package struct Key: Hashable, Comparable, Sendable {
    /// The name of an alert's condition, or one of the conditions that `Trouble` declares.
    package var condition: String
    /// A node's name, an object's, `Trouble.wholeCluster` or `Trouble.many`.
    package var subject: String

    package init(_ condition: String, of subject: String) {
      self.condition = condition
      self.subject = subject
    }

    package static func < (a: Key, b: Key) -> Bool {
      (a.condition, a.subject) < (b.condition, b.subject)
    }
  }

  /// A control-plane node is not fit.
  package static let server: String = "server"
  /// A worker is out of contact.
  package static let worker: String = "worker"
  /// A node has announced that it stops, which is no failure. The name sorts before `server` and
  /// `worker`, so the log has it before the absence that it excuses.
  package static let away: String = "away"
  /// An Ingress or a LoadBalancer has lost all its ready pods, or was deleted.
  package static let site: String = "site"
  package static let siteDeleted: String = "site-deleted"
  /// There is a leader, but the datastore takes no writes.
  package static let writes: String = "writes"
  /// The API of Kubernetes does not answer.
  package static let api: String = "api"
  /// `muster health` keeps failing, and no other trouble says why.
  package static let health: String = "health"
  /// A note: the node ran without a leader.
  package static let noLeader: String = "no-leader"
  /// A note: the node had no leader, and was stopped in order within `absenceLimit`.
  package static let stoppedLast: String = "stopped-last"
  /// A note: the node was stopped in order.
  package static let stopped: String = "stopped"
  /// A note: the node was killed, or lost its power. `since` is only the last sign of life.
  package static let crashed: String = "crashed"
  /// A note: the cluster's clock jumped ahead, so nothing is known of the time in between.
  package static let clockJumped: String = "clock-jumped"
  /// A note: the clock was set back, so the log's times are wrong until it has caught up.
  package static let clockSetBack: String = "clock-set-back"

  /// The subject of what concerns no single node or object.
  package static let wholeCluster: String = "cluster"
  /// In a summary, it stands for several subjects or conditions.
  package static let many: String = "*"

  /// How long something fails before it is recorded.
  package static let delay: Duration = .seconds(10)
  /// The release that began to record trouble.
  package static let firstRelease: String = "0.7.0"

  package var key: Key
  /// The machine that it is about, if any.
  package var node: NodeID?
  /// What is wrong, in a sentence without a full stop.
  package var cause: String
  /// What to type; empty if there is nothing to do.
  package var fix: String
  /// The true beginning.
  package var since: Timestamp
  /// Nil unless the condition is `server`.
  package var fitness: Fitness?
  /// Whether planned work explains it. The leader's rules set it.
  package var isPlanned: Bool = false
  /// Whether it stands for several failures: of one subject that flaps, or of many subjects.
  package var isSummary: Bool = false

  package init(
    _ key: Key, node: NodeID? = nil, cause: String, fix: String = "", since: Timestamp,
    fitness: Fitness? = nil
  ) {
    self.key = key
    self.node = node
    self.cause = cause
    self.fix = fix
    self.since = since
    self.fitness = fitness
  }

  /// Whether it is a node's own account of a time in which nothing could be recorded. Such a note
  /// is recorded afterwards, and only as its end.
  package var isNote: Bool {
    [Self.noLeader, Self.stoppedLast, Self.stopped, Self.crashed].contains(key.condition)
      || [Self.clockJumped, Self.clockSetBack].contains(key.condition)
  }

  /// Whether it says that a machine does not respond.
  package var isSilence: Bool { key.condition == Self.worker || fitness == .silent }

  package var isAboutBackups: Bool {
    key.condition.hasPrefix("backup") || key.condition == "scheduled-backup"
  }

  /// Whether nobody meant it to happen.
  var isFailure: Bool { !isPlanned && ![Self.stopped, Self.stoppedLast].contains(key.condition) }

  /// The same without free text. The subject stays if it is no object's name and no address.
  fileprivate var redacted: Trouble {
    var trouble = self
    trouble.cause = Envelope.redactedText
    if !fix.isEmpty { trouble.fix = Envelope.redactedText }
    let namesNode = isNote || [Self.server, Self.worker, Self.away].contains(key.condition)
    if !namesNode, ![Self.wholeCluster, Self.many].contains(key.subject) {
      trouble.key.subject = Envelope.redactedText
    }
    return trouble
  }
}

/// The beginning or the end of a trouble.
package enum TroubleEvent: Hashable, Sendable {
  /// If the key is open already, the event updates that trouble.
  case began(Trouble)
  /// `at` is the true end.
  case ended(Trouble, at: Timestamp)

  package var trouble: Trouble {
    switch self {
    case .began(let trouble), .ended(let trouble, _): trouble
    }
  }

  var type: EventType {
    switch self {
    case .began: .troubleBegan
    case .ended: .troubleEnded
    }
  }

  var redacted: TroubleEvent {
    switch self {
    case .began(let trouble): .began(trouble.redacted)
    case .ended(let trouble, let end): .ended(trouble.redacted, at: end)
    }
  }
}
