// Changes members from worker to control-plane node and back. They keep their ids and keys.
//
// A promotion is one event. The node then gets a datastore role as if it had just joined. A
// demotion takes the steps of a departure: the node gives up its datastore role, the configuration
// settles without it, and only then is it recorded as a worker. So a quorum never counts a node
// that keeps no log.

package import Basics

/// A worker became a control-plane node.
package struct NodePromoted: Hashable, Sendable {
  package var node: NodeID
  /// The node's new endpoints.
  package var endpoints: Endpoints
  /// SHA-256 of the files that the node received; nil if there were none.
  package var bundle: Digest?
  package init(node: NodeID, endpoints: Endpoints, bundle: Digest? = nil) {
    self.node = node
    self.endpoints = endpoints
    self.bundle = bundle
  }
}

/// A control-plane node became a worker.
package struct NodeDemoted: Hashable, Sendable {
  package var node: NodeID
  /// The node's new endpoints.
  package var endpoints: Endpoints
  package init(node: NodeID, endpoints: Endpoints) {
    self.node = node
    self.endpoints = endpoints
  }
}

extension Command {
  /// A promotion or a demotion.
  package struct ChangeRole: Hashable, Sendable {
    /// A name, an id, or an address (with or without port).
    package var target: String
    package var role: NodeRole
    /// The new endpoints for a promotion. Nil for a demotion, which takes them from the log.
    package var endpoints: Endpoints?
    /// As in `Join`.
    package var bundle: Digest?
    package init(
      target: String, role: NodeRole, endpoints: Endpoints? = nil, bundle: Digest? = nil
    ) {
      self.target = target
      self.role = role
      self.endpoints = endpoints
      self.bundle = bundle
    }
  }
}

extension RoleAssigned.Departing.Kind {
  /// The noun for messages, as in `the departure of n2, which began at index 7`.
  package var noun: String {
    switch self {
    case .leave, .remove: "the departure of"
    case .demote: "the demotion of"
    }
  }

  /// The verb for messages, as in `n2 is leaving`.
  package var verb: String {
    switch self {
    case .leave: "is leaving"
    case .remove: "is being removed"
    case .demote: "is becoming a worker"
    }
  }

  /// The name in facts and events.
  package var name: String {
    switch self {
    case .leave: "leave"
    case .remove: "remove"
    case .demote: "demote"
    }
  }
}

// Decisions.
extension Cluster {
  func changeRole(_ roleChange: Command.ChangeRole, _ context: DecisionContext) throws(Refusal)
    -> Decision
  {
    let member = try activeMember(roleChange.target)
    switch roleChange.role {
    case .controlPlane: return try promote(member, roleChange, context)
    case .worker: return try demote(member, context)
    }
  }

  private func promote(
    _ member: Member, _ promotion: Command.ChangeRole, _ context: DecisionContext
  ) throws(Refusal) -> Decision {
    if departure?.node == member.id { try requireNoPendingChange() }
    if member.isControlPlane { return already(member.roleIndex) }
    guard let endpoints = promotion.endpoints else {
      throw .requestInvalid("it has no endpoints for \(member.name)")
    }
    if member.record.hasNoNodeKey { throw .notPromotable(member) }
    var record = member.record
    record.role = .controlPlane
    record.endpoints = endpoints
    try requireValid(record)
    try requireFree(endpoints, for: member.id)
    return context.accepted(
      .nodePromoted(
        NodePromoted(node: member.id, endpoints: endpoints, bundle: promotion.bundle)))
  }

  private func demote(_ member: Member, _ context: DecisionContext) throws(Refusal) -> Decision {
    guard member.isControlPlane else { return already(member.roleIndex) }
    if departure?.node != member.id {
      guard members.controlPlane.count > 1 else {
        throw .lastControlPlane(member.name, dependents: activeCount - 1)
      }
      guard member.id == leader || context.observation[member.id].isReachable else {
        throw .nodeUnreachable(member.name)
      }
    }
    return try depart(
      member, RoleAssigned.Departing(node: member.id, kind: .demote, forced: false), context)
  }

  /// Returns the event that makes a control-plane node a worker. It loses the endpoints that no
  /// worker has.
  func demotion(of id: NodeID) -> NodeDemoted {
    guard var endpoints = members[id]?.record.endpoints else {
      preconditionFailure("cannot demote node \(id): it is not a member")
    }
    endpoints.datastore = nil
    endpoints.apiserver = nil
    return NodeDemoted(node: id, endpoints: endpoints)
  }
}

extension Refusal {
  /// Returns the refusal to promote a worker that runs MicroK8s.
  package static func notPromotable(_ member: Member) -> Refusal {
    .recordInvalid(node: member.name, why: "it runs MicroK8s and not muster, so it stays a worker")
  }
}

// Effects.
extension Cluster {
  func contradiction(_ promoted: NodePromoted) -> String? {
    if let why = inactiveReason(promoted.node) { return why }
    if members[promoted.node]?.isControlPlane == true {
      return "node \(promoted.node) is a server already"
    }
    return promoted.endpoints.datastore == nil ? "it has no datastore endpoint" : nil
  }

  func contradiction(_ demoted: NodeDemoted) -> String? {
    if members[demoted.node]?.isControlPlane == false {
      return "node \(demoted.node) is a worker already"
    }
    return demoted.endpoints.datastore != nil || demoted.endpoints.apiserver != nil
      ? "it keeps an endpoint that no worker has" : nil
  }

  mutating func apply(_ promoted: NodePromoted, _ recorded: RecordedEvent) {
    members.update(promoted.node) {
      $0.record.role = .controlPlane
      $0.record.endpoints = promoted.endpoints
      $0.endpointIndex = recorded.index
      $0.roleIndex = recorded.index
    }
  }

  mutating func apply(_ demoted: NodeDemoted, _ recorded: RecordedEvent) {
    members.update(demoted.node) {
      $0.record.role = .worker
      $0.record.endpoints = demoted.endpoints
      $0.endpointIndex = recorded.index
      $0.roleIndex = recorded.index
      $0.apiserverReady = false
      $0.suspectedSince = nil
      $0.replicaLostSince = nil
      $0.voteLentTo = nil
    }
    if departure?.node == demoted.node { departure = nil }
  }
}
