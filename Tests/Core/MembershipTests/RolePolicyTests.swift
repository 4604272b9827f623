import Basics
import Membership
import TestSupport
import Testing

@Suite struct RolePolicyTests {
  /// The current state of a node.
  enum Health: Int, CaseIterable {
    case fit, lagging, gone, unseen, flapping
    var reachable: Bool { self == .fit || self == .lagging || self == .flapping }
    var caughtUp: Bool { self == .fit || self == .flapping }
    var suspected: Bool { self == .gone || self == .flapping }
  }
  struct Piece {
    var role: DatastoreRole?
    var health: Health
    var domain: String
  }

  /// Returns a cluster of these control-plane nodes; nil if it has no fit voter. The first one
  /// leads, or the last one if the first node's domain is 2.
  private func world(_ pieces: [Piece]) -> (Cluster, NodeID, Observation)? {
    let able = pieces.indices.filter { pieces[$0].role == .voter && pieces[$0].health == .fit }
    guard let lead = pieces.first?.domain == "2" ? able.last : able.first else { return nil }
    let start = Timestamp(milliseconds: 1000)
    var members: [Member] = []
    var observation = Observation(fit: [])
    for (i, piece) in pieces.enumerated() {
      // Ids decrease while join indexes increase, so that a mix-up of the two is found.
      let n = 20 - i
      let id = NodeID(UInt64(n))
      members.append(
        Member(
          record: record(n, domain: piece.domain), joined: start, joinIndex: UInt64(i + 1),
          datastoreRole: piece.role, suspectedSince: piece.health.suspected ? start : nil,
          endpointIndex: UInt64(i + 1)))
      if piece.health.reachable { observation[id] = .behind }
      if piece.health.caughtUp { observation[id] = .fit }
    }
    let leader = members[lead].id
    let cluster = Cluster(
      id: ClusterID(1), incarnation: 1, formed: start, nodes: members, leader: leader, term: 1,
      lastIndex: 100, lastTime: start)
    return (cluster, leader, observation)
  }

  /// Calls `body` with the combinations of roles and healths of `count` nodes.
  private func enumerate(
    _ count: Int, roles: [DatastoreRole?], healths: [Health], domains: [String],
    _ body: ([Piece]) -> Bool
  ) {
    let base = roles.count * healths.count
    var total = 1
    for _ in 0..<count { total *= base }
    // The stride has no common factor with `base`, so that every digit takes all its values.
    let step = count < 4 ? 1 : Search.size(short: 23, full: 1)
    for number in stride(from: 0, to: total, by: step) {
      var rest = number
      let pieces = (0..<count).map { i in
        let digit = rest % base
        rest /= base
        return Piece(
          role: roles[digit % roles.count], health: healths[digit / roles.count],
          domain: domains[i])
      }
      if !body(pieces) { return }
    }
  }

  private func evolve(_ cluster: inout Cluster, _ event: Event) -> String? {
    cluster.evolve(
      RecordedEvent(
        index: cluster.lastIndex + 1, term: cluster.term,
        envelope: Envelope(
          time: cluster.lastTime, command: CommandID(high: 0, low: cluster.lastIndex),
          fingerprint: 0, actor: "policy", event: event)))?.description
  }

  private func fit(_ cluster: Cluster, _ observation: Observation) -> Set<NodeID> {
    observation.nodes(where: \.hasEvents).intersection(
      cluster.controlPlane.filter { !$0.isSuspected && $0.datastoreRole != nil }.map(\.id))
  }

  /// Returns the first invariant that a step of the policy violates.
  private func violation(
    _ before: Cluster, _ step: RoleAssigned, _ after: Cluster, leader: NodeID,
    _ observation: Observation
  ) -> String? {
    let healthy = fit(before, observation)
    let old = FaultTolerance(voters: before.voters, healthy: healthy)
    let new = FaultTolerance(voters: after.voters, healthy: healthy)
    let both = FaultTolerance(
      voters: after.voters, outgoing: before.voters, healthy: observation.reachable)
    let promoted = Set(after.voters).subtracting(before.voters)
    let demoted = Set(before.voters).subtracting(after.voters)
    if !after.voters.contains(leader) { return "the leader loses its vote" }
    if !both.hasQuorum { return "it cannot be committed" }
    // After a reduction by an operator, the smaller number of voters sets the limit.
    let wanted = before.policy.voters
    let minimum = before.voters.count > wanted ? min(old.margin, wanted / 2) : old.margin
    if new.margin < minimum { return "it lowers fault tolerance" }
    if !promoted.isSubset(of: healthy) { return "an unfit node gets a vote" }
    if after.voters != before.voters,
      after.voters.count.isMultiple(of: 2) || after.voters.count > max(wanted, before.voters.count)
    {
      return "\(after.voters.count) voters"
    }
    if step.cause == .replaced, new.margin <= old.margin { return "a replacement without gain" }
    if step.joint != (promoted.union(demoted) != []) { return "joint is wrong" }
    if before.voters.count <= wanted, ![.surplus, .spread, .maintenance].contains(step.cause),
      !demoted.allSatisfy({ before.node($0)?.isSuspected == true })
    {
      return "a voter is demoted that nobody suspects"
    }
    if step.cause == .spread, domains(after) <= domains(before) { return "no wider than before" }
    return nil
  }

  private func domains(_ cluster: Cluster) -> Int {
    Set(cluster.nodes(.voter).map(\.record.failureDomain)).count
  }

  /// Applies the policy until it changes nothing, and returns the first violation.
  private func run(_ pieces: [Piece]) -> String? {
    guard let (start, leader, observation) = world(pieces) else { return nil }
    var cluster = start
    for _ in 0..<8 {
      guard let step = RolePolicy.next(cluster, leader: leader, observation: observation) else {
        return finalViolation(cluster, leader, observation)
      }
      let before = cluster
      if let why = evolve(&cluster, .roleAssigned(step)) { return why }
      if let why = violation(before, step, cluster, leader: leader, observation) { return why }
      if step.joint, let why = evolve(&cluster, .rolesSettled(RolesSettled())) { return why }
    }
    return "the policy does not converge"
  }

  private func finalViolation(
    _ cluster: Cluster, _ leader: NodeID, _ observation: Observation
  ) -> String? {
    let voters = cluster.voters
    guard FaultTolerance(voters: voters, healthy: observation.reachable).hasQuorum else {
      return nil
    }
    let healthy = fit(cluster, observation)
    let idle = healthy.subtracting(voters)
    if cluster.controlPlane.contains(where: { $0.datastoreRole == nil }) { return "no role" }
    if voters.count < 3, voters.count + idle.count >= 3 { return "a third vote is possible" }
    if voters.count == 2, healthy.isSuperset(of: voters) { return "two voters" }
    let gone = voters.filter {
      $0 != leader && !observation.reachable.contains($0) && cluster.node($0)?.isSuspected == true
    }
    if voters.count == 3, !gone.isEmpty, !idle.isEmpty { return "a lost voter keeps its vote" }
    let standbys = cluster.nodes(.standby).count
    let rest = cluster.controlPlane.count - voters.count
    if standbys != min(3, rest) { return "\(standbys) standbys of \(rest)" }
    return nil
  }

  private let learners: [DatastoreRole?] = [.voter, .standby, .spare, nil]

  @Test(
    "Every step can be committed, keeps fault tolerance, and keeps the leader a voter",
    arguments: 1...4
  )
  func exhaustive(count: Int) {
    let healths = count < 4 ? Health.allCases : [.fit, .lagging, .gone, .unseen]
    let roles: [DatastoreRole?] = count < 4 ? learners : [.voter, .standby, nil]
    for domains in [["1", "1", "1", "1"], ["1", "1", "2", "3"], ["2", "1", "1", "2"]] {
      enumerate(count, roles: roles, healths: healths, domains: domains) { pieces in
        guard let why = run(pieces) else { return true }
        Issue.record("\(why): \(pieces)")
        return false
      }
    }
  }

  @Test("The same holds for five nodes")
  func five() {
    enumerate(
      5, roles: [.voter, .standby], healths: [.fit, .lagging, .gone, .unseen],
      domains: ["1", "2", "2", "1", "3"]
    ) { pieces in
      guard let why = run(pieces) else { return true }
      Issue.record("\(why): \(pieces)")
      return false
    }
  }

  /// Returns the first invariant that a node's departure violates.
  private func departure(_ pieces: [Piece], of leaving: Int) -> String? {
    guard let (cluster, leader, observation) = world(pieces) else { return nil }
    let node = cluster.nodes[leaving].id
    guard cluster.nodes[leaving].datastoreRole != nil else { return nil }
    let departing = RoleAssigned.Departing(node: node, kind: .remove, forced: true)
    let healthy = fit(cluster, observation).subtracting([node])
    let held = FaultTolerance(voters: cluster.voters, healthy: observation.reachable).hasQuorum
    let step: RoleAssigned
    do {
      step = try RolePolicy.departing(departing, cluster, leader: leader, observation: observation)
    } catch {
      // The reason must be a lack of other nodes, of a reachable quorum or of a fit node.
      let justified =
        cluster.nodes.count == 1 || !held || healthy.isEmpty
        || healthy.isDisjoint(with: cluster.voters) && cluster.voters.count > 3
      return justified ? nil : "refused without need: \(error.code)"
    }
    var after = cluster
    if let why = evolve(&after, .roleAssigned(step)) { return why }
    if !held { return "it cannot be committed" }
    if after.node(node)?.datastoreRole != nil { return "it keeps its role" }
    if cluster.node(node)?.datastoreRole != .voter {
      return step.joint ? "a learner's departure is joint" : nil
    }
    if ![1, 3].contains(after.voters.count) { return "\(after.voters.count) voters" }
    if !FaultTolerance(voters: after.voters, healthy: observation.reachable).hasQuorum {
      return "the rest is not available"
    }
    if Set(after.voters).isDisjoint(with: healthy) { return "nobody could lead" }
    if node != leader, !after.voters.contains(leader) { return "the leader loses its vote" }
    let wanted = healthy.count >= 3 && cluster.voters.count == 3 ? 3 : after.voters.count
    return after.voters.count == wanted ? nil : "a replacement was not named"
  }

  @Test(
    "A departure leaves an available cluster, and is refused only if that is impossible",
    arguments: 1...4)
  func departures(count: Int) {
    let healths = count < 4 ? Health.allCases : [.fit, .lagging, .gone, .unseen]
    let roles: [DatastoreRole?] = count < 4 ? learners : [.voter, .standby, nil]
    enumerate(count, roles: roles, healths: healths, domains: ["1", "1", "2", "3"]) { pieces in
      for leaving in 0..<count {
        if let why = departure(pieces, of: leaving) {
          Issue.record("\(why): node \(leaving) of \(pieces)")
          return false
        }
      }
      return true
    }
  }

  private func roles(_ domains: [String], up: Set<NodeID>? = nil) throws -> ClusterHarness {
    var harness = ClusterHarness.formed()
    for n in 2...domains.count { try harness.join(n, domain: domains[n - 1]) }
    harness.reachable = up
    harness.applyRolePolicy()
    return harness
  }

  @Test("Clusters grow as go-dqlite's do: V, V S, V V V, then three standbys, then spares")
  func growth() throws {
    let expected = [
      "voter", "voter standby", "voter voter voter", "voter voter voter standby",
      "voter voter voter standby standby", "voter voter voter standby standby standby",
      "voter voter voter standby standby standby spare",
    ]
    for count in 1...7 {
      let harness = try ClusterHarness.controlPlane(count)
      let roles = harness.cluster.nodes.map { $0.datastoreRole?.name ?? "-" }
      #expect(roles.joined(separator: " ") == expected[count - 1])
    }
  }

  @Test("One voter becomes three in one joint change, once two other nodes have caught up")
  func oneToThree() throws {
    var harness = ClusterHarness.formed()
    try harness.join(2)
    try harness.join(3)
    harness.caughtUp = [NodeID(2)]
    harness.applyRolePolicy()
    #expect(harness.roles() == ["n1 voter", "n2 standby", "n3 standby"])
    harness.caughtUp = nil
    let step = RolePolicy.next(
      harness.cluster, leader: NodeID(1), observation: harness.observation)
    #expect(
      step
        == RoleAssigned(
          assignments: [
            .init(node: NodeID(2), role: .voter), .init(node: NodeID(3), role: .voter),
          ], cause: .shortage, joint: true))
  }

  @Test(
    "A suspected voter's vote moves to a standby, and stays there after the recovery")
  func replaced() throws {
    var harness = try ClusterHarness.controlPlane(4)
    harness.reachable = [1, 3, 4].map { NodeID($0) }.reduce(into: []) { $0.insert($1) }
    harness.applyRolePolicy()
    #expect(harness.cluster.voters == [1, 2, 3].map { NodeID($0) }, "not before it is suspected")
    try harness.submit(.suspect(NodeID(2)))
    harness.applyRolePolicy()
    #expect(harness.roles() == ["n1 voter", "n2 standby", "n3 voter", "n4 voter"])
    let causes = harness.log.compactMap { recorded -> RoleAssigned.Cause? in
      if case .roleAssigned(let assigned) = recorded.envelope.event { assigned.cause } else { nil }
    }
    #expect(causes.last == .replaced)
    harness.reachable = nil
    try harness.submit(.recover(NodeID(2)))
    harness.applyRolePolicy()
    #expect(harness.roles() == ["n1 voter", "n2 standby", "n3 voter", "n4 voter"])
  }

  @Test("Voters spread over failure domains")
  func spread() throws {
    let harness = try roles(["1", "1", "1", "2", "3"])
    #expect(Set(harness.cluster.nodes(.voter).map(\.record.failureDomain)) == ["1", "2", "3"])
    #expect(harness.cluster.voters.contains(NodeID(1)))
    var late = try ClusterHarness.controlPlane(3)
    try late.join(4, domain: "2")
    late.applyRolePolicy()
    #expect(late.roles() == ["n1 voter", "n2 voter", "n3 standby", "n4 voter"])
  }

  @Test(
    "No roles change during a joint configuration or a departure, or without a quorum")
  func still() throws {
    var harness = try ClusterHarness.controlPlane(4)
    try harness.join(5)
    func next() -> RoleAssigned? {
      RolePolicy.next(harness.cluster, leader: NodeID(1), observation: harness.observation)
    }
    #expect(next()?.cause == .joined)
    harness.reachable = [NodeID(1)]
    #expect(next() == nil)
    harness.reachable = nil
    try harness.submit(.leave(NodeID(4)))
    #expect(harness.cluster.departure?.settled == true)
    #expect(next() == nil)
  }

  @Test("Role changes that the policy did not make are checked, too")
  func assign() throws {
    var harness = try ClusterHarness.controlPlane(3)
    let swap = RoleAssigned(
      assignments: [
        .init(node: NodeID(2), role: .standby), .init(node: NodeID(3), role: .standby),
      ],
      cause: .surplus, joint: true)
    harness.reachable = [NodeID(1)]
    #expect(throws: Refusal.self) { try harness.submit(.assignRoles(swap)) }
    harness.reachable = nil
    var wrong = swap
    wrong.joint = false
    #expect(throws: Refusal.self) { try harness.submit(.assignRoles(wrong)) }
    try harness.submit(.assignRoles(swap))
    do { try harness.submit(.assignRoles(swap)) } catch { #expect(error.code == "busy") }
    #expect(harness.cluster.voters == [NodeID(1)])
  }
}
