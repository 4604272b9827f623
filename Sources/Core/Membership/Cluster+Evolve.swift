import Basics

/// An event that cannot happen in the state before it. The log or this program is wrong.
package struct InconsistentEvent: Error, Hashable, Sendable, CustomStringConvertible {
  package var index: UInt64
  package var description: String
}

extension Cluster {
  /// Applies the next event of the log. If it returns an inconsistency, the state is unchanged and
  /// the replica must halt.
  package mutating func evolve(_ recorded: RecordedEvent) -> InconsistentEvent? {
    if let why = sequenceError(recorded) ?? contradiction(recorded.envelope.event) {
      return InconsistentEvent(
        index: recorded.index,
        description: "\(recorded.envelope.event.type.name) at index \(recorded.index): \(why)")
    }
    if changesEndpoints(recorded.envelope.event) { endpointIndex = recorded.index }
    lastIndex = recorded.index
    lastTime = recorded.envelope.time
    term = recorded.term
    apply(recorded)
    let type = recorded.envelope.event.type
    eventFormat = max(eventFormat, recorded.envelope.event.format)
    if type != .leaderElected {
      recentCommands.record(recorded.envelope, at: recorded.index)
    }
    return nil
  }

  private func sequenceError(_ recorded: RecordedEvent) -> String? {
    guard lastIndex < .max, recorded.index == lastIndex + 1 else {
      return "the index before it is \(lastIndex)"
    }
    guard recorded.term >= term else { return "its term \(recorded.term) is before \(term)" }
    guard !isFormed || recorded.envelope.time >= lastTime else {
      return "its time \(recorded.envelope.time.rfc3339Milliseconds) is before "
        + lastTime.rfc3339Milliseconds
    }
    if recorded.envelope.event.type != .leaderElected,
      let known = recentCommands[recorded.envelope.command],
      known.fingerprint != recorded.envelope.fingerprint
    {
      return "command \(recorded.envelope.command) had another body at index \(known.first)"
    }
    return nil
  }

  /// Returns the reason why the event cannot happen in this state; nil if it can.
  func contradiction(_ event: Event) -> String? {
    if case .clusterFormed(let formed) = event {
      if isFormed { return "the cluster was formed before" }
      return formed.first.role == .controlPlane ? nil : "its first node is not a server"
    }
    guard isFormed else { return "there is no cluster yet" }
    switch event {
    case .clusterFormed: return nil
    case .clusterImported(let imported): return contradiction(imported)
    case .leaderElected(let elected):
      // The node may have departed: Raft elects nodes that have not applied their own departure.
      let known = members.contains(elected.node) || departed(elected.node) != nil
      return known ? nil : "node \(elected.node) is unknown"
    case .tokenIssued(let token):
      return tokensByID.contains(token.id) ? "token \(token.id) exists" : nil
    case .tokenRevoked(let revoked):
      guard let token = tokensByID[revoked.id] else { return "token \(revoked.id) is unknown" }
      return token.revocation == nil ? nil : "token \(revoked.id) is revoked already"
    case .nodeJoined(let joined): return contradiction(joined)
    case .nodeLeft(let left):
      return contradiction(departureOf: left.node, kind: .leave)
    case .nodeRemoved(let removed):
      if let member = members[removed.node], !member.isActive { return nil }
      return contradiction(departureOf: removed.node, kind: .remove)
    case .nodeReplaced(let replaced): return contradiction(replaced)
    case .nodePromoted(let promoted): return contradiction(promoted)
    case .nodeDemoted(let demoted):
      return contradiction(departureOf: demoted.node, kind: .demote) ?? contradiction(demoted)
    case .endpointRefreshed(let refreshed): return inactiveReason(refreshed.node)
    case .roleAssigned(let assigned): return contradiction(assigned)
    case .rolesSettled: return joint == nil ? "the configuration is not joint" : nil
    case .nodeSuspected(let suspected):
      if let why = inactiveReason(suspected.node) { return why }
      return isSuspected(suspected.node) ? "it is suspected already" : nil
    case .nodeRecovered(let recovered):
      if let why = inactiveReason(recovered.node) { return why }
      return isSuspected(recovered.node) ? nil : "it is not suspected"
    case .replicaLost(let lost):
      if let why = inactiveReason(lost.node) { return why }
      return members[lost.node]?.replicaLostSince == nil ? nil : "it has lost its log already"
    case .replicaRefetched(let refetched):
      if let why = inactiveReason(refetched.node) { return why }
      return members[refetched.node]?.replicaLostSince == nil ? "it has lost nothing" : nil
    case .maintenanceEntered(let entered): return inactiveReason(entered.node)
    case .maintenanceExited(let exited):
      if let why = inactiveReason(exited.node) { return why }
      return members[exited.node]?.maintenance == nil ? "it is not in maintenance" : nil
    case .policyChanged(let change): return policy.changed(by: change).invalidReason
    case .certificateIssued(let issued): return contradiction(issued)
    case .kubernetesCARotated(let step): return contradiction(step)
    case .backupTaken(let taken): return contradiction(taken)
    case .clusterRecovered(let recovered): return contradiction(recovered)
    case .datastoreFounded(let founded): return contradiction(founded)
    case .setup(let event): return setup.contradiction(event)
    case .trouble: return nil
    }
  }

  func inactiveReason(_ id: NodeID) -> String? {
    members.withMember(id: id, \.isActive) == true ? nil : "node \(id) is not an active member"
  }

  private func isSuspected(_ id: NodeID) -> Bool {
    members.withMember(id: id, \.isSuspected) == true
  }

  func contradiction(_ joined: NodeJoined) -> String? {
    if members.contains(joined.node.id) || tombstones.contains(joined.node.key) {
      return "node \(joined.node.id) is known already"
    }
    guard let token = token(joined.token) else { return "token \(joined.token) is unknown" }
    return token.remaining == 0 ? "token \(joined.token) is used up" : nil
  }

  private func contradiction(
    departureOf id: NodeID, kind: RoleAssigned.Departing.Kind
  ) -> String? {
    if let why = inactiveReason(id) { return why }
    if members[id]?.datastoreRole != nil { return "node \(id) still has a datastore role" }
    guard let departure, departure.node == id else { return nil }
    if departure.kind != kind { return "node \(id) departs for another reason" }
    return departure.settled ? nil : "the configuration still counts node \(id)"
  }

  private func contradiction(_ assigned: RoleAssigned) -> String? {
    if assigned.assignments.isEmpty { return "it assigns nothing" }
    if let departing = assigned.departing {
      let losesRole = assigned.assignments.contains { $0.node == departing.node && $0.role == nil }
      if !losesRole { return "the departing node keeps its role" }
    }
    return contradiction(
      assigned.assignments, joint: assigned.joint, departing: assigned.departing?.node)
  }

  /// - Parameter departing: the node that may lose its role.
  func contradiction(
    _ assignments: [RoleAssigned.Assignment], joint isJoint: Bool, departing: NodeID?
  ) -> String? {
    if joint != nil { return "the configuration is joint" }
    if departure != nil { return "a departure is under way" }
    var after = Set(voters)
    var previous: NodeID?
    for assignment in assignments {
      if let previous, assignment.node <= previous { return "its assignments are not sorted" }
      previous = assignment.node
      if let why = inactiveReason(assignment.node) { return why }
      guard let member = members[assignment.node], member.isControlPlane else {
        return "node \(assignment.node) is a worker"
      }
      if member.datastoreRole == assignment.role { return "node \(member.id) has that role" }
      if assignment.role == nil, departing != member.id {
        return "node \(member.id) loses its role without departing"
      }
      if assignment.role == .voter { after.insert(member.id) } else { after.remove(member.id) }
    }
    if after.isEmpty { return "no voter would remain" }
    return isJoint == (after != Set(voters))
      ? nil : "its joint flag does not match its changes of voters"
  }
}

// Effects.
extension Cluster {
  private mutating func apply(_ recorded: RecordedEvent) {
    // Separate constants, since a closure that captures `recorded` would copy the whole event.
    let time = recorded.envelope.time
    let index = recorded.index
    switch recorded.envelope.event {
    case .clusterFormed(let formed):
      id = formed.cluster
      incarnation = 1
      self.formed = time
      members.append(
        Member(
          record: formed.first, joined: time, joinIndex: index, datastoreRole: .voter,
          endpointIndex: index))
    case .clusterImported(let imported): apply(imported, recorded)
    case .leaderElected(let elected): leader = elected.node
    case .tokenIssued(let token):
      tokensByID.append(
        Token(
          issued: token, index: index, time: time, actor: recorded.envelope.actor))
      tokenIDsBySecret.add(token)
    case .tokenRevoked(let revoked):
      let revocation = Token.Revocation(index: index, time: time, actor: recorded.envelope.actor)
      tokensByID.update(revoked.id) { $0.revocation = revocation }
    case .nodeJoined(let joined): apply(joined, recorded)
    case .nodeLeft(let left): deactivate(left.node, .left, recorded)
    case .nodeRemoved(let removed):
      if members[removed.node]?.isActive == true {
        recordDeparture(removed.node, .removed(forced: removed.forced), recorded)
      }
      members.remove(removed.node)
    case .nodeReplaced(let replaced): apply(replaced, recorded)
    case .nodePromoted(let promoted): apply(promoted, recorded)
    case .nodeDemoted(let demoted): apply(demoted, recorded)
    case .endpointRefreshed(let refreshed):
      members.update(refreshed.node) {
        $0.record.endpoints = refreshed.endpoints
        $0.record.versionField = refreshed.version
        $0.apiserverReady = refreshed.apiserverReady
        $0.endpointIndex = index
      }
    case .roleAssigned(let assigned): apply(assigned, recorded)
    case .rolesSettled:
      joint = nil
      departure?.settled = true
    case .nodeSuspected(let suspected):
      members.update(suspected.node) {
        $0.suspectedSince = time
        $0.suspicions = $0.suspicions.suffix(Member.suspicionLimit - 1) + [time]
      }
    case .nodeRecovered(let recovered):
      members.update(recovered.node) { $0.suspectedSince = nil }
    case .replicaLost(let lost):
      members.update(lost.node) { $0.replicaLostSince = time }
    case .replicaRefetched(let refetched):
      members.update(refetched.node) { $0.replicaLostSince = nil }
    case .maintenanceEntered(let entered): apply(entered, recorded)
    case .maintenanceExited(let exited):
      members.update(exited.node) { $0.maintenance = nil }
    case .policyChanged(let change): apply(change, recorded)
    case .certificateIssued(let issued): apply(issued, recorded)
    case .kubernetesCARotated(let step): rotation = step
    case .backupTaken: lastBackup = recorded.envelope.time
    case .clusterRecovered(let recovered): apply(recovered, recorded)
    case .datastoreFounded(let founded): apply(founded, recorded)
    case .setup(let event):
      setup.apply(event, at: index)
      if setup.volumes.saved[SavedData.cluster]?.index == index { lastBackup = time }
    case .trouble(let event): troubles.apply(event, at: index, time: time)
    }
  }

  /// Ends a membership. The node stays listed until it is removed or replaced.
  mutating func deactivate(
    _ id: NodeID, _ how: DepartedNode.DepartureKind, _ recorded: RecordedEvent
  ) {
    recordDeparture(id, how, recorded)
    members.update(id) {
      $0.state = .left(index: recorded.index, time: recorded.envelope.time)
      $0.apiserverReady = false
      $0.suspectedSince = nil
      $0.maintenance = nil
      $0.voteLentTo = nil
    }
  }

  private mutating func apply(_ change: PolicyChanged, _ recorded: RecordedEvent) {
    policy = policy.changed(by: change)
    policyIndex = recorded.index
  }

  private mutating func apply(_ entered: MaintenanceEntered, _ recorded: RecordedEvent) {
    let time = recorded.envelope.time
    members.update(entered.node) {
      $0.maintenance = .init(
        index: recorded.index, since: $0.maintenance?.since ?? time, until: entered.until)
    }
  }

  mutating func apply(_ joined: NodeJoined, _ recorded: RecordedEvent) {
    // A name has one record, so the new node's replaces that of a node which left.
    if let left = members[name: joined.node.name], !left.isActive { members.remove(left.id) }
    members.append(
      Member(
        record: joined.node, joined: recorded.envelope.time, joinIndex: recorded.index,
        token: joined.token, endpointIndex: recorded.index))
    tokensByID.update(joined.token) {
      $0.redemptions.append(
        Token.Redemption(
          node: joined.node.id, name: joined.node.name, index: recorded.index,
          time: recorded.envelope.time))
    }
  }

  private mutating func apply(_ assigned: RoleAssigned, _ recorded: RecordedEvent) {
    assign(assigned.assignments, joint: assigned.joint, cause: assigned.cause, recorded)
    let attribution = Attribution(recorded.envelope)
    if let departing = assigned.departing {
      departure = Departure(
        node: departing.node, kind: departing.kind, forced: departing.forced,
        attribution: attribution, index: recorded.index, settled: !assigned.joint)
    }
  }

  mutating func assign(
    _ assignments: [RoleAssigned.Assignment], joint isJoint: Bool, cause: RoleAssigned.Cause,
    _ recorded: RecordedEvent
  ) {
    if isJoint {
      joint = JointConfiguration(
        outgoing: voters, attribution: Attribution(recorded.envelope), index: recorded.index)
    }
    updateVoteLoans(assignments, cause)
    for assignment in assignments {
      members.update(assignment.node) { $0.datastoreRole = assignment.role }
    }
  }

  /// Records which node votes in place of a node in maintenance. The loan ends when the lender
  /// votes again or the borrower loses its vote.
  private mutating func updateVoteLoans(
    _ assignments: [RoleAssigned.Assignment], _ cause: RoleAssigned.Cause
  ) {
    let gained = assignments.filter { $0.role == .voter }.map(\.node)
    for member in controlPlane {
      let assignment = assignments.first { $0.node == member.id }
      if let borrower = member.voteLentTo {
        let borrowersRole = assignments.first { $0.node == borrower }
        if assignment?.role == .voter || borrowersRole.map({ $0.role != .voter }) == true {
          members.update(member.id) { $0.voteLentTo = nil }
        }
      } else if cause == .maintenance, let borrower = gained.first, member.maintenance != nil,
        member.datastoreRole == .voter, let assignment, assignment.role != .voter
      {
        members.update(member.id) { $0.voteLentTo = borrower }
      }
    }
  }

  mutating func recordDeparture(
    _ id: NodeID, _ how: DepartedNode.DepartureKind, _ recorded: RecordedEvent
  ) {
    guard let member = members[id] else { return }
    tombstones.append(
      DepartedNode(
        node: id, name: member.name, key: member.record.key, how: how, index: recorded.index,
        time: recorded.envelope.time, actor: recorded.envelope.actor,
        reason: recorded.envelope.reason))
    tombstonesByNode.set(id, to: member.record.key)
    if departure?.node == id { departure = nil }
    setup.forget(id, at: recorded.index)
  }

  /// Returns whether the event changes what workers are sent: the records in `controlPlane`, or
  /// `servingAPIServers`. This is derived from the event before it is applied, since comparing both
  /// lists for each event would cost more than everything else.
  private func changesEndpoints(_ event: Event) -> Bool {
    switch event {
    case .nodeJoined(let joined): joined.node.role == .controlPlane
    case .nodeLeft(let left): isControlPlane(left.node)
    case .nodeReplaced(let replaced):
      replaced.joined.node.role == .controlPlane
        || isControlPlane(replaced.node)
    case .nodeRemoved(let removed): isControlPlane(removed.node)
    case .endpointRefreshed(let refreshed):
      members.withMember(id: refreshed.node) { member in
        if !member.isControlPlane { return false }
        if member.record.endpoints != refreshed.endpoints { return true }
        if member.record.versionField != refreshed.version { return true }
        return member.apiserverReady != refreshed.apiserverReady && !member.isSuspected
          && readinessAffectsServing(member)
      } ?? false
    case .nodeSuspected(let suspected): suspicionAffectsServing(suspected.node)
    case .nodeRecovered(let recovered): suspicionAffectsServing(recovered.node)
    default: event.type.changes.contains(.endpoints)
    }
  }

  private func isControlPlane(_ id: NodeID) -> Bool { members.controlPlane.contains(id) }

  /// Returns whether suspecting the node, or ending the suspicion, changes `servingAPIServers`.
  private func suspicionAffectsServing(_ id: NodeID) -> Bool {
    members.withMember(id: id) {
      $0.isControlPlane && $0.apiserverReady && readinessAffectsServing($0)
    } ?? false
  }

  /// Returns whether the member's readiness can change `servingAPIServers`. A member without an API
  /// server is never in the list, and the only one with an API server always is.
  private func readinessAffectsServing(_ member: Member) -> Bool {
    member.record.endpoints.apiserver != nil
      && members.controlPlane.contains { id in
        id != member.id
          && members.withMember(id: id) { $0.record.endpoints.apiserver != nil } == true
      }
  }
}

extension Attribution {
  init(_ envelope: Envelope) {
    self.init(
      command: envelope.command, fingerprint: envelope.fingerprint, actor: envelope.actor,
      reason: envelope.reason)
  }
}
