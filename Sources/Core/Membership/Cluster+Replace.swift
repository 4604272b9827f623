// Replaces a member whose machine was rebuilt and has a new key. Otherwise the old identity would
// remain a member that never answers, perhaps with a vote. One event removes the old identity, adds
// the new one and spends its token, so exactly one of the two is a member at any time.
//
// If the old identity had a datastore role, the event also takes it out of the configuration, as
// `role.assigned` does for a departure. It may remain in the outgoing half of a joint
// configuration. Nothing waits for it there: a node is replaced only while both halves have a
// reachable majority without it.

extension Cluster {
  /// Decides on a join that replaces a member.
  func replace(
    _ target: String, by join: Command.Join, _ context: DecisionContext
  ) throws(Refusal) -> Decision {
    let old = try resolve(target)
    if old.isActive, isAlive(old.id, context) { throw .replacedNodeAlive(old.name) }
    let token = try requireAdmissible(join, replacing: old.id, context)
    // The secret must also admit the role of the node to be replaced.
    if old.isControlPlane, let admits = self.token(secret: join.secret)?.roles,
      !admits.contains(.controlPlane)
    {
      throw .tokenRole(token, asked: .controlPlane, admits: admits)
    }
    var event = NodeReplaced(
      node: old.id, joined: NodeJoined(node: join.node, token: token, bundle: join.bundle))
    if old.isActive, old.datastoreRole != nil {
      try requireNoPendingChange()
      guard let leader else { throw .busy("an election") }
      let assigned = try RolePolicy.departing(
        RoleAssigned.Departing(node: old.id, kind: .remove, forced: false), self, leader: leader,
        observation: context.observation)
      event.assignments = assigned.assignments
      event.joint = assigned.joint
    } else if departure?.node == old.id {
      try requireNoPendingChange()
    }
    return context.accepted(.nodeReplaced(event))
  }

  /// Returns the reason why the replacement cannot happen in this state; nil if it can.
  func contradiction(_ replaced: NodeReplaced) -> String? {
    guard let old = members[replaced.node] else { return "node \(replaced.node) is unknown" }
    if let why = contradiction(replaced.joined) { return why }
    if departure?.node == old.id { return "node \(old.id) departs already" }
    let hasRole = old.datastoreRole != nil
    guard hasRole == replaced.assignments.contains(where: { $0.node == old.id && $0.role == nil })
    else { return "its assignments do not match the role of node \(old.id)" }
    guard hasRole else {
      return replaced.assignments.isEmpty && !replaced.joint
        ? nil : "it changes roles, but the old node has none"
    }
    return contradiction(replaced.assignments, joint: replaced.joint, departing: old.id)
  }

  mutating func apply(_ replaced: NodeReplaced, _ recorded: RecordedEvent) {
    if !replaced.assignments.isEmpty {
      assign(replaced.assignments, joint: replaced.joint, cause: .departure, recorded)
    }
    if members[replaced.node]?.isActive == true {
      recordDeparture(replaced.node, .replaced(by: replaced.joined.node.id), recorded)
    }
    members.remove(replaced.node)
    apply(replaced.joined, recorded)
  }
}
