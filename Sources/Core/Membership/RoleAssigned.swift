/// Datastore roles changed, and Raft's configuration with them. A change of voters enters a joint
/// configuration, which `roles.settled` leaves. A change of learners takes one step.
package struct RoleAssigned: Hashable, Sendable {
  /// The new role of a node.
  package struct Assignment: Hashable, Sendable {
    package var node: NodeID
    /// The role; nil to remove the node from the configuration.
    package var role: DatastoreRole?
    package init(node: NodeID, role: DatastoreRole?) {
      self.node = node
      self.role = role
    }
  }
  /// The reason for a change of roles.
  package enum Cause: UInt8, Sendable, CaseIterable {
    /// A new control-plane node gets its first role.
    case joined = 1
    /// There are fewer voters or standbys than the policy wants.
    case shortage = 2
    /// There are more voters or standbys than the policy wants.
    case surplus = 3
    /// A vote moves from a node that is suspected, stays unfit or stops.
    case replaced = 4
    /// A vote moves to another failure domain.
    case spread = 5
    /// A node leaves, is removed or becomes a worker.
    case departure = 6
    /// A node in maintenance lends its vote, or gets it back afterwards.
    case maintenance = 7
  }
  /// The node that gives up its role because it departs or becomes a worker.
  package struct Departing: Hashable, Sendable {
    package enum Kind: UInt8, Sendable, CaseIterable {
      case leave = 1
      case remove = 2
      /// The node stays in the cluster as a worker.
      case demote = 3
    }
    package var node: NodeID
    package var kind: Kind
    package var forced: Bool
    package init(node: NodeID, kind: Kind, forced: Bool) {
      self.node = node
      self.kind = kind
      self.forced = forced
    }
  }
  /// The changed roles, one for each node, sorted by node.
  package var assignments: [Assignment]
  package var cause: Cause
  package var departing: Departing?
  /// Whether voters change, so that the configuration is joint until `roles.settled`.
  package var joint: Bool
  package init(
    assignments: [Assignment], cause: Cause, departing: Departing? = nil, joint: Bool
  ) {
    self.assignments = assignments
    self.cause = cause
    self.departing = departing
    self.joint = joint
  }
}
