// Simulates a change on a copy of the cluster's state.

import Basics
import Membership
import PlainText
import Projections

/// A simulated state, the nodes that are reachable in it, and the steps so far.
struct WhatIfSimulation {
  private(set) var cluster: Cluster
  private var reachable: Set<NodeID>
  /// Nodes that are briefly out of contact or behind, but not suspected.
  private var unhealthy: Set<NodeID>
  /// Nodes that were in contact so recently that they count as alive, even if unreachable.
  private let alive: Set<NodeID>
  private(set) var steps: [String] = []
  private(set) var refusals: [Refusal] = []
  private(set) var leaderMoves: String?
  private var requestCount: UInt64 = 1

  init(
    _ cluster: Cluster, unreachable: Set<String>, unhealthy: Set<String>, alive: Set<String>,
    inContact: Set<String>
  ) {
    self.cluster = cluster
    self.alive = Set(cluster.nodes.filter { alive.contains($0.name) }.map(\.id))
    self.unhealthy = Set(
      cluster.nodes.filter { node in
        let isJudged = node.datastoreRole == .voter && inContact.contains(node.name)
        return unhealthy.contains(node.name) || !node.isHealthy && !isJudged
      }.map(\.id))
    reachable = Set(
      cluster.nodes.filter {
        $0.isActive && !$0.record.isKeyless && !unreachable.contains($0.name)
          && (!$0.isSuspected || inContact.contains($0.name))
      }.map(\.id))
    if let leader = cluster.leader, !reachable.contains(leader) { elect() }
  }

  /// The current situation. A voter is healthy if it is reachable, not suspected and up to date.
  var summary: WhatIf.ClusterSummary {
    let health = ObservedHealth(
      observer: cluster.leader ?? NodeID(1), hasLeader: true, healthyVoters: healthy)
    let available = HighAvailability(cluster, observedHealth: health)
    return WhatIf.ClusterSummary(
      isHighlyAvailable: available.isHighlyAvailable, canLose: available.canLose,
      quorumHeld: available.quorumHeld, sentence: available.sentence,
      voters: cluster.nodes(.voter).map(\.name), standbys: cluster.nodes(.standby).map(\.name),
      endpoints: EndpointList(cluster).apiservers.map(\.description))
  }

  var holdsQuorum: Bool {
    FaultTolerance(
      voters: cluster.voters, outgoing: cluster.outgoingVoters, healthy: healthy
    ).hasQuorum
  }

  private var healthy: Set<NodeID> { reachable.subtracting(unhealthy) }

  private var observation: Observation {
    // A history does not say which event schemas the nodes read today.
    let formats = cluster.controlPlane.map { ($0.id, UInt32(EventType.newestFormat)) }
    return Observation(
      reachable: reachable, caughtUp: healthy, alive: reachable.union(alive),
      formats: Dictionary(uniqueKeysWithValues: formats))
  }

  // MARK: Changes (nothing is decided without a quorum)

  /// Removes a node as an operator would: without force or, if it is alive, by `leave` on it.
  mutating func remove(_ member: Member) {
    guard holdsQuorum else { return }
    let plain = Command.removeNode(.init(target: member.id.description, force: false))
    switch decide(plain) {
    case nil: return
    case .nodeAlive(let name)?:
      steps.append(
        "muster remove-node \(name) would be refused, because \(name) is alive: muster leave there "
          + "does the same")
      depart(member.id)
    case let refusal?: refusals.append(refusal)
    }
  }

  /// Removes a node exactly as the command was typed.
  mutating func remove(_ member: Member, forced: Bool, by origin: NodeID?) {
    guard holdsQuorum else { return }
    let command = Command.removeNode(.init(target: member.id.description, force: forced))
    if forced { noteLeaderChange(without: member.id) }
    if let refusal = decide(command, by: origin) {
      refusals.append(refusal)
      leaderMoves = nil
    }
  }

  mutating func depart(_ id: NodeID) {
    guard holdsQuorum else { return }
    noteLeaderChange(without: id)
    if let refusal = decide(.leave(id)) { refusals.append(refusal) }
  }

  mutating func demote(_ member: Member) {
    guard holdsQuorum, !alreadyHas(member, .worker) else { return }
    if member.isControlPlane { noteLeaderChange(without: member.id) }
    let command = Command.changeRole(.init(target: member.id.description, role: .worker))
    if let refusal = decide(command) { refusals.append(refusal) }
  }

  /// Promotes a worker, at its own address and on the default ports.
  mutating func promote(_ member: Member) {
    guard holdsQuorum, !alreadyHas(member, .controlPlane) else { return }
    // The node takes part in its promotion, so it must be reachable.
    if member.isActive, !member.record.isKeyless, !reachable.contains(member.id) {
      return refusals.append(.nodeUnreachable(member.name))
    }
    let host = member.record.endpoints.cluster.host
    var endpoints = member.record.endpoints
    endpoints.datastore = free(19001, of: host, for: member.id)
    endpoints.apiserver = free(16443, of: host, for: member.id)
    let command = Command.changeRole(
      .init(target: member.id.description, role: .controlPlane, endpoints: endpoints))
    if let refusal = decide(command) { return refusals.append(refusal) }
    startAPIServer(of: member.id, at: endpoints, version: member.record.versionField)
  }

  /// Lets the roles settle, and then reports a node's API server as ready.
  private mutating func startAPIServer(of id: NodeID, at endpoints: Endpoints, version: String) {
    settle()
    let report = EndpointRefreshed(
      node: id, endpoints: endpoints, apiserverReady: true, version: version)
    decide(.refreshEndpoints(report), addsStep: false)
  }

  /// Whether a node already has a role and keeps it. If so, a step says it.
  private mutating func alreadyHas(_ member: Member, _ role: NodeRole) -> Bool {
    guard member.isActive, member.record.role == role, cluster.departure?.node != member.id else {
      return false
    }
    steps.append(
      "nothing: \(member.name) is a \(role.name) node already, since index \(member.roleIndex)")
    return true
  }

  /// Returns the first address from that port on that no other member uses.
  private func free(_ first: UInt16, of host: Host, for id: NodeID) -> Address? {
    let taken = Set(
      cluster.nodes.filter { $0.isActive && $0.id != id }.flatMap(\.record.endpoints.all))
    return (first...UInt16.max).lazy.compactMap { Address(host: host, port: $0) }
      .first { !taken.contains($0) }
  }

  private mutating func noteLeaderChange(without id: NodeID) {
    if cluster.leader == id {
      let next = cluster.nodes(.voter).first { $0.id != id && reachable.contains($0.id) }
      leaderMoves =
        "\(cluster.name(of: id)) leads: leadership moves"
        + (next == nil ? " to whoever votes then" : " first, as soon as its successor is ready")
    }
  }

  mutating func lose(_ members: [Member]) {
    let hadQuorum = holdsQuorum
    for member in members { reachable.remove(member.id) }
    let names = joinedList(members.map(\.name), "and")
    guard holdsQuorum else {
      steps.append(
        "\(names) lost: "
          + (hadQuorum
            ? "no quorum is left, nothing can be decided any more"
            : "there is no quorum without that either"))
      return
    }
    if let leader = cluster.leader, members.contains(where: { $0.id == leader }) {
      leaderMoves = "\(cluster.name(of: leader)) leads: another voter is elected"
      elect()
    }
    for member in members where member.isActive && member.isControlPlane && !member.isSuspected {
      if let refusal = decide(.suspect(member.id)) {
        steps.append("\(member.name) is not suspected: \(refusal.message)")
      }
    }
    for member in members where !member.isControlPlane {
      steps.append("\(member.name) is a worker: the control plane does not depend on it")
    }
  }

  /// Makes lost nodes reachable again.
  mutating func restore(_ members: [Member]) {
    let back = members.filter { $0.isActive && !$0.record.isKeyless }.map(\.id)
    reachable.formUnion(back)
    unhealthy.subtract(back)
    guard holdsQuorum else { return }
    if let leader = cluster.leader, !reachable.contains(leader) { elect() }
    for member in members where cluster.node(member.id)?.isSuspected == true {
      if let refusal = decide(.recover(member.id)) {
        steps.append("\(member.name) stays suspected: \(refusal.message)")
      }
    }
  }

  mutating func join(_ count: Int, _ role: NodeRole) {
    guard cluster.isFormed, holdsQuorum else { return }
    guard let secret = Digest(bytes: Array(repeating: 0xab, count: 32)) else { return }
    let issued = TokenIssued(
      id: TokenID(0xff_ffff_ff00), secrets: [.init(hash: secret, roles: [role])], uses: 0,
      expires: nil)
    if let refusal = decide(.issueToken(issued), addsStep: false) {
      return refusals.append(refusal)
    }
    for number in 1...count {
      var name = "new\(number)"
      while self.cluster.node(named: name) != nil { name += "x" }
      let id = NodeID(UInt64.max - UInt64(number))
      var key = [UInt8](repeating: 0xcd, count: 32)
      key[31] = UInt8(number)
      guard let digest = Digest(bytes: key), let cluster = exampleAddress(number, 25000)
      else { continue }
      let isControlPlane = role == .controlPlane
      let record = NodeRecord(
        id: id, name: name, role: role,
        endpoints: Endpoints(
          cluster: cluster, datastore: isControlPlane ? exampleAddress(number, 19001) : nil,
          apiserver: isControlPlane ? exampleAddress(number, 16443) : nil),
        key: digest, failureDomain: "1", version: "0")
      reachable.insert(id)
      if let refusal = decide(.join(.init(node: record, secret: secret))) {
        return refusals.append(refusal)
      }
      if isControlPlane { startAPIServer(of: id, at: record.endpoints, version: "0") }
    }
  }

  mutating func change(_ policy: PolicyChanged) {
    guard holdsQuorum else { return }
    if let refusal = decide(.changePolicy(policy)) { refusals.append(refusal) }
  }

  mutating func rollOut(_ plan: RolloutPlan) {
    guard holdsQuorum else { return }
    if let refusal = decide(.setUp(.rolloutBegun(plan))) { return refusals.append(refusal) }
    for step in cluster.setup.rollout?.steps(in: cluster) ?? [] {
      guard reachable.contains(step.node) else {
        return refusals.append(.nodeUnreachable(cluster.name(of: step.node)))
      }
      steps.append("\(step.title(in: cluster)) restarts")
    }
  }

  // MARK: What a leader does by itself

  /// Applies role changes until none is left to do.
  mutating func settle() {
    guard holdsQuorum else { return }
    for _ in 0..<50 {
      if cluster.joint != nil || cluster.departure != nil {
        guard decide(.settle, waits: false) == nil else { return }
        continue
      }
      guard let leader = cluster.leader,
        let next = RolePolicy.next(cluster, leader: leader, observation: observation)
      else { return }
      guard decide(.assignRoles(next), waits: false) == nil else { return }
    }
  }

  /// Elects the first healthy voter.
  private mutating func elect() {
    guard let next = cluster.nodes(.voter).first(where: { healthy.contains($0.id) }) else {
      return
    }
    _ = apply(
      Envelope(
        time: cluster.lastTime, command: CommandID(high: 0, low: 0), fingerprint: 0, actor: "",
        event: .leaderElected(LeaderElected(node: next.id))), addsStep: false)
  }

  /// Decides a command and applies the event that follows.
  /// - Parameter waits: whether to complete pending changes first if the command has to wait for
  ///   them, as a leader does.
  /// - Returns: the refusal; nil if the command was accepted.
  @discardableResult
  private mutating func decide(
    _ command: Command, addsStep: Bool = true, by origin: NodeID? = nil, waits: Bool = true
  ) -> Refusal? {
    requestCount += 1
    let request = Request(
      id: CommandID(at: cluster.lastTime, random: (0xffff, requestCount)), command: command,
      actor: "what-if", reason: "what-if", origin: origin)
    do throws(Refusal) {
      let decision = try cluster.decide(
        request, fingerprint: requestCount, at: cluster.lastTime, observation: observation)
      guard case .append(let envelope, _) = decision else { return nil }
      if !apply(envelope, addsStep: addsStep) {
        return .requestInvalid("the event does not fit the state")
      }
      // A leader that lost its vote leads until the joint configuration ends.
      if let leader = cluster.leader, cluster.node(leader)?.datastoreRole != .voter,
        cluster.joint == nil
      {
        elect()
      }
      return nil
    } catch {
      guard waits, error.isTransient else { return error }
      settle()
      return decide(command, addsStep: addsStep, by: origin, waits: false)
    }
  }

  private mutating func apply(_ envelope: Envelope, addsStep: Bool) -> Bool {
    let before = cluster
    let recorded = RecordedEvent(
      index: cluster.lastIndex + 1, term: cluster.term, envelope: envelope)
    guard cluster.evolve(recorded) == nil else { return false }
    if addsStep {
      steps.append(
        "\(envelope.event.type.name): \(recorded.effect(from: before, to: cluster))")
    }
    return true
  }
}

/// Returns an address of the range for documentation (RFC 3849).
private func exampleAddress(_ number: Int, _ port: UInt16) -> Address? {
  Address(host: .ipv6(high: 0x2001_0db8 << 32 | 0xffff, low: UInt64(number)), port: port)
}
