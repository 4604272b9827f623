// Carries out a change on a copy of the cluster's state, with the functions that the leader uses:
// `Cluster.decide` accepts or refuses, `RolePolicy` moves roles and leadership, and `Verdict` says
// what holds. So a preview is the act's own plan.

import Basics
package import Membership

/// A simulated state, what the leader observes in it, and the steps so far.
package struct WhatIfSimulation {
  /// Something that happens on the way.
  package enum Step {
    case note(String)
    case event(RecordedEvent, before: Cluster, after: Cluster)
  }

  package private(set) var cluster: Cluster
  package private(set) var observation: Observation
  /// The observation before the change. A node that comes back has the disk that it had then.
  private let initial: Observation
  package private(set) var steps: [Step] = []
  package private(set) var refusals: [Refusal] = []
  package private(set) var leaderMoves: String?
  private var requestCount: UInt64 = 1

  /// - Parameter observed: What the leader observes; nil to go by the log alone.
  package init(_ cluster: Cluster, _ observed: Observation?) {
    self.cluster = cluster
    var observation = observed ?? Observation(recorded: cluster)
    if observed == nil {
      let workers = cluster.nodes.filter {
        $0.isActive && !$0.isControlPlane && !$0.record.hasNoNodeKey
      }
      observation.alive.formUnion(workers.map(\.id))
    }
    // A history does not say which event schemas the nodes read today.
    for member in cluster.controlPlane where observation.formats[member.id] == nil {
      observation.formats[member.id] = UInt32(EventType.newestFormat)
    }
    // If enough voters are there, one of them is elected.
    observation.hasLeader = true
    observation.clock = nil
    observation.isCommitting = false
    self.observation = observation
    initial = observation
    electIfLeaderIsGone()
  }

  /// What holds now.
  package var verdict: Verdict { Verdict(cluster, observation) }

  private var holdsQuorum: Bool { verdict.quorumHeld }

  private func isReachable(_ id: NodeID) -> Bool {
    guard let member = cluster.node(id), !member.record.hasNoNodeKey else { return false }
    return member.isControlPlane ? observation[id].isReachable : observation.alive.contains(id)
  }

  private mutating func note(_ text: String) { steps.append(.note(text)) }

  // MARK: Changes (nothing is decided without a quorum)

  /// Removes a node as an operator would: without force or, if it is alive, by `leave` on it.
  package mutating func remove(_ member: Member) {
    guard holdsQuorum else { return }
    let plain = Command.removeNode(.init(target: member.id.description, force: false))
    switch decide(plain) {
    case nil: return
    case .nodeAlive(let name)?:
      note(
        "muster remove-node \(name) would be refused, because \(name) is alive: muster leave there "
          + "does the same")
      depart(member.id)
    case let refusal?: refusals.append(refusal)
    }
  }

  /// Removes a node exactly as the command was typed.
  package mutating func remove(_ member: Member, forced: Bool, by origin: NodeID?) {
    guard holdsQuorum else { return }
    let command = Command.removeNode(.init(target: member.id.description, force: forced))
    if forced { noteLeaderChange(without: member.id) }
    if let refusal = decide(command, by: origin) {
      refusals.append(refusal)
      leaderMoves = nil
    }
  }

  /// Makes a node leave.
  package mutating func depart(_ id: NodeID) {
    guard holdsQuorum else { return }
    noteLeaderChange(without: id)
    if let refusal = decide(.leave(id)) { refusals.append(refusal) }
  }

  /// Makes a control-plane node a worker.
  package mutating func demote(_ member: Member) {
    guard holdsQuorum, !alreadyHas(member, .worker) else { return }
    if member.isControlPlane { noteLeaderChange(without: member.id) }
    let command = Command.changeRole(.init(target: member.id.description, role: .worker))
    if let refusal = decide(command) { refusals.append(refusal) }
  }

  /// Promotes a worker, at its own address and on the default ports.
  package mutating func promote(_ member: Member) {
    guard holdsQuorum, !alreadyHas(member, .controlPlane) else { return }
    // The node takes part in its promotion, so it must be reachable.
    if member.isActive, !member.record.hasNoNodeKey, !isReachable(member.id) {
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
    observation[id] = .fit
    observation.formats[id] = UInt32(EventType.newestFormat)
    settle()
    // It runs what the other servers run.
    let peer = cluster.apiServers.first { $0.record.kubernetes != nil }
    let report = EndpointRefreshed(
      node: id, endpoints: endpoints, apiserverReady: true, version: peer?.record.version ?? version
    )
    decide(.refreshEndpoints(report), addsStep: false)
  }

  /// Whether a node already has a role and keeps it. If so, a step says it.
  private mutating func alreadyHas(_ member: Member, _ role: NodeRole) -> Bool {
    guard member.isActive, member.record.role == role, cluster.departure?.node != member.id else {
      return false
    }
    note("nothing: \(member.name) is a \(role.noun) already")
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
      let next = cluster.nodes(.voter).first { $0.id != id && isReachable($0.id) }
      leaderMoves =
        "\(cluster.name(of: id)) leads: leadership moves"
        + (next == nil ? " to whoever votes then" : " first, as soon as its successor is ready")
    }
  }

  /// Begins or ends the maintenance of a node, and lets vote and leadership move.
  package mutating func setMaintenance(of member: Member, on isOn: Bool) {
    guard holdsQuorum else { return }
    let target = member.id.description
    let command: Command =
      isOn ? .enterMaintenance(.init(target: target, duration: nil)) : .exitMaintenance(target)
    if let refusal = decide(command) { refusals.append(refusal) }
    settle()
  }

  /// Stops nodes in an orderly way, so that the only voter first gives its vote away.
  package mutating func stop(_ members: [Member]) {
    if members.count == 1, cluster.voters == members.map(\.id) {
      observation.isLeaderStopping = true
      settle()
      observation.isLeaderStopping = false
    }
    lose(members)
  }

  /// Makes nodes fail.
  package mutating func lose(_ members: [Member]) {
    let hadQuorum = holdsQuorum
    observation = observation.without(members.map(\.id))
    observation.alive.subtract(members.map(\.id))
    let names = joinedList(members.map(\.name), "and")
    guard holdsQuorum else {
      note(
        "\(names) lost: "
          + (hadQuorum
            ? "no quorum is left, nothing can be decided any more"
            : "there is no quorum without that either"))
      return
    }
    if let leader = cluster.leader, members.contains(where: { $0.id == leader }) {
      leaderMoves = "\(cluster.name(of: leader)) leads: another voter is elected"
      electIfLeaderIsGone()
    }
    for member in members where member.isActive && member.isControlPlane && !member.isSuspected {
      if let refusal = decide(.suspect(member.id)) {
        note("\(member.name) is not suspected: \(refusal.message)")
      }
    }
    for member in members where !member.isControlPlane {
      note("\(member.name) is a worker: the control plane does not depend on it")
    }
  }

  /// Makes lost nodes reachable again.
  package mutating func restore(_ members: [Member]) {
    for member in members where member.isActive && !member.record.hasNoNodeKey {
      observation[member.id] = initial[member.id] < .silent ? initial[member.id] : .fit
      observation.alive.insert(member.id)
    }
    guard holdsQuorum else { return }
    electIfLeaderIsGone()
    for member in members where cluster.node(member.id)?.isSuspected == true {
      if let refusal = decide(.recover(member.id)) {
        note("\(member.name) stays suspected: \(refusal.message)")
      }
    }
  }

  /// Adds new nodes.
  package mutating func join(_ count: Int, _ role: NodeRole) {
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
      observation.alive.insert(id)
      if isControlPlane { observation[id] = .fit }
      if let refusal = decide(.join(.init(node: record, secret: secret))) {
        return refusals.append(refusal)
      }
      if isControlPlane { startAPIServer(of: id, at: record.endpoints, version: "0") }
    }
  }

  /// Changes the cluster's policy.
  package mutating func change(_ policy: PolicyChanged) {
    guard holdsQuorum else { return }
    if let refusal = decide(.changePolicy(policy)) { refusals.append(refusal) }
  }

  /// Begins a rollout, and lists its steps.
  package mutating func rollOut(_ plan: RolloutPlan) {
    guard holdsQuorum else { return }
    if let refusal = decide(.setUp(.rolloutBegun(plan))) { return refusals.append(refusal) }
    for step in cluster.setup.rollout?.steps(in: cluster) ?? [] {
      guard isReachable(step.node) else {
        return refusals.append(.nodeUnreachable(cluster.name(of: step.node)))
      }
      note("\(step.title(in: cluster)) restarts")
    }
  }

  // MARK: What a leader does by itself

  /// Changes roles and leadership until nothing is left to do.
  package mutating func settle() {
    guard holdsQuorum else { return }
    for _ in 0..<50 {
      if cluster.joint != nil, cluster.datastore != nil, !verdict.acknowledgesWrites {
        let wait = "the change of voters may wait until a majority takes writes in the datastore"
        if case .note(wait)? = steps.last { return }
        return note(wait)
      }
      if cluster.joint != nil || cluster.departure != nil {
        guard decide(.settle, waits: false) == nil else { return }
        continue
      }
      guard let leader = cluster.leader else { return }
      if let next = RolePolicy.next(cluster, leader: leader, observation: observation) {
        guard decide(.assignRoles(next), waits: false) == nil else { return }
      } else if let successor = RolePolicy.successor(
        cluster, leader: leader, observation: observation),
        RolePolicy.shouldTransferLeadership(
          cluster, leader: leader, to: successor, observation: observation)
      {
        elect(successor)
      } else {
        return
      }
    }
  }

  /// Elects the best voter if the leader is unreachable, or has lost its vote. In that case it
  /// leads until the joint configuration ends.
  private mutating func electIfLeaderIsGone() {
    guard let leader = cluster.leader,
      !isReachable(leader) || cluster.node(leader)?.datastoreRole != .voter && cluster.joint == nil,
      let successor = RolePolicy.successor(cluster, leader: leader, observation: observation)
    else { return }
    elect(successor)
  }

  private mutating func elect(_ node: NodeID) {
    // Only the former leader was about to stop.
    observation.isLeaderStopping = false
    _ = apply(
      Envelope(
        time: cluster.lastTime, command: CommandID(high: 0, low: 0), fingerprint: 0, actor: "",
        event: .leaderElected(LeaderElected(node: node))), addsStep: false)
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
      electIfLeaderIsGone()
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
    if addsStep { steps.append(.event(recorded, before: before, after: cluster)) }
    return true
  }
}

/// Returns an address of the range for documentation (RFC 3849).
private func exampleAddress(_ number: Int, _ port: UInt16) -> Address? {
  Address(host: .ipv6(high: 0x2001_0db8 << 32 | 0xffff, low: UInt64(number)), port: port)
}
