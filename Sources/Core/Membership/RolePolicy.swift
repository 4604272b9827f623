/// The rules for datastore roles. They depend only on the state and the leader's observation.
///
/// The cluster's policy sets the numbers of voters and standbys; all other nodes are spares. If
/// there are fewer nodes that could vote, the number of voters is the next lower odd one, since a
/// smaller set of healthy voters tolerates more failures than a larger one with dead voters.
///
/// The reachable nodes can commit each change. A change lowers fault tolerance only if an operator
/// reduced the number of voters. It demotes the leader only to lend or return the only vote. Ties
/// are broken by the order of joining.
///
/// The default numbers are go-dqlite's (3 and 3, research: app/roles.go). Unlike go-dqlite, a voter
/// is replaced only once the log suspects it or it is in maintenance, and a cluster of two nodes
/// has one voter.
package enum RolePolicy {
  /// Returns the next change of roles; nil if there is none to make now.
  package static func next(
    _ cluster: Cluster, leader: NodeID, observation: Observation
  ) -> RoleAssigned? {
    guard cluster.joint == nil, cluster.departure == nil,
      cluster.node(leader)?.datastoreRole == .voter
    else { return nil }
    let plan = Plan(cluster, leader: leader, observation: observation, without: nil)
    guard plan.isCommittable(plan.current) else { return nil }

    if plan.candidates.contains(where: { $0.datastoreRole == nil }) {
      return plan.assignment(voters: plan.current, cause: .joined)
    }
    let isReduced = (plan.current.count - 1) / 2 > cluster.policy.voters / 2
    let sufficient = isReduced ? cluster.policy.voters / 2 : Int.max
    if let target = plan.target() ?? plan.lending() ?? plan.spread(),
      plan.isCommittable(target.voters),
      plan.tolerance(target.voters) >= min(sufficient, plan.tolerance(plan.current))
    {
      return plan.assignment(voters: target.voters, cause: target.cause)
    }
    let standbys = cluster.nodes(.standby).count
    return plan.assignment(
      voters: plan.current,
      cause: standbys > cluster.policy.standbys ? .surplus : .shortage)
  }

  /// Returns whether the leader should transfer leadership, so that it can lend its vote or return
  /// a borrowed one.
  package static func shouldTransferLeadership(
    _ cluster: Cluster, leader: NodeID, observation: Observation
  ) -> Bool {
    if cluster.node(leader)?.maintenance != nil { return true }
    return Plan(cluster, leader: leader, observation: observation, without: nil).returningLender(
      leader)
      != nil
  }

  /// Returns the role changes for the departure of a node with a datastore role. Refuses if the
  /// current or the remaining voters have no reachable majority.
  package static func departing(
    _ departing: RoleAssigned.Departing, _ cluster: Cluster, leader: NodeID,
    observation: Observation
  ) throws(Refusal) -> RoleAssigned {
    let name = cluster.name(of: departing.node)
    let plan = Plan(cluster, leader: leader, observation: observation, without: departing.node)
    guard !plan.candidates.isEmpty else {
      throw .lastControlPlane(name, dependents: cluster.activeCount - 1)
    }
    func loss(_ when: Refusal.QuorumLoss.LossTiming, _ voters: [NodeID]) -> Refusal {
      .quorumLoss(
        name,
        Refusal.QuorumLoss(
          when: when, voters: voters.map { cluster.name(of: $0) },
          reachable: voters.filter(plan.reachable.contains).map { cluster.name(of: $0) },
          needed: voters.count / 2 + 1))
    }
    let before = cluster.nodes(.voter).map(\.id)
    guard plan.isCommittable(before) else { throw loss(.now, before) }
    let votes = cluster.node(departing.node)?.datastoreRole == .voter
    let after = votes ? plan.target()?.voters ?? plan.current : plan.current
    guard after.contains(where: plan.eligible.contains) else {
      throw .noSuccessor(name, candidates: plan.candidates.map(\.name))
    }
    guard plan.isCommittable(after) else { throw loss(.after, after) }
    guard let assigned = plan.assignment(voters: after, cause: .departure, departing: departing)
    else { throw .rolesInvalid("\(name) has no role to give up") }
    return assigned
  }
}

/// The computation of one change of roles.
private struct Plan {
  let cluster: Cluster
  let leader: NodeID
  let reachable: Set<NodeID>
  /// The active control-plane nodes without the departing one, in the order of joining.
  let candidates: [Member]
  /// The candidates that could vote at once.
  let eligible: Set<NodeID>
  /// The departing node.
  let without: NodeID?

  init(_ cluster: Cluster, leader: NodeID, observation: Observation, without: NodeID?) {
    self.cluster = cluster
    self.leader = leader
    self.without = without
    let reachable = observation.reachable.union([leader])
    let caughtUp = observation.caughtUp.union([leader])
    candidates = cluster.controlPlane.filter { $0.id != without }
    eligible = Set(
      candidates.filter {
        $0.datastoreRole != nil && reachable.contains($0.id) && caughtUp.contains($0.id)
          && (!$0.isSuspected || $0.id == leader)
      }.map(\.id))
    self.reachable = reachable
  }

  /// The current voters without the departing one, in the order of joining.
  var current: [NodeID] { candidates.filter { $0.datastoreRole == .voter }.map(\.id) }

  /// Returns whether a majority of these voters is reachable.
  func isCommittable(_ voters: [NodeID]) -> Bool {
    FaultTolerance(voters: voters, healthy: reachable).hasQuorum
  }

  func tolerance(_ voters: [NodeID]) -> Int {
    FaultTolerance(voters: voters, healthy: eligible).margin
  }

  /// Returns the voters that should replace the current ones, and why; nil if nothing should
  /// change.
  func target() -> (voters: [NodeID], cause: RoleAssigned.Cause)? {
    var voters = current
    var cause: RoleAssigned.Cause?
    for lost in inJoinOrder(voters) where isLost(lost) {
      guard let successor = bestCandidate(besides: voters, replacing: lost) else { break }
      voters = voters.filter { $0 != lost } + [successor]
      cause = .replaced
    }
    if voters.allSatisfy({ !eligible.contains($0) }), let successor = bestCandidate(besides: voters)
    {
      voters.append(successor)
      cause = cause ?? .shortage
    }
    let size = self.targetSize
    while voters.count > size, let surplus = voterToDemote(of: voters) {
      voters.removeAll { $0 == surplus }
      cause = cause ?? .surplus
    }
    while voters.count < size, let added = bestCandidate(besides: voters) {
      voters.append(added)
      cause = cause ?? .shortage
    }
    return cause.map { (inJoinOrder(voters), $0) }
  }

  /// The number of nodes that should vote: odd, and limited by the policy and the available nodes.
  private var targetSize: Int {
    let wanted = cluster.policy.voters
    let available = current.count { !isLost($0) } + eligibleNonVoters(besides: current).count
    func odd(_ count: Int) -> Int { max(1, count - (count + 1) % 2) }
    func margin(_ size: Int) -> Int { min(size, available) - (size / 2 + 1) }
    let best = odd(min(wanted, available))
    let existing = current.count
    return existing > best && existing <= wanted && !existing.isMultiple(of: 2)
      && margin(existing) >= margin(best) ? existing : best
  }

  /// Returns the voters after a node in maintenance lends its vote, or a node gets it back.
  func lending() -> (voters: [NodeID], cause: RoleAssigned.Cause)? {
    // A leader first hands over to another voter, if there is one.
    let movable = current.filter { $0 != leader || current.count == 1 }
    for id in movable where cluster.node(id)?.maintenance != nil {
      guard let borrower = bestCandidate(besides: current, replacing: id) else { break }
      return (inJoinOrder(current.filter { $0 != id } + [borrower]), .maintenance)
    }
    for borrower in movable {
      if let lender = returningLender(borrower) {
        return (inJoinOrder(current.filter { $0 != borrower } + [lender]), .maintenance)
      }
    }
    return nil
  }

  /// Returns the node that lent its vote to this one, if its maintenance is over and it could vote
  /// at once.
  func returningLender(_ borrower: NodeID) -> NodeID? {
    eligibleNonVoters(besides: current).first { $0.voteLentTo == borrower }?.id
  }

  /// Returns whether the node is suspected and unreachable, and so will not return soon.
  private func isLost(_ id: NodeID) -> Bool {
    id != leader && !reachable.contains(id) && cluster.node(id)?.isSuspected == true
  }

  private func inJoinOrder(_ ids: [NodeID]) -> [NodeID] {
    candidates.map(\.id).filter(ids.contains)
  }

  private func domain(_ id: NodeID) -> String { cluster.node(id)?.record.failureDomain ?? "" }

  /// Returns the next node to vote: from the failure domain with the fewest voters, standbys before
  /// spares, then by the order of joining.
  private func bestCandidate(besides voters: [NodeID], replacing replaced: NodeID? = nil) -> NodeID?
  {
    let staying = voters.filter { $0 != replaced }
    return eligibleNonVoters(besides: voters).min { rank($0, staying) < rank($1, staying) }?.id
  }

  /// Returns the other nodes that could vote at once and are not in maintenance, in the order of
  /// joining.
  private func eligibleNonVoters(besides voters: [NodeID]) -> [Member] {
    candidates.filter {
      eligible.contains($0.id) && $0.maintenance == nil && !voters.contains($0.id)
    }
  }

  private func rank(_ member: Member, _ voters: [NodeID]) -> (Int, UInt8, UInt64) {
    let sharing = voters.count { domain($0) == member.record.failureDomain }
    return (sharing, member.datastoreRole?.rawValue ?? .max, member.joinIndex)
  }

  /// Returns the voter to demote: a lost one, else one that could not vote now, else one in
  /// maintenance, else the last that joined of the failure domain with the most voters. It is never
  /// the leader.
  private func voterToDemote(of voters: [NodeID]) -> NodeID? {
    func rank(_ id: NodeID) -> (Int, Int, UInt64) {
      let sharing = voters.count { domain($0) == domain(id) }
      let member = cluster.node(id)
      let health =
        isLost(id) ? 3 : !eligible.contains(id) ? 2 : member?.maintenance != nil ? 1 : 0
      return (health, sharing, member?.joinIndex ?? 0)
    }
    return voters.filter { $0 != leader }.max { rank($0) < rank($1) }
  }

  /// Returns the voters after one vote moves from a failure domain with several to one with none.
  func spread() -> (voters: [NodeID], cause: RoleAssigned.Cause)? {
    guard cluster.policy.spread else { return nil }
    let voters = current
    let domains = Set(voters.map(domain))
    let elsewhere = eligibleNonVoters(besides: voters).filter {
      !domains.contains($0.record.failureDomain)
    }
    let crowded = voters.filter { id in voters.count { domain($0) == domain(id) } > 1 }
    guard let promoted = elsewhere.min(by: { rank($0, voters) < rank($1, voters) }),
      let demoted = voterToDemote(of: crowded)
    else { return nil }
    return (inJoinOrder(voters.filter { $0 != demoted } + [promoted.id]), .spread)
  }

  /// Returns the event that makes these nodes voters and the others standbys or spares; nil if it
  /// would change nothing.
  func assignment(
    voters: [NodeID], cause: RoleAssigned.Cause, departing: RoleAssigned.Departing? = nil
  ) -> RoleAssigned? {
    var roles: [NodeID: DatastoreRole] = [:]
    for id in voters { roles[id] = .voter }
    let others = candidates.filter { !voters.contains($0.id) }.sorted {
      standbyRank($0) < standbyRank($1)
    }
    for (i, member) in others.enumerated() {
      roles[member.id] = i < cluster.policy.standbys ? .standby : .spare
    }
    var assignments: [RoleAssigned.Assignment] = []
    for member in candidates where roles[member.id] != member.datastoreRole {
      assignments.append(RoleAssigned.Assignment(node: member.id, role: roles[member.id]))
    }
    if let without { assignments.append(RoleAssigned.Assignment(node: without, role: nil)) }
    guard !assignments.isEmpty else { return nil }
    assignments.sort { $0.node < $1.node }
    return RoleAssigned(
      assignments: assignments, cause: cause, departing: departing,
      joint: Set(voters) != Set(cluster.voters))
  }

  /// Returns the key that orders the nodes without a vote: the first ones become standbys.
  private func standbyRank(_ member: Member) -> (Int, Int, UInt64) {
    (
      member.isSuspected || member.maintenance != nil ? 1 : 0,
      member.datastoreRole == .standby ? 0 : 1, member.joinIndex
    )
  }
}
