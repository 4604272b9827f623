// Judges the cluster's health by a list of assertions. The result is a pure function of the
// gathered facts. What could not be checked counts as failed, but a node that is away fails only
// the first assertion that misses it.

import Basics
package import Membership

/// The facts by which `muster health` judges a cluster.
package struct HealthFacts: Sendable {
  /// What one control-plane node reports. If it did not answer, only `name` and `problem` are set.
  package struct ReplicaFacts: Sendable {
    package var name: String
    package var applied: UInt64?
    /// How far its clock is ahead of the asking node's, and the error of that value.
    package var clockAhead: Duration?
    package var clockError: Duration = .zero
    /// The used share of the space that its log may take: 0 to 1.
    package var logUsage: Double?
    /// The free bytes on its log's disk.
    package var diskFree: Int?
    package var problem: String?

    package init(name: String, applied: UInt64? = nil, problem: String? = nil) {
      self.name = name
      self.applied = applied
      self.problem = problem
    }
  }

  package var cluster: Cluster
  package var observedHealth: ObservedHealth
  /// Whether a leader confirmed that this state is the latest.
  package var isConfirmed: Bool
  /// Sorted by name.
  package var replicas: [ReplicaFacts]
  /// The index at which histories were compared, and the nodes whose history differs there.
  package var comparedAt: UInt64
  package var divergent: [String]
  /// The index of the endpoint list that each worker has, taken from its latest request.
  package var endpointIndexes: [NodeID: UInt64]
  /// Problems that control-plane nodes detected and the log does not record.
  package var alerts: [Alert]
  package var datastore = DatastoreCondition()
  /// Whether the floating address of the API accepts a connection, if there is one.
  package var reachesAPIAddress: Bool = true

  package init(
    cluster: Cluster, observedHealth: ObservedHealth, isConfirmed: Bool, replicas: [ReplicaFacts],
    comparedAt: UInt64, divergent: [String], endpointIndexes: [NodeID: UInt64] = [:],
    alerts: [Alert] = []
  ) {
    self.cluster = cluster
    self.observedHealth = observedHealth
    self.isConfirmed = isConfirmed
    self.replicas = replicas
    self.comparedAt = comparedAt
    self.divergent = divergent
    self.endpointIndexes = endpointIndexes
    self.alerts = alerts
  }
}

/// The result of `muster health`: the answer to `GET /v1/health`, and what `-o json` prints.
package struct Health: Codable, Hashable, Sendable {
  package struct Assertion: Codable, Hashable, Sendable {
    /// A stable identifier.
    package var id: String
    /// The text after "waiting for".
    package var what: String
    package var holds: Bool
    /// What was found, or why the assertion fails.
    package var detail: String
    /// Its failures one by one, without those of conditions; nil unless it can tell them apart.
    package var alerts: [Alert]?

    private enum CodingKeys: String, CodingKey {
      case id
      case what = "waitingFor"
      case holds, detail, alerts
    }

    package init(id: String, what: String, holds: Bool, detail: String, alerts: [Alert]? = nil) {
      self.id = id
      self.what = what
      self.holds = holds
      self.detail = detail
      self.alerts = holds ? nil : alerts
    }
  }
  /// The datastore comes first. Each of the others depends on those before it.
  package var assertions: [Assertion]
  package var isGood: Bool { assertions.allSatisfy(\.holds) }

  /// The assertions of every cluster; the agent's own answer comes first.
  package static let catalogue: [(id: String, what: String)] = [
    ("agent", "the agent to answer"), ("datastore", "the datastore on all servers"),
    ("leader", "a leader"),
    ("voters", "all voters in contact, caught up and able to write"),
    ("applied", "every server within \(lagLimit) entries of the newest"),
    ("history", "one history on all servers"),
    ("identity", "one agent for each member, and one cluster"),
    ("roles", "datastore roles at their target"), ("clocks", "clocks within 1 s of each other"),
    ("space", "free space on disks and in logs"), ("suspicion", "no node under suspicion"),
    ("workers", "workers in contact and with the current endpoints"),
  ]

  /// The number of entries that a node may lag behind.
  package static let lagLimit: UInt64 = 256
  /// How much clocks may differ.
  private static let clockSkewLimit = Duration.seconds(1)
  /// The free bytes that a log needs, and the share of its space that it may use.
  private static let minimumFreeBytes = 64 << 20
  private static let maximumLogUsage = 0.9

  package init(_ facts: HealthFacts) {
    let found: [String: (Bool, String)] = [
      "agent": (true, facts.cluster.name(of: facts.observedHealth.observer)),
      "datastore": (facts.datastore.obstacle == nil, facts.datastore.summary),
      "leader": facts.leader,
      "voters": facts.voters, "applied": facts.applied, "history": facts.history,
      "identity": facts.identity,
      "roles": facts.roles, "clocks": facts.clocks(Self.clockSkewLimit),
      "space": facts.space(Self.minimumFreeBytes, Self.maximumLogUsage),
      "suspicion": facts.suspicion,
      "workers": facts.workers,
    ]
    let alerts = ["applied": facts.laggingReplicas, "workers": facts.laggingWorkers]
    assertions = Self.catalogue.map { id, what in
      let (holds, detail) = found[id] ?? (false, "not looked at")
      return Assertion(id: id, what: what, holds: holds, detail: detail, alerts: alerts[id])
    }
    if let (holds, detail, alerts) = facts.kubernetes {
      assertions.append(
        Assertion(
          id: "kubernetes", what: "Kubernetes on all nodes", holds: holds, detail: detail,
          alerts: alerts))
    }
  }

  package init(_ assertions: [Assertion]) { self.assertions = assertions }

  /// Creates the result for an agent that does not answer.
  package init(noAgent reason: String) {
    assertions = Self.catalogue.map { id, what in
      Assertion(
        id: id, what: what, holds: false,
        detail: id == "agent" ? reason : "unknown, the agent does not answer")
    }
  }

  /// Adds a note to an assertion without changing its result.
  package mutating func note(_ text: String, at id: String) {
    for index in assertions.indices where assertions[index].id == id {
      assertions[index].detail += "; \(text)"
    }
  }
}

extension HealthFacts {
  fileprivate var leader: (Bool, String) {
    guard observedHealth.hasLeader, let leader = cluster.leader else {
      return (false, "none is known")
    }
    let name = cluster.name(of: leader)
    return isConfirmed
      ? (true, name) : (false, "\(name) did not confirm in time")
  }

  fileprivate var voters: (Bool, String) {
    let all = Set(cluster.voters + cluster.outgoingVoters).sorted()
    let missing = missingVoters
    guard observedHealth.hasLeader else { return (false, "unknown without a leader") }
    if let names = unobservedNodes { return (false, names) }
    return missing.isEmpty
      ? (true, "\(all.count) of \(all.count)")
      : (false, "not \(joinedList(missing, "and")): \(all.count - missing.count) of \(all.count)")
  }

  /// Names the control-plane nodes that are not observed yet; nil if there are none.
  private var unobservedNodes: String? {
    let names = cluster.controlPlane.filter { observedHealth.unobserved.contains($0.id) }.map(
      \.name)
    return names.isEmpty ? nil : notHeardFrom(names)
  }

  /// The names of the voters that the assertion `voters` reports.
  private var missingVoters: [String] {
    guard observedHealth.hasLeader, unobservedNodes == nil else { return [] }
    return Set(cluster.voters + cluster.outgoingVoters).filter {
      observedHealth.observation[$0] != .fit
    }
    .sorted().map { cluster.name(of: $0) }
  }

  /// The names of the nodes that did not answer. The assertion `voters` or `applied` reports them.
  private var silent: [String] { replicas.filter { $0.applied == nil }.map(\.name) }

  /// Returns the result of an assertion that holds for all nodes that answered.
  private func holds(_ detail: String) -> (Bool, String) {
    (true, silent.isEmpty ? detail : "\(detail); without \(joinedList(silent, "and"))")
  }

  private var newest: UInt64 { replicas.compactMap(\.applied).max() ?? cluster.lastIndex }

  fileprivate var laggingReplicas: [Alert] {
    let behind = replicas.compactMap { replica -> Alert? in
      guard let applied = replica.applied, newest - applied > Health.lagLimit else { return nil }
      return Alert(of: replica.name, "\(replica.name) is \(newest - applied) entries behind")
    }
    let unanswered = replicas.filter { $0.applied == nil && !missingVoters.contains($0.name) }
      .map { Alert(of: $0.name, "\($0.name) did not answer\($0.problem.map { ": \($0)" } ?? "")") }
    return unanswered + behind
  }

  fileprivate var applied: (Bool, String) {
    let problems = laggingReplicas.map(\.text)
    return problems.isEmpty ? holds("up to date") : (false, problems.joined(separator: "; "))
  }

  fileprivate var history: (Bool, String) {
    if !divergent.isEmpty {
      let verb = divergent.count == 1 ? "differs" : "differ"
      return (
        false, "\(joinedList(divergent, "and")) \(verb) from the others at index \(comparedAt)"
      )
    }
    return holds("the same hash")
  }

  /// Machines left over from a preceding cluster are not a fault.
  fileprivate var identity: (Bool, String) {
    let alerts = alerts.filter { !$0.isAboutKubernetes }
    let problems = alerts.filter { $0.kind != Alert.predecessor }
    guard problems.isEmpty else { return (false, problems.map(\.text).joined(separator: "; ")) }
    return (true, alerts.map(\.text).joined(separator: "; "))
  }

  /// Nil if muster runs no Kubernetes.
  fileprivate var kubernetes: (Bool, String, [Alert])? {
    var parts: [Alert] = []
    var problems = alerts.filter { $0.kind == Alert.kubernetes }.map(\.text)
    // After a restore, the node takes a moment to report that it lacks the programs, and later
    // to report their release.
    if problems.isEmpty, cluster.setup.programs != nil, !cluster.runsKubernetes {
      parts.append(Alert("no server runs Kubernetes yet"))
      problems = parts.map(\.text)
    }
    guard cluster.runsKubernetes || !problems.isEmpty else { return nil }
    let table = NodeTable(cluster, now: cluster.lastTime, observedHealth: observedHealth)
    let servers = cluster.runsKubernetes ? cluster.apiServers : []
    let unready = servers.filter { !observedHealth.observation.isAPIReady(on: $0) }.map(\.name)
    let unreported = unready.filter { !silent.contains($0) }
    if !unreported.isEmpty {
      problems.append("no API server is ready on \(joinedList(unreported, "and"))")
      parts += unreported.map { Alert(of: $0, "no API server is ready on \($0)") }
    }
    if !reachesAPIAddress, let address = cluster.sharedAPIAddress {
      let alert = Alert(health: Trouble.api, "nothing answers at the api-address \(address)")
      problems.append(alert.text)
      parts.append(alert)
    }
    var reachable = table
    reachable.rows.removeAll { silent.contains($0.name) }
    problems += reachable.reasons
    for row in reachable.rows {
      guard let reason = row.reason else { continue }
      parts.append(
        row.status == .unknown
          ? Alert("it is not known which Nodes are Ready: \(reason)")
          : Alert(of: row.name, "\(row.name) is not Ready: \(reason)"))
    }
    guard problems.isEmpty else { return (false, problems.joined(separator: "; "), parts) }
    let nodes = table.rows.filter { !$0.isArbiter && $0.state != .left }
    let (_, detail) = holds(
      "\(servers.count - unready.count) of \(counted(servers.count, "API server")) and "
        + "\(nodes.count { $0.status == .ready }) of \(counted(nodes.count, "Node")) ready")
    return (true, detail, [])
  }

  fileprivate var roles: (Bool, String) {
    if let departure = cluster.departure {
      let verb = departure.kind == .demote ? departure.kind.verb : "departs"
      return (false, "\(cluster.name(of: departure.node)) \(verb)")
    }
    if cluster.joint != nil { return (false, "the voters are changing") }
    guard observedHealth.hasLeader, let leader = cluster.leader else {
      return (false, "unknown without a leader")
    }
    if let names = unobservedNodes { return (false, "unknown, \(names)") }
    let next = RolePolicy.next(cluster, leader: leader, observation: observedHealth.observation)
    guard let next else {
      let count = cluster.voters.count
      return (true, "\(counted(count, "voter")), \(cluster.nodes(.standby).count) standby")
    }
    let changes = next.assignments.map { assignment in
      "\(cluster.name(of: assignment.node)) \(assignment.role?.name ?? "out")"
    }
    return (false, "pending: \(changes.joined(separator: ", "))")
  }

  fileprivate func clocks(_ limit: Duration) -> (Bool, String) {
    let known = replicas.compactMap { replica in
      replica.clockAhead.map { (name: replica.name, ahead: $0, error: replica.clockError) }
    }
    guard let first = known.min(by: { $0.ahead < $1.ahead }),
      let last = known.max(by: { $0.ahead < $1.ahead })
    else { return holds("one clock") }
    let difference = last.ahead - first.ahead
    return difference - first.error - last.error <= limit
      ? holds("\(difference.wholeMilliseconds) ms at most")
      : (false, "\(last.name) is \(difference.wholeMilliseconds) ms ahead of \(first.name)")
  }

  fileprivate func space(_ leastFree: Int, _ mostFill: Double) -> (Bool, String) {
    var short: [String] = []
    for replica in replicas {
      guard let free = replica.diskFree, let fill = replica.logUsage else { continue }
      if free < leastFree { short.append("\(replica.name) has \(free >> 20) MiB left") }
      if fill >= mostFill { short.append("\(replica.name)'s log is \(Int(fill * 100)) % full") }
    }
    let least = replicas.compactMap(\.diskFree).min().map { "\($0 >> 20) MiB free at least" }
    return short.isEmpty ? holds(least ?? "") : (false, short.joined(separator: "; "))
  }

  fileprivate var suspicion: (Bool, String) {
    // The leader is alive, but leaders of older releases do not record their own recovery.
    let answering = cluster.controlPlane.filter { !silent.contains($0.name) }
    let suspected =
      answering
      .filter { $0.isSuspected && !(observedHealth.hasLeader && $0.id == cluster.leader) }
      .map { "\($0.name) is suspected" }
    let lost = answering.filter { $0.replicaLostSince != nil }
      .map { "\($0.name) lacks what it had acknowledged" }
    let all = suspected + lost
    return all.isEmpty ? holds("none") : (false, all.joined(separator: "; "))
  }

  private var ownWorkers: [Member] {
    cluster.nodes.filter { $0.isActive && !$0.isControlPlane && !$0.record.hasNoNodeKey }
  }

  fileprivate var laggingWorkers: [Alert] {
    func problem(of worker: Member) -> String? {
      guard observedHealth.observations[worker.id]?.ready == true else {
        return "\(worker.name) is not in contact"
      }
      guard let index = endpointIndexes[worker.id] else {
        return "\(worker.name) has not asked for endpoints yet"
      }
      guard index < cluster.endpointIndex else { return nil }
      return "\(worker.name) has an older list of API servers"
    }
    return ownWorkers.compactMap { worker in problem(of: worker).map { Alert(of: worker.name, $0) }
    }
  }

  fileprivate var workers: (Bool, String) {
    guard !ownWorkers.isEmpty else { return (true, "no workers") }
    let problems = laggingWorkers.map(\.text)
    return problems.isEmpty
      ? (true, counted(ownWorkers.count, "worker"))
      : (false, problems.joined(separator: "; "))
  }
}
