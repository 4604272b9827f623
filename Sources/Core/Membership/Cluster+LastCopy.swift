// Keeps a change of the roles from leaving the only copy of some objects behind.
//
// Every event that takes a node's role or changes the voters passes here: a leave, a removal, a
// replacement, a demotion, and what follows from a policy or a maintenance. A majority of the old
// voters and one of the new voters must acknowledge writes in the datastore.
//
// The one exception is the removal of a node that is gone, whose preview names the loss. An
// election may be waiting for that node, so that only its removal makes the others count again.

extension Cluster {
  /// Returns why an event must wait for the datastore; nil if it may happen.
  func lastCopyRefusal(of event: Event, _ observation: Observation) -> Refusal? {
    guard datastore != nil else { return nil }
    switch event {
    case .roleAssigned(let assigned):
      guard let departing = assigned.departing else {
        return assigned.joint ? refusal(of: assigned.assignments, observation) : nil
      }
      if departing.kind == .remove, !observation[departing.node].isReachable { return nil }
      // A departing voter stays until the datastore has the new voters.
      var observation = observation
      observation[departing.node] = .fit
      return refusal(of: assigned.assignments, observation, holder: departing.node)
    case .nodeReplaced(let replaced) where !replaced.assignments.isEmpty:
      return refusal(of: replaced.assignments, observation, holder: replaced.node)
    default: return nil
    }
  }

  private func refusal(
    of assignments: [RoleAssigned.Assignment], _ observation: Observation, holder: NodeID? = nil
  ) -> Refusal? {
    let new =
      voters.filter { id in !assignments.contains { $0.node == id } }
      + assignments.filter { $0.role == .voter }.map(\.node)
    if Verdict(self, observation, voters: new, outgoing: voters).acknowledgesWrites { return nil }
    let unready = controlPlane.filter {
      (voters + new).contains($0.id) && !observation[$0.id].acknowledgesWrites
    }
    return .lastCopy(holder.map { name(of: $0) } ?? "a voter", unready: unready.map(\.name))
  }
}
