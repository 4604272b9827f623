import Basics
import Membership
import Raft
import TestSupport
import Testing

/// Random histories. Every decided event can be applied, and the invariants hold after it.
@Suite struct HistoryTests {
  struct RandomHistory {
    var harness = ClusterHarness.formed()
    var random: SplitMix64
    var next = 2
    var submitted: [(CommandID, Command, UInt64)] = []
    var outcomeCounts: [String: Int] = [:]
    var stepCount = 0

    /// Whether hours pass between events, so that commands are forgotten.
    let isSlow: Bool

    init(seed: UInt64) {
      random = SplitMix64(seed: seed)
      isSlow = seed.isMultiple(of: 4)
    }

    mutating func pick<C: Collection>(_ items: C) -> C.Element? {
      items.randomElement(using: &random)
    }

    mutating func chance(_ percent: Int) -> Bool {
      Int.random(in: 0..<100, using: &random) < percent
    }

    mutating func step() {
      stepCount += 1
      if stepCount.isMultiple(of: 100) {
        let backup = harness.cluster.voters.first.map { Command.backup(by: $0, upTo: 1) }
        let isDue = stepCount.isMultiple(of: 200)
        _ = try? harness.submit((isDue ? backup : nil) ?? .foundDatastore)
        return
      }
      // Up to 5 s in most steps, up to 12 h in a few.
      let most: Int64 =
        chance(1) ? 43_200_000 : chance(20) ? 600_000 : isSlow && chance(50) ? 3_600_000 : 5000
      harness.now = Timestamp(
        milliseconds: harness.now.milliseconds + Int64.random(in: 0...most, using: &random))
      observe()
      if chance(10) { return elect() }
      if chance(8), let (id, command, fingerprint) = pick(submitted) {
        return ask(command, id: id, fingerprint: fingerprint)
      }
      let fresh = harness.newCommandID()
      let command = command()
      submitted.append((fresh, command, random.next()))
      ask(command, id: fresh, fingerprint: submitted[submitted.count - 1].2)
    }

    /// Makes random nodes unreachable, mostly leaving a quorum.
    mutating func observe() {
      let all = harness.cluster.controlPlane.map(\.id)
      var up = Set(all.filter { _ in chance(85) })
      for half in [harness.cluster.voters, harness.cluster.outgoingVoters] where chance(90) {
        up.formUnion(half.shuffled(using: &random).prefix(half.count / 2 + 1))
      }
      if chance(5) { up = [] }
      harness.reachable = up
      // Sorted, since the order of a set differs between processes.
      harness.caughtUp = Set(up.sorted().filter { _ in chance(90) })
      harness.alive = Set(harness.cluster.nodes.map(\.id).filter { up.contains($0) || chance(50) })
    }

    mutating func elect() {
      let voters = harness.cluster.voters + harness.cluster.outgoingVoters
      if let node = pick(Set(voters).intersection(harness.reachable ?? []).sorted()) {
        harness.elect(node)
        count("elect")
      }
    }

    mutating func count(_ kind: String) { outcomeCounts[kind, default: 0] += 1 }

    mutating func ask(_ command: Command, id: CommandID, fingerprint: UInt64) {
      let known = harness.cluster.recentCommands[id]
      let origin = harness.cluster.leader
      do {
        let decision = try harness.submit(
          command, id: id, fingerprint: fingerprint, reason: chance(50) ? "because" : "",
          origin: origin)
        switch decision {
        case .append(let envelope, _):
          if case .settle = command {} else { #expect(known == nil, "\(command) happened twice") }
          count(envelope.event.type.name)
        case .already(let already):
          #expect(already.latest <= harness.cluster.lastIndex)
          if let known { #expect(already.first == known.first) }
          count("already")
        }
      } catch {
        #expect(!error.message.isEmpty && (1...7).contains(error.exitCode.rawValue))
        count(error.code)
      }
    }

    mutating func command() -> Command {
      let nodes = harness.cluster.nodes.map(\.id)
      let some = pick(nodes) ?? NodeID(1)
      switch Int.random(in: 0..<100, using: &random) {
      case 0..<8:
        let n = Int.random(in: 0..<60, using: &random)
        return .issueToken(
          TokenIssued(
            id: TokenID(UInt64(n)),
            secrets: [
              .init(hash: secret(n), roles: [.controlPlane]),
              .init(hash: secret(n + 1000), roles: [.worker]),
            ], uses: UInt32.random(in: 0...5, using: &random),
            expires: chance(50) ? harness.now + .seconds(7200) : nil))
      case 8..<10: return .revokeToken(TokenID(UInt64.random(in: 0..<60, using: &random)))
      case 10..<34: return join()
      case 34..<38: return .leave(some)
      case 38..<44:
        let name = harness.cluster.name(of: some)
        return .removeNode(.init(target: name, force: chance(40)))
      case 44..<52:
        let role = harness.cluster.node(some)?.record.role ?? .worker
        return .refreshEndpoints(
          EndpointRefreshed(
            node: some, endpoints: endpoints(Int(some.rawValue % 60) + 1, role),
            apiserverReady: role == .controlPlane && chance(70), version: "0.1.0"))
      case 52..<62:
        return .suspect(chance(50) ? harness.cluster.controlPlane.last?.id ?? some : some)
      case 62..<70:
        return .recover(chance(50) ? harness.cluster.controlPlane.last?.id ?? some : some)
      case 70..<80: return .settle
      case 80..<84: return operatorCommand(some)
      case 84..<88: return changeRole(some)
      default:
        let leader = harness.cluster.leader ?? NodeID(1)
        let roles = RolePolicy.next(
          harness.cluster, leader: leader, observation: harness.observation)
        return roles.map { .assignRoles($0) } ?? .settle
      }
    }

    mutating func changeRole(_ some: NodeID) -> Command {
      let role: NodeRole = chance(50) ? .controlPlane : .worker
      let node = chance(70) ? harness.cluster.nodes.filter { $0.record.role != role }.last?.id : nil
      let id = node ?? some
      let place = harness.cluster.node(id)?.record.endpoints.cluster.host
      let n = place.flatMap { host in (1...60).first { "127.0.0.\($0)" == host.description } } ?? 1
      return .changeRole(
        .init(
          target: id.description, role: role,
          endpoints: role == .worker || chance(5) ? nil : endpoints(n)))
    }

    mutating func operatorCommand(_ some: NodeID) -> Command {
      if chance(10) {
        return .changePolicy(
          PolicyChanged(
            voters: chance(70) ? UInt32.random(in: 0...9, using: &random) : nil,
            standbys: chance(30) ? UInt32.random(in: 0...9, using: &random) : nil,
            suspectAfter: chance(30) ? UInt32.random(in: 2000...9000, using: &random) : nil,
            spread: chance(30) ? chance(50) : nil))
      }
      if chance(40) {
        let away = harness.cluster.nodes.filter { $0.maintenance != nil }
        return .exitMaintenance((pick(away)?.id ?? some).description)
      }
      let seconds = chance(50) ? Int64.random(in: 0...100_000, using: &random) : nil
      return .enterMaintenance(
        .init(target: some.description, duration: seconds.map { .seconds($0) }))
    }

    mutating func join() -> Command {
      let n = chance(85) ? next : Int.random(in: 1..<next, using: &random)
      next = max(next, n + 1)
      let role: NodeRole = chance(60) ? .controlPlane : .worker
      var node = record(n % 60 + 1, role, domain: "\(n % 3)")
      node.id = NodeID(UInt64(n))
      node.name = "n\(n % 40)"
      node.key = key(n)
      let known = chance(80) ? pick(harness.cluster.tokens)?.id.rawValue : nil
      let token = known.map { Int($0) } ?? Int.random(in: 0..<60, using: &random)
      return .join(Command.Join(node: node, secret: secret(role == .worker ? token + 1000 : token)))
    }
  }

  /// Returns the first invariant that a state violates.
  private func violation(_ cluster: Cluster, leader: NodeID?) -> String? {
    let active = cluster.nodes.filter(\.isActive)
    if Set(active.map(\.name)).count != active.count { return "a duplicate name" }
    if Set(cluster.nodes.map(\.name)).count != cluster.nodes.count {
      return "a duplicate name of a node that left"
    }
    let addresses = active.flatMap(\.record.endpoints.all)
    if Set(addresses).count != addresses.count { return "a duplicate address" }
    if Set(active.map(\.record.key)).count != active.count { return "a duplicate key" }
    let gone = Set(cluster.departed.map(\.key))
    if active.contains(where: { gone.contains($0.record.key) }) { return "a departed key is back" }
    if cluster.departed.count != gone.count { return "a key departed twice" }
    for token in cluster.tokens {
      if token.issued.uses > 0, token.redemptions.count > Int(token.issued.uses) {
        return "token \(token.id) was redeemed too often"
      }
    }
    if ![1, 3, 5, 7].contains(cluster.voters.count) { return "\(cluster.voters.count) voters" }
    if let flaw = cluster.policy.invalidReason { return flaw }
    for member in cluster.nodes where member.voteLentTo != nil {
      let borrower = member.voteLentTo.flatMap(cluster.node)
      if member.datastoreRole == .voter || borrower?.datastoreRole != .voter {
        return "\(member.name) lent its vote, and \(borrower?.name ?? "no node") does not have it"
      }
    }
    if let joint = cluster.joint, joint.outgoing == cluster.voters {
      return "joint without a change of voters"
    }
    for member in cluster.nodes where member.datastoreRole != nil {
      if !member.isActive || !member.isControlPlane { return "\(member.name) has a role" }
    }
    if let departure = cluster.departure {
      guard let member = cluster.node(departure.node), member.isActive,
        member.datastoreRole == nil
      else { return "the departing node has left or has a role" }
      if departure.settled == (cluster.joint != nil) { return "settled is wrong" }
    }
    if cluster.nodes.map(\.joinIndex) != cluster.nodes.map(\.joinIndex).sorted() { return "order" }
    if cluster.servingAPIServers.contains(where: { !$0.isActive }) { return "a left node serves" }
    return nil
  }

  /// Returns the parts in which two states differ.
  private func changes(_ before: Cluster, _ after: Cluster) -> EventChanges {
    var changes: EventChanges = []
    func compare(_ part: EventChanges, _ view: (Cluster) -> [String]) {
      if view(before) != view(after) { changes.insert(part) }
    }
    let stayed = before.nodes.map(\.id).filter {
      before.node($0)?.isActive == true && after.node($0)?.isActive == true
    }
    compare(.members) { state in
      state.nodes.map { "\($0.id) \($0.isActive) \($0.record.key) \($0.record.role)" }
    }
    compare(.datastoreRoles) { state in
      DatastoreRole.allCases.flatMap { role in state.nodes(role).map { "\(role) \($0.id)" } }
        + state.outgoingVoters.map(\.description)
    }
    compare(.endpoints) { state in
      state.nodes.map { "\($0.record.endpoints)" } + state.servingAPIServers.map(\.name)
    }
    compare(.health) { state in stayed.map { "\(state.node($0)?.isHealthy == true)" } }
    compare(.roleCriteria) { state in
      ["\(state.policy) \(state.name(of: state.leader ?? NodeID(0)))"]
        + stayed.map { "\(state.node($0)?.maintenance == nil)" }
    }
    return changes
  }

  private func replay(_ log: [RecordedEvent]) -> Cluster {
    var cluster = Cluster()
    for event in log { #expect(cluster.evolve(event) == nil) }
    return cluster
  }

  @Test(
    "In random histories, decided events apply and the invariants hold",
    arguments: 1...Search.size(short: 4, full: 24))
  func histories(seed: Int) {
    var walk = RandomHistory(seed: UInt64(seed))
    var pendingSince: UInt64?
    for _ in 0..<400 {
      let before = walk.harness.cluster
      walk.step()
      let after = walk.harness.cluster
      if let why = violation(after, leader: after.leader) {
        Issue.record("\(why) after \(String(describing: walk.harness.log.last))")
        return
      }
      if let departure = after.departure {
        if let since = pendingSince {
          #expect(departure.index == since, "two departures at a time")
        }
        pendingSince = departure.index
      } else {
        pendingSince = nil
      }
      if before.lastIndex == after.lastIndex {
        #expect(before == after)
      } else if let type = walk.harness.log.last?.envelope.event.type {
        let undeclared = changes(before, after).subtracting(type.changes)
        #expect(undeclared == [], "Membership/Event.swift: \(type.name) changes more than it says")
      }
      #expect(after.departed.starts(with: before.departed))
      #expect(after.endpointIndex >= before.endpointIndex)
      let view = { (c: Cluster) in (c.controlPlane.map(\.record), c.servingAPIServers.map(\.id)) }
      #expect(
        (after.endpointIndex == after.lastIndex && after.lastIndex != before.lastIndex)
          == (view(before) != view(after)))
    }
    #expect(replay(walk.harness.log) == walk.harness.cluster, "equal logs give equal states")
    let middle = walk.harness.log.count / 2
    var resumed = restored(replay(Array(walk.harness.log[..<middle])))
    for event in walk.harness.log[middle...] { #expect(resumed.evolve(event) == nil) }
    #expect(resumed == walk.harness.cluster, "a checkpoint replaces the log before it")
  }

  private func restored(_ c: Cluster) -> Cluster {
    Cluster(
      id: c.id, incarnation: c.incarnation, formed: c.formed, nodes: c.nodes, departed: c.departed,
      tokens: c.tokens, leader: c.leader, term: c.term, joint: c.joint, departure: c.departure,
      policy: c.policy,
      policyIndex: c.policyIndex, datastore: c.datastore, lastBackup: c.lastBackup,
      eventFormat: c.eventFormat,
      lastIndex: c.lastIndex, lastTime: c.lastTime,
      endpointIndex: c.endpointIndex,
      recentCommands: RecentCommands(
        restoring: c.recentCommands.all, forgottenUntil: c.recentCommands.forgottenUntil))
  }

  @Test("The random histories cover most events and refusals")
  func coverage() {
    var kinds: Set<String> = []
    for seed in 1...12 {
      var walk = RandomHistory(seed: UInt64(seed))
      for _ in 0..<400 { walk.step() }
      kinds.formUnion(walk.outcomeCounts.keys)
    }
    for type in [
      "token.issued", "token.revoked", "node.joined", "node.left", "node.removed",
      "node.promoted", "node.demoted", "last-control-plane",
      "endpoint.refreshed", "role.assigned", "roles.settled", "node.suspected", "node.recovered",
      "elect", "already", "busy", "token-used", "token-expired", "token-revoked", "token-unknown",
      "key-departed", "name-taken", "address-taken", "node-alive", "node-itself", "reason-missing",
      "quorum-loss", "no-successor", "token-taken",
      "command-forgotten",
    ] {
      #expect(kinds.contains(type), "\(type) never happened: \(kinds.sorted())")
    }
  }

  @Test("A departure is completed even if the leader changes after each step")
  func finished() throws {
    for n in 1...4 {
      var harness = try ClusterHarness.controlPlane(4)
      try harness.submit(.leave(NodeID(UInt64(n))))
      harness.elect(NodeID(UInt64(n % 4 + 1)))
      try harness.submit(.settle)
      harness.elect(NodeID(UInt64((n + 1) % 4 + 1)))
      try harness.submit(.settle)
      #expect(harness.cluster.departure == nil)
      #expect(harness.cluster.node(NodeID(UInt64(n)))?.isActive == false)
      #expect(
        try harness.submit(.settle)
          == .already(
            PriorResult(
              first: harness.cluster.lastIndex, latest: harness.cluster.lastIndex, finished: true)
          ))
    }
  }
}
