// What each type of event looks like: its effect in words, its data for programs, and the earlier
// events that led to it. Every switch is exhaustive, so a new type does not compile without them.

package import Basics
package import Membership

extension EventPhraser {
  /// Returns what the event did, without its effect on the quorum.
  func phrase(_ event: Event) -> String {
    switch event {
    case .clusterFormed(let event):
      "cluster \(event.cluster) with \(event.first.name) \(event.first.endpoints.cluster)"
    case .clusterImported(let event): importPhrase(event)
    case .leaderElected(let event):
      "\(name(event.node)) leads in term \(after.term)"
        + (event.reason(in: before).map { ": \($0)" } ?? quietPeriod)
    case .tokenIssued(let event): "\(event.id) \(invitation(event))"
    case .tokenRevoked(let event): "\(event.id) admits nobody any more"
    case .nodeJoined(let event): joinPhrase(event)
    case .nodeLeft(let event): "\(name(event.node)) left"
    case .nodeRemoved(let event): removal(event)
    case .nodeReplaced(let event):
      "\(before.name(of: event.node)) (\(event.node)) is replaced by \(joinPhrase(event.joined))"
    case .nodePromoted(let event): "\(name(event.node)) becomes a server"
    case .nodeDemoted(let event): "\(name(event.node)) becomes a worker"
    case .endpointRefreshed(let event): endpointPhrase(event)
    case .roleAssigned(let event): roles(event)
    case .rolesSettled: "the new voters decide alone"
    case .nodeSuspected(let event): "\(name(event.node)) is out of contact"
    case .nodeRecovered(let event): "\(name(event.node)) is back"
    case .replicaLost(let event):
      "\(name(event.node)) acknowledged up to \(event.acknowledged) and has only up to "
        + "\(event.found): it does not vote until it has the rest again"
    case .replicaRefetched(let event):
      "\(name(event.node)) has everything up to \(event.index) again"
    case .maintenanceEntered(let event): maintenancePhrase(event)
    case .maintenanceExited(let event): "the maintenance of \(name(event.node)) is over"
    case .policyChanged(let event): event.summary
    case .certificateIssued(let event):
      "\(name(event.node)) has a certificate for \(event.subject) until \(event.expires.rfc3339)"
    case .kubernetesCARotated(let event): event.summary
    case .clusterRecovered(let event): recoveryPhrase(event)
    case .backupTaken(let event):
      "\(name(event.node)) wrote a backup up to index \(event.index) to \(event.destination)"
    case .datastoreFounded(let event):
      "the datastore begins on \(joinedList(event.voters.map(name), "and"))"
    case .setup(let event): event.phrase(in: after)
    case .trouble(let event): event.phrase
    }
  }
}

extension Event {
  /// The data of this type of event, with its keys in alphabetical order.
  package var document: JSONValue {
    func node(_ id: NodeID) -> (String, JSONValue) { ("node", .string(id.description)) }
    let fields: [(String, JSONValue)] =
      switch self {
      case .clusterFormed(let formed):
        [("cluster", .string(formed.cluster.description))] + formed.first.fields
      case .clusterImported(let imported): imported.fields
      case .leaderElected(let elected): elected.fields
      case .tokenIssued(let token): token.fields
      case .tokenRevoked(let revoked): [("token", .string(revoked.id.description))]
      case .nodeJoined(let joined): joined.fields
      case .nodeLeft(let left): [node(left.node)]
      case .nodeReplaced(let replaced): replaced.fields
      case .nodeRemoved(let removed): [node(removed.node), ("forced", .bool(removed.forced))]
      case .nodePromoted(let promoted):
        promoted.endpoints.fields + [node(promoted.node)]
          + (promoted.bundle.map { [("bundle", .string($0.description))] } ?? [])
      case .nodeDemoted(let demoted): demoted.endpoints.fields + [node(demoted.node)]
      case .endpointRefreshed(let refreshed):
        refreshed.endpoints.fields + [
          node(refreshed.node), ("apiserverReady", .bool(refreshed.apiserverReady)),
          ("version", .string(NodeVersion(field: refreshed.version).text)),
        ]
          + (NodeVersion(field: refreshed.version).failureDomain.map {
            [("failureDomain", .string($0))]
          }
            ?? [])
      case .roleAssigned(let assigned): assigned.fields
      case .rolesSettled: []
      case .nodeSuspected(let suspected): [node(suspected.node)]
      case .nodeRecovered(let recovered): [node(recovered.node)]
      case .replicaLost(let lost):
        [
          node(lost.node), ("acknowledged", .number(lost.acknowledged)),
          ("found", .number(lost.found)), ("boot", .number(lost.boot)),
        ]
      case .replicaRefetched(let refetched):
        [node(refetched.node), ("upTo", .number(refetched.index))]
      case .maintenanceEntered(let entered):
        [node(entered.node), ("until", .string(entered.until?.rfc3339Milliseconds))]
      case .maintenanceExited(let exited): [node(exited.node)]
      case .policyChanged(let change): change.fields
      case .certificateIssued(let issued):
        [
          node(issued.node), ("subject", .string(issued.subject)),
          ("certificate", .string(issued.certificate.description)),
          ("serial", .string(hex(issued.serial))), ("expires", .string(issued.expires.rfc3339)),
        ]
      case .kubernetesCARotated(let step): step.fields
      case .clusterRecovered(let recovered): recovered.fields
      case .backupTaken(let taken):
        [
          node(taken.node), ("upTo", .number(taken.index)), ("size", .number(taken.size)),
          ("upToHash", .string(taken.hash.description)),
          ("destination", .string(taken.destination)),
        ]
      case .datastoreFounded(let founded):
        [("voters", .strings(founded.voters.map(\.description)))]
      case .setup(let event): event.fields
      case .trouble(let event): event.fields
      }
    return .object(fields.sorted { $0.0 < $1.0 })
  }
}

extension EventHistory {
  /// Returns the events that led to `recorded`, in order. `before` is the state before it.
  package func causes(of recorded: RecordedEvent, before: Cluster) throws -> [EventCause] {
    var causes: [EventCause] = []
    func add(_ index: UInt64?, _ words: String) {
      guard let index, index >= first, index < recorded.index,
        !causes.contains(where: { $0.index == index })
      else { return }
      causes.append(EventCause(index: index, words: words))
    }
    func addLast(_ type: EventType, about node: NodeID, _ words: (String) -> String) throws {
      let index = try lastIndex(of: [type], about: node, before: recorded.index)
      add(index, words(before.name(of: node)))
    }
    switch recorded.envelope.event {
    case .clusterFormed, .clusterImported, .leaderElected, .tokenIssued, .nodeSuspected,
      .replicaLost, .policyChanged, .backupTaken, .clusterRecovered, .datastoreFounded:
      break
    case .setup(let event):
      let (index, words) = event.cause(after: before.setup)
      add(index, words)
    case .trouble(let event): add(before.troubles[event.trouble.key]?.index, "began that trouble")
    case .kubernetesCARotated(let step):
      guard step.stage != .trusted else { break }
      let earlier = try last(atOrBefore: recorded.index - 1, types: [.kubernetesCARotated])
      add(earlier?.index, "was the step before")
    case .maintenanceEntered(let entered):
      guard before.node(entered.node)?.maintenance != nil else { break }
      try addLast(.maintenanceEntered, about: entered.node) { "took \($0) into maintenance" }
    case .maintenanceExited(let exited):
      try addLast(.maintenanceEntered, about: exited.node) { "took \($0) into maintenance" }
    case .tokenRevoked(let revoked):
      add(before.token(revoked.id)?.index, "issued the join token that was revoked")
    case .nodeJoined(let joined):
      add(before.token(joined.token)?.index, "issued the join token of \(joined.node.name)")
    case .nodeReplaced(let replaced):
      let successor = replaced.joined.node.name
      add(before.token(replaced.joined.token)?.index, "issued the join token of \(successor)")
      add(
        before.node(replaced.node)?.joinIndex, "made a member of the one that \(successor) replaced"
      )
      addDeparture(of: replaced.node, before, add)
    case .nodeLeft(let left): addDeparture(of: left.node, before, add)
    case .nodeRemoved(let removed): addDeparture(of: removed.node, before, add)
    case .nodePromoted(let promoted):
      addJoin(of: promoted.node, before, add)
    case .nodeDemoted(let demoted): addDeparture(of: demoted.node, before, add)
    case .certificateIssued(let issued):
      addJoin(of: issued.node, before, add)
    case .endpointRefreshed(let refreshed):
      addJoin(of: refreshed.node, before, add)
    case .rolesSettled: add(before.joint?.index, "began the change of voters")
    case .nodeRecovered(let recovered):
      try addLast(.nodeSuspected, about: recovered.node) { "put \($0) under suspicion" }
    case .replicaRefetched(let refetched):
      try addLast(.replicaLost, about: refetched.node) { "told what \($0) lacked" }
    case .roleAssigned(let assigned):
      try addRoles(assigned, before, at: recorded.index, add)
      if causes.isEmpty { try addPolicy(assigned.cause, before, at: recorded.index, add) }
    }
    if recorded.envelope.event.type != .leaderElected,
      let session = before.recentCommands[recorded.envelope.command], session.first < recorded.index
    {
      add(session.first, "began the same command")
    }
    return causes.sorted { $0.index < $1.index }
  }
}
