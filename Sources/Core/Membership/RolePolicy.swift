/// The rules for datastore roles. They depend only on the state and the leader's observation.
///
/// The cluster's policy sets the numbers of voters and standbys; all other nodes are spares. If
/// there are fewer nodes that could vote, the number of voters is the next lower odd one, since a
/// smaller set of healthy voters tolerates more failures than a larger one with dead voters.
///
/// The reachable nodes can commit each change. A change lowers fault tolerance only if an operator
/// reduced the number of voters. It demotes the leader only to move the only vote, or to keep a
/// fitter voter. Ties are broken by the order of joining.
///
/// A vote goes to a fit node. A slow one gets it only from a voter that is lost or departs, and
/// only if no fit one can take it. So if all nodes are slow, nothing moves.
///
/// The default numbers are go-dqlite's (3 and 3, research: app/roles.go). Unlike go-dqlite, a voter
/// is replaced only once the log suspects it, it stays unfit or it is in maintenance, and a cluster
/// of two nodes has one voter.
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
      plan.tolerance(target.voters) >= min(sufficient, plan.tolerance(plan.current)),
      let assigned = plan.assignment(voters: target.voters, cause: target.cause),
      cluster.lastCopyRefusal(of: .roleAssigned(assigned), observation) == nil
    {
      return assigned
    }
    let standbys = cluster.nodes(.standby).count
    return plan.assignment(
      voters: plan.current,
      cause: standbys > cluster.policy.standbys ? .surplus : .shortage)
  }

  /// Returns the voter that should lead next; nil if none can. The fittest comes first, then one
  /// that stays a voter, then the one with the longest log.
  /// - Parameter logLength: Returns how much of the log a voter has; nil if it must not lead.
  package static func successor(
    _ cluster: Cluster, leader: NodeID, observation: Observation,
    logLength: (NodeID) -> UInt64? = { _ in 0 }
  ) -> NodeID? {
    func rank(_ member: Member) -> (Fitness, Int, UInt64) {
      let isBorrower = cluster.controlPlane.contains { $0.voteLentTo == member.id }
      let leaves = member.maintenance != nil ? 2 : isBorrower ? 1 : 0
      return (observation[member.id], leaves, .max - (logLength(member.id) ?? 0))
    }
    let able = cluster.nodes(.voter).filter {
      $0.id != leader && observation[$0.id] < .stalled && logLength($0.id) != nil
    }
    return able.min { rank($0) < rank($1) }?.id
  }

  /// Returns whether the leader should hand over to its successor: it stays unfit, or its vote has
  /// to move for a maintenance.
  package static func shouldTransferLeadership(
    _ cluster: Cluster, leader: NodeID, to successor: NodeID, observation: Observation
  ) -> Bool {
    guard cluster.node(successor)?.maintenance == nil else { return false }
    if cluster.node(leader)?.maintenance != nil {
      return observation[successor] <= max(.slow, observation[leader])
    }
    guard observation[successor] == .fit else { return false }
    let plan = Plan(cluster, leader: leader, observation: observation, without: nil)
    return plan.staysUnfit(leader) || plan.returningLender(leader) != nil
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
    guard after.contains(where: { plan.readiness($0) < .unable }) else {
      throw .noSuccessor(name, obstacles: plan.candidates.map(plan.obstacle))
    }
    guard plan.isCommittable(after) else { throw loss(.after, after) }
    guard let assigned = plan.assignment(voters: after, cause: .departure, departing: departing)
    else { throw .rolesInvalid("\(name) has no role to give up") }
    return assigned
  }
}

/// How well a node could use a vote; the best comes first.
private enum Readiness: Comparable {
  case ready
  /// It is fit, but was troubled a short while ago.
  case recovering
  case slow
  /// Its datastore does not count, but probably only starts or elects.
  case awaitsDatastore
  case lacksDatastore
  case unable
}

/// The computation of one change of roles.
private struct Plan {
  let cluster: Cluster
  let leader: NodeID
  let observation: Observation
  let reachable: Set<NodeID>
  /// The active control-plane nodes without the departing one, in the order of joining.
  let candidates: [Member]
  /// The departing node.
  let without: NodeID?

  init(_ cluster: Cluster, leader: NodeID, observation: Observation, without: NodeID?) {
    self.cluster = cluster
    self.leader = leader
    self.observation = observation
    self.without = without
    reachable = observation.nodes(where: \.isReachable).union([leader])
    candidates = cluster.controlPlane.filter { $0.id != without }
  }

  func readiness(_ id: NodeID) -> Readiness {
    guard let member = cluster.node(id), member.datastoreRole != nil,
      member.isHealthy || id == leader
    else { return .unable }
    let isTroubled = observation.troubled.contains(id)
    return switch observation[id] {
    case .fit: isTroubled ? .recovering : .ready
    case .slow: .slow
    // A leader's datastore needs a moment after each election.
    case _ where id == leader && !isTroubled: .ready
    case .noDatastore: isTroubled ? .lacksDatastore : .awaitsDatastore
    default: .unable
    }
  }

  /// Returns why a node cannot take a vote, as a clause.
  func obstacle(_ member: Member) -> String {
    let name = member.name
    if member.maintenance != nil {
      return "\(name) is in maintenance (to end that: muster maintenance exit \(name))"
    }
    let recorded = member.isSuspected ? "is suspected" : "is not caught up"
    return "\(name) \(observation[member.id].problem ?? recorded)"
  }

  /// Returns whether the node is unfit, and has been so for a while.
  func staysUnfit(_ id: NodeID) -> Bool {
    observation[id] != .fit && observation.troubled.contains(id)
  }

  /// The current voters without the departing one, in the order of joining.
  var current: [NodeID] { candidates.filter { $0.datastoreRole == .voter }.map(\.id) }

  /// Returns whether a majority of these voters is reachable.
  func isCommittable(_ voters: [NodeID]) -> Bool {
    FaultTolerance(voters: voters, healthy: reachable).hasQuorum
  }

  func tolerance(_ voters: [NodeID]) -> Int {
    Verdict(cluster, observation, voters: voters).counted.margin
  }

  /// Returns the voters that should replace the current ones, and why; nil if nothing should
  /// change.
  func target() -> (voters: [NodeID], cause: RoleAssigned.Cause)? {
    var voters = current
    var cause: RoleAssigned.Cause?
    for lost in inJoinOrder(voters) where isLost(lost) {
      // A voter that still answers may be no worse than a slow standby in a moment.
      let least: Readiness = reachable.contains(lost) ? .recovering : .slow
      guard let successor = bestCandidate(least, besides: voters, replacing: lost) else { continue }
      voters = voters.filter { $0 != lost } + [successor]
      cause = .replaced
    }
    if without != nil, voters.allSatisfy({ readiness($0) == .unable }),
      let successor = bestCandidate(.lacksDatastore, besides: voters)
    {
      voters.append(successor)
      cause = cause ?? .shortage
    }
    let size = self.targetSize
    while voters.count > size, let surplus = voterToDemote(of: voters) {
      voters.removeAll { $0 == surplus }
      cause = cause ?? .surplus
    }
    while voters.count < size, let added = bestCandidate(newVoterReadiness, besides: voters) {
      voters.append(added)
      cause = cause ?? .shortage
    }
    for yielding in inJoinOrder(voters) where yieldsVote(yielding, among: voters) {
      // A node that has only just recovered may be slow again in a moment.
      let least: Readiness = observation.isLeaderStopping ? .recovering : .ready
      guard let successor = bestCandidate(least, besides: voters, replacing: yielding) else {
        break
      }
      voters = voters.filter { $0 != yielding } + [successor]
      cause = cause ?? .replaced
    }
    if voters.count == 1, let server = serverInstead(of: voters[0]) {
      voters = [server]
      cause = cause ?? .replaced
    }
    return cause.map { (inJoinOrder(voters), $0) }
  }

  /// Returns whether a voter that still works should give its vote to a fit node. A leader first
  /// hands over to another voter, if there is one.
  private func yieldsVote(_ id: NodeID, among voters: [NodeID]) -> Bool {
    guard id != leader || voters.count == 1 else { return false }
    return staysUnfit(id) && observation[id] == .slow
      || id == leader && observation.isLeaderStopping
  }

  /// Returns the server that should have the only vote in the place of an arbiter. Otherwise the
  /// loss of either machine would stop Kubernetes.
  private func serverInstead(of voter: NodeID) -> NodeID? {
    guard cluster.node(voter)?.record.isArbiter == true else { return nil }
    return nonVoters(.ready, besides: [voter]).first { server in
      !server.record.isArbiter && !(server.id == leader && observation.isLeaderStopping)
    }?.id
  }

  /// The worst readiness with which a node fills a free seat. Only a departure cannot wait.
  private var newVoterReadiness: Readiness { without == nil ? .recovering : .awaitsDatastore }

  /// The number of nodes that should vote: odd, and limited by the policy and the available nodes.
  private var targetSize: Int {
    let wanted = cluster.policy.voters
    let working =
      current.filter { !isLost($0) } + nonVoters(newVoterReadiness, besides: current).map(\.id)
    // Slow voters are better than a single one, but worse than three fit ones.
    let quick = working.count { !staysUnfit($0) }
    let available = quick >= 3 ? quick : working.count
    func odd(_ count: Int) -> Int { max(1, count - (count + 1) % 2) }
    func margin(_ size: Int) -> Int { min(size, available) - (size / 2 + 1) }
    let best = odd(min(wanted, available))
    let existing = current.count
    // Among slow disks, a voter that stalls may be no worse than the others in a moment.
    let lacksBetterSet =
      working.count { observation[$0] == .fit } < 3 && current.allSatisfy(reachable.contains)
    return existing > best && existing <= wanted && !existing.isMultiple(of: 2)
      && (margin(existing) >= margin(best) || lacksBetterSet) ? existing : best
  }

  /// Returns the voters after a node in maintenance lends its vote, or a node gets it back.
  func lending() -> (voters: [NodeID], cause: RoleAssigned.Cause)? {
    // A leader first hands over to another voter, if there is one.
    let movable = current.filter { $0 != leader || current.count == 1 }
    for id in movable where cluster.node(id)?.maintenance != nil {
      guard let borrower = bestCandidate(.recovering, besides: current, replacing: id) else {
        break
      }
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
    nonVoters(.recovering, besides: current).first { $0.voteLentTo == borrower }?.id
  }

  /// Returns whether the node acknowledges no writes, and will not do so soon.
  private func isLost(_ id: NodeID) -> Bool {
    let isGone = !reachable.contains(id) && cluster.node(id)?.isSuspected == true
    return id != leader && (isGone || staysUnfit(id) && !observation[id].acknowledgesWrites)
  }

  private func inJoinOrder(_ ids: [NodeID]) -> [NodeID] {
    candidates.map(\.id).filter(ids.contains)
  }

  private func domain(_ id: NodeID) -> String { cluster.node(id)?.record.failureDomain ?? "" }

  /// Returns the next node to vote, of at least this readiness: the readiest, then from the failure
  /// domain with the fewest voters, standbys before spares, then by the order of joining.
  private func bestCandidate(
    _ least: Readiness, besides voters: [NodeID], replacing replaced: NodeID? = nil
  ) -> NodeID? {
    let staying = voters.filter { $0 != replaced }
    return nonVoters(least, besides: voters).min { rank($0, staying) < rank($1, staying) }?.id
  }

  /// Returns the other nodes of at least this readiness that are not in maintenance, in the order
  /// of joining.
  private func nonVoters(_ least: Readiness, besides voters: [NodeID]) -> [Member] {
    candidates.filter {
      readiness($0.id) <= least && $0.maintenance == nil && !voters.contains($0.id)
    }
  }

  private func rank(_ member: Member, _ voters: [NodeID]) -> (Readiness, Int, UInt8, UInt64) {
    let sharing = voters.count { domain($0) == member.record.failureDomain }
    return (readiness(member.id), sharing, member.datastoreRole?.rawValue ?? .max, member.joinIndex)
  }

  /// Returns the voter to demote: a lost one, else one that acknowledges no writes, else one in
  /// maintenance, else a slow one, else the last that joined of the failure domain with the most
  /// voters. It is the leader only if all others are better.
  private func voterToDemote(of voters: [NodeID]) -> NodeID? {
    func weakness(_ id: NodeID) -> Int {
      if isLost(id) { return 5 }
      if readiness(id) > .slow { return readiness(id) == .unable ? 4 : 3 }
      if id != leader, cluster.node(id)?.maintenance != nil { return 2 }
      return readiness(id) == .slow ? 1 : 0
    }
    func rank(_ id: NodeID) -> (Int, Int, Int, UInt64) {
      let sharing = voters.count { domain($0) == domain(id) }
      return (weakness(id), id == leader ? 0 : 1, sharing, cluster.node(id)?.joinIndex ?? 0)
    }
    return voters.max { rank($0) < rank($1) }
  }

  /// Returns the voters after one vote moves from a failure domain with several to one with none.
  func spread() -> (voters: [NodeID], cause: RoleAssigned.Cause)? {
    guard cluster.policy.spread else { return nil }
    let voters = current
    let domains = Set(voters.map(domain))
    let elsewhere = nonVoters(.ready, besides: voters).filter {
      !domains.contains($0.record.failureDomain)
    }
    let crowded = voters.filter { id in voters.count { domain($0) == domain(id) } > 1 }
    guard let promoted = elsewhere.min(by: { rank($0, voters) < rank($1, voters) }),
      let demoted = voterToDemote(of: crowded.filter { $0 != leader })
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
