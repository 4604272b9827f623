// Begins a new cluster with the log of an old one. The history remains: who was a member, who
// departed and why, and which commands were executed. So does the Kubernetes datastore. All rights
// end: the old members, their keys and votes, and the tokens. So a node of the old cluster that
// still runs is never taken for a member of the new one.

extension Cluster {
  /// Returns the reason why the new cluster cannot begin here; nil if it can.
  func contradiction(_ imported: ClusterImported) -> String? {
    if imported.source != id { return "the log belongs to cluster \(id), not \(imported.source)" }
    if imported.cluster == id { return "the new cluster has the id of the old one" }
    if imported.sourceIndex != lastIndex {
      return "it follows index \(imported.sourceIndex), but the index before it is \(lastIndex)"
    }
    let first = imported.first
    guard first.role == .controlPlane else { return "its first node is not a server" }
    let isKnown =
      members.contains(first.id) || departed(first.id) != nil || activeNode(key: first.key) != nil
      || tombstones.contains(first.key)
    return isKnown ? "its first node \(first.id) was in the old cluster" : nil
  }

  mutating func apply(_ imported: ClusterImported, _ recorded: RecordedEvent) {
    let time = recorded.envelope.time
    for member in nodes where member.isActive {
      recordDeparture(member.id, .clusterSuperseded, recorded)
    }
    members = MemberTable(isIndexed: recentCommands.isEnabled)
    revokeAllTokens(recorded)
    restartConsensus(with: imported.first.id, at: recorded.index)
    recovery = nil
    rotation = nil
    setup.succeed(imported, at: recorded.index, time)
    id = imported.cluster
    incarnation += 1
    formed = time
    members.append(
      Member(
        record: imported.first, joined: time, joinIndex: recorded.index, datastoreRole: .voter,
        endpointIndex: recorded.index))
  }

  mutating func revokeAllTokens(_ recorded: RecordedEvent) {
    let revocation = Token.Revocation(
      index: recorded.index, time: recorded.envelope.time, actor: recorded.envelope.actor)
    for token in tokens where token.state(at: revocation.time) == .active {
      tokensByID.update(token.id) { $0.revocation = revocation }
    }
  }

  /// Ends all changes in progress. The datastore goes on with the objects that `voter` has.
  mutating func restartConsensus(with voter: NodeID, at index: UInt64) {
    leader = nil
    joint = nil
    departure = nil
    if datastore != nil { datastore = DatastoreFounding(index: index, voters: [voter]) }
  }
}
