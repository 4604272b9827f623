import Basics
package import Raft

/// What a node's datastore reports to its membership: whether it is fit, and how far it has
/// followed the datastore roles.
package struct DatastoreProgress: Hashable, Sendable {
  /// A running datastore repeats its report at this interval.
  package static let interval: Duration = .seconds(3)

  /// The datastore's members are those of the events up to this index.
  package var rolesIndex: UInt64
  /// The index of the newest roles towards which the datastore has made a step.
  package internal(set) var begunIndex: UInt64 = 0
  /// The members that have the datastore's newest records; nil if this node does not lead it.
  package var caughtUp: [PeerID]?

  /// Whether this node leads the datastore, and a majority acknowledges what it appends.
  var isCommitting = false

  package var condition: Condition
  /// Whether it comes from a running datastore, so that a lack of further reports is a fault.
  var isRepeated = false

  /// Whether a node counts in the datastore.
  package enum Condition: Sendable {
    case fit
    /// It has the objects and acknowledges writes, but its disk is far too slow.
    case slow
    /// It has no leader, abstains, or is far behind.
    case unfit
    /// It has ended or hangs, or its disk is full or hangs.
    case broken
  }

  package init(rolesIndex: UInt64, caughtUp: [PeerID]?, condition: Condition = .fit) {
    self.rolesIndex = rolesIndex
    self.caughtUp = caughtUp
    self.condition = condition
  }

  /// The progress of a datastore that ended on this node. It knows nothing of the roles.
  package static let ended = DatastoreProgress(rolesIndex: 0, caughtUp: nil, condition: .broken)
}
