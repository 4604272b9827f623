// The interface of a replica: its inputs and its effects.

package import Basics
package import Membership
package import Projections
package import Raft

/// The time that accompanies every input.
package struct ClockReading: Sendable, Equatable {
  /// The reading of a clock that never goes back.
  package var monotonic: Instant
  /// The wall clock, which can jump in either direction.
  package var wall: Timestamp

  package init(monotonic: Instant, wall: Timestamp) {
    self.monotonic = monotonic
    self.wall = wall
  }
}

/// Identifies a caller of this node until it is answered. The host never reuses a number.
package typealias Caller = UInt64

/// An input of a replica. `Replica.step` takes it together with the time.
package enum ReplicaInput: Sendable {
  /// Time passed. Due at `Replica.deadline` at the latest.
  case tick
  /// A frame arrived from a peer whose key was verified.
  case frame(from: NodeID, Frame)
  /// A local caller's request. It is answered exactly once, with `RequestOutcome.unknown` if there
  /// is no outcome by `deadline`.
  case request(Caller, Request, deadline: Instant)
  /// The caller withdraws a command. It is neither forwarded nor decided from now on.
  case withdraw(CommandID)
  /// Confirms that the state applied here is current. The answer is in `ReplicaEffects.reads`.
  case read(Caller, deadline: Instant)
  /// An append job is durable. Jobs complete in the order in which they were handed out.
  case appended(AppendAck)
  /// The disk is full, or has space again.
  case disk(full: Bool)
  /// The link to a peer closed.
  case linkClosed(NodeID)
  /// A link to a peer opened, which identified itself with this greeting.
  case greeted(NodeID, PeerGreeting)
  /// A worker was in contact with this node.
  case workerContact(NodeID)
  /// Start an election if no leader is known. A single node starts without delay this way.
  case campaign
  /// Hand leadership to the best voter, if this node leads. The host sends this before it stops.
  case handOver
  /// The node stops soon, and may stay away. It gives up the only vote, and takes none.
  case prepareToStop
  /// How far the datastore has followed the datastore roles.
  case datastore(DatastoreProgress)
  /// All conditions that fail now. A leader records those that last.
  case alerts([Alert])
  /// There is no leader, and an operator accepts that whatever only the missing nodes have is lost.
  /// The reachable nodes go on with the newest log among them.
  case acceptLoss
}

/// What the host must do for a replica, in this order: publish `events`, send `frames`, submit
/// `appends`, answer callers. Append jobs go to the disk in order, and none may be dropped.
package struct ReplicaEffects: Sendable {
  package struct Delivery: Sendable {
    package var to: NodeID
    package var frame: Frame
    package init(to: NodeID, frame: Frame) {
      self.to = to
      self.frame = frame
    }
  }
  package struct Answer: Sendable {
    package var caller: Caller
    package var outcome: RequestOutcome
  }
  package struct ReadAnswer: Sendable {
    package var caller: Caller
    /// Whether leadership was confirmed after the read was requested.
    package var confirmed: Bool
  }

  package var frames: [Delivery] = []
  /// To be made durable in this order, one transaction each or several merged into one.
  package var appends: [AppendJob] = []
  package var answers: [Answer] = []
  package var reads: [ReadAnswer] = []
  /// Events committed and applied since the last call, in order.
  package var events: [RecordedEvent] = []
  /// What this node remembers of its peers, to be stored with the next write. Nil if it barely
  /// changed.
  package var peerRecords: [PeerRecord]?
  /// Why this node has just started to abstain, in words for the operator; nil if it has not.
  package var abstentionMessage: String?
  /// Whether this node has fetched everything again that it had lost. It settles what the disk
  /// check at startup found.
  package var hasRefetched = false
  /// With `hasRefetched`: the highest boot number under which a peer knows this node. The next
  /// start needs a higher one, or it is taken for an older start again.
  package var knownBoot: UInt64 = 0
  /// Whether the leader, the term or this node's role changed.
  package var leadershipChanged = false
  /// When `tick` is due at the latest.
  package var deadline: Instant = .distantFuture
  /// Why this replica must stop: it reached an impossible state. Nil if all is well.
  package var halt: String?
}
