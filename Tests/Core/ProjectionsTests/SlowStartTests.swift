import Basics
import Membership
import Projections
import Testing

@Suite("What planned work excuses, and what it leaves visible") struct SlowStartTests {
  /// Returns some servers that run Kubernetes, and the workers n4 and n5, long after their joins.
  private func cluster(servers: Int) -> ClusterBuilder {
    var builder = ClusterBuilder(controlPlane: servers)
    for n in 4...5 { builder.join(n, .worker) }
    for member in builder.cluster.controlPlane {
      builder.append(
        .endpointRefreshed(
          EndpointRefreshed(
            node: member.id, endpoints: member.record.endpoints, apiserverReady: true,
            version: "0.8.0+kubernetes.1.34.3")))
    }
    builder.wait(3600)
    return builder
  }

  @Test("The start after an orderly stop is planned until the deadline, and a death is not")
  func slowStart() {
    var builder = cluster(servers: 3)
    builder.begin(Trouble.away, of: 2)
    builder.begin(Trouble.server, of: 2, .silent)
    builder.wait(200)
    builder.end(Trouble.away, of: 2)
    builder.wait(100)
    #expect(builder.isPlanned(Trouble.server, of: 2, .noDatastore))
    #expect(!builder.isPlanned(Trouble.server, of: 2, .silent))
    for condition in ["components", "network-probe", "workloads", Trouble.health] {
      #expect(builder.isPlanned(condition, of: 2) && !builder.isPlanned(condition, of: 3))
    }
    #expect(builder.isPlanned("workloads") && !builder.isPlanned(Trouble.api))
    #expect(!builder.isPlanned("backup", of: 2))
    builder.wait(305)
    #expect(!builder.isPlanned(Trouble.server, of: 2, .noDatastore))
    #expect(!builder.isPlanned("components", of: 2) && !builder.isPlanned("workloads"))
  }

  @Test("A stop that outlasts its deadline gets no second one")
  func lastingStop() {
    var builder = cluster(servers: 3)
    builder.begin(Trouble.away, of: 2)
    builder.wait(605)
    builder.begin(Trouble.away, of: 2)
    #expect(!builder.isPlanned("components", of: 2))
  }

  @Test("The start of the only server excuses the lack of its API, but not a later loss of it")
  func onlyServer() {
    var builder = cluster(servers: 1)
    builder.append(.trouble(.ended(builder.trouble(Trouble.stopped, of: 1), at: builder.now)))
    builder.wait(30)
    #expect(builder.isPlanned(Trouble.api) && builder.isPlanned("pod-ranges", of: 4))
    #expect(!builder.isPlanned("components", of: 4) && !builder.isPlanned(Trouble.writes))
    builder.wait(200)
    #expect(!builder.isPlanned(Trouble.api))
  }

  @Test("A dead site ends only while an API server is ready", arguments: [true, false])
  func deadSite(hasAPI: Bool) {
    var builder = cluster(servers: 1)
    let site = builder.trouble(Trouble.site, of: nil)
    builder.append(.trouble(.began(site)))
    for member in builder.cluster.controlPlane where !hasAPI {
      builder.append(
        .endpointRefreshed(
          EndpointRefreshed(
            node: member.id, endpoints: member.record.endpoints, apiserverReady: false,
            version: "0.8.0+kubernetes.1.34.3")))
    }
    let failing = builder.cluster.recordable([], at: builder.now)
    #expect(failing.map(\.key) == (hasAPI ? [] : [site.key]))
  }

  /// Returns the keys that the log should get after three looks.
  private func recorded(_ health: Health, _ cluster: Cluster, by failures: inout HealthFailures)
    -> [String]
  {
    for _ in 0..<3 { failures.take(health, cluster, Observation(recorded: cluster), alerts: []) }
    return failures.alerts.map { "\($0.condition ?? "") of \($0.subject ?? "")" }
  }

  @Test("An absent worker hides nothing that fails health elsewhere")
  func absentWorker() {
    var builder = cluster(servers: 3)
    builder.begin(Trouble.away, of: 4)
    builder.begin(Trouble.worker, of: 4)
    var observed = ObservedHealth(
      observer: NodeID(1), observation: Observation(recorded: builder.cluster))
    observed.add(.init(nodes: .known(problems: [NodeID(1): "it is full"])), in: builder.cluster)
    let facts = HealthFacts(
      cluster: builder.cluster, observedHealth: observed, isConfirmed: false, replicas: [],
      comparedAt: 1, divergent: [])
    var failures = HealthFailures()
    #expect(
      recorded(Health(facts), builder.cluster, by: &failures)
        == ["health of cluster", "health of n5", "health of n1"])
    #expect(!builder.isPlanned(Trouble.health) && !builder.isPlanned(Trouble.health, of: 1))
  }

  @Test("A health that does not answer is a trouble, and ends no other one")
  func noAnswer() {
    let cluster = cluster(servers: 3).cluster
    let silence = Health(noAgent: "it took too long")
    let full = Health([.init(id: "space", what: "space", holds: false, detail: "n1 is full")])
    var failures = HealthFailures()
    #expect(recorded(silence, cluster, by: &failures) == ["health of cluster"])
    #expect(recorded(full, cluster, by: &failures) == ["health-space of cluster"])
    #expect(
      recorded(silence, cluster, by: &failures) == ["health of cluster", "health-space of cluster"])
    #expect(recorded(Health([]), cluster, by: &failures) == [])
  }
}

extension ClusterBuilder {
  fileprivate mutating func wait(_ seconds: Int) { now = now + .seconds(seconds) }

  /// Returns a trouble that begins now, of a node or of the whole cluster.
  fileprivate func trouble(_ condition: String, of n: UInt64?, _ fitness: Fitness? = nil) -> Trouble
  {
    Trouble(
      .init(condition, of: n.map { "n\($0)" } ?? Trouble.wholeCluster), node: n.map { NodeID($0) },
      cause: "it fails", since: now, fitness: fitness)
  }

  fileprivate func isPlanned(_ condition: String, of n: UInt64? = nil, _ fitness: Fitness? = nil)
    -> Bool
  {
    cluster.isPlanned(trouble(condition, of: n, fitness), at: now)
  }

  fileprivate mutating func begin(_ condition: String, of n: UInt64, _ fitness: Fitness? = nil) {
    submit(.began(trouble(condition, of: n, fitness)))
  }

  fileprivate mutating func end(_ condition: String, of n: UInt64) {
    submit(.ended(trouble(condition, of: n), at: now))
  }

  private mutating func submit(_ request: TroubleEvent) {
    guard let event = cluster.troubleEvent(for: request, at: now) else {
      Issue.record("the log does not take \(request)")
      return
    }
    append(.trouble(event))
  }
}
