// Changes in progress: at most one joint configuration and one departure at a time.

/// The command and actor behind an event. All events of a command have the same attribution.
package struct Attribution: Hashable, Sendable {
  package var command: CommandID
  package var fingerprint: UInt64
  package var actor: String
  package var reason: String
  package init(command: CommandID, fingerprint: UInt64, actor: String, reason: String) {
    self.command = command
    self.fingerprint = fingerprint
    self.actor = actor
    self.reason = reason
  }
}

/// The departure of a control-plane node, from the event that takes its datastore role to its
/// `node.left`, `node.removed` or `node.demoted`. Any leader can complete it.
package struct Departure: Hashable, Sendable {
  package var node: NodeID
  package var kind: RoleAssigned.Departing.Kind
  package var forced: Bool
  package var attribution: Attribution
  /// The index of the `role.assigned` that started it.
  package var index: UInt64
  /// Whether the configuration has settled without the node, so that only the last event remains.
  package var settled: Bool
  package init(
    node: NodeID, kind: RoleAssigned.Departing.Kind, forced: Bool, attribution: Attribution,
    index: UInt64, settled: Bool
  ) {
    self.node = node
    self.kind = kind
    self.forced = forced
    self.attribution = attribution
    self.index = index
    self.settled = settled
  }
}

/// A joint configuration. Until `roles.settled`, a quorum needs a majority of the outgoing voters
/// and one of the new voters.
package struct JointConfiguration: Hashable, Sendable {
  /// The outgoing voters, sorted.
  package var outgoing: [NodeID]
  package var attribution: Attribution
  /// The index of the event that started it.
  package var index: UInt64
  package init(outgoing: [NodeID], attribution: Attribution, index: UInt64) {
    self.outgoing = outgoing
    self.attribution = attribution
    self.index = index
  }
}
