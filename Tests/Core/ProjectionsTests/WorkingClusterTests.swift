import Basics
import Membership
import Projections
import Testing

@Suite("The verdict says what works for the user") struct WorkingClusterTests {
  private static let server = "0.8.0+kubernetes.1.34.3"
  private static let arbiter = "0.8.0+arbiter"

  /// Returns a cluster whose nodes have these versions, and ready API servers.
  private func cluster(_ versions: [String]) -> Cluster {
    var builder = ClusterBuilder(controlPlane: versions.count)
    for (member, version) in zip(builder.cluster.nodes, versions) {
      let report = EndpointRefreshed(
        node: member.id, endpoints: member.record.endpoints, apiserverReady: true, version: version)
      builder.append(.endpointRefreshed(report))
    }
    return builder.cluster
  }

  private func availability(_ cluster: Cluster, _ observation: Observation) -> HighAvailability {
    HighAvailability(
      cluster, observedHealth: ObservedHealth(observer: NodeID(1), observation: observation))
  }

  @Test("A node may be lost only if an API server is left", arguments: 0...3)
  func apiServers(ready: Int) {
    let cluster = cluster([Self.server, Self.server, Self.server])
    var observation = Observation(recorded: cluster)
    observation.unreadyAPIServers = Set(cluster.nodes.dropFirst(ready).map(\.id))
    let answer = availability(cluster, observation)
    #expect(answer.isHighlyAvailable == (ready >= 2) && answer.verdict.isWorking == (ready >= 1))
    #expect(answer.critical == (ready == 1 ? ["n1"] : []))
    #expect(answer.sentence.contains("API server") == (ready < 2))
    #expect((answer.warning == nil) == (ready >= 2))
    for member in cluster.nodes where ready > 0 {
      let isSpared = Verdict(cluster, observation.without([member.id])).isWorking
      #expect(isSpared != answer.critical.contains(member.name))
    }
  }

  @Test("An arbiter votes, and is no API server")
  func arbiters() {
    #expect(HighAvailability(cluster([Self.server, Self.server, Self.arbiter])).isHighlyAvailable)
    let alone = HighAvailability(cluster([Self.server, Self.arbiter, Self.arbiter]))
    #expect(!alone.isHighlyAvailable && alone.critical == ["n1"] && alone.warning == nil)
  }

  @Test("The node with the only ready API server is not to be switched off")
  func maintenance() throws {
    let cluster = cluster([Self.server, Self.server, Self.arbiter])
    var observation = Observation(recorded: cluster)
    observation.unreadyAPIServers = [NodeID(1)]
    var simulation = WhatIfSimulation(cluster, observation)
    simulation.setMaintenance(of: try #require(cluster.node(NodeID(2))), on: true)
    let member = try #require(simulation.cluster.node(NodeID(2)))
    #expect(VoteHandover(member, simulation.cluster, observation).outcome == .indispensable)
    observation.unreadyAPIServers = []
    #expect(VoteHandover(member, simulation.cluster, observation).outcome == .done)
  }

  @Test("Servers that would join bring their API servers")
  func joins() {
    var simulation = WhatIfSimulation(cluster([Self.server]), nil)
    simulation.join(2, .controlPlane)
    simulation.settle()
    #expect(simulation.verdict.isHighlyAvailable)
  }

  @Test("A full datastore takes no writes, and one that commits does")
  func writes() {
    let cluster = cluster([Self.server, Self.server, Self.server])
    var observation = Observation(recorded: cluster)
    observation.refusesWrites = true
    let full = availability(cluster, observation)
    #expect(!full.isHighlyAvailable && !full.verdict.takesWrites && full.quorumHeld)
    observation.refusesWrites = false
    for node in [NodeID(2), NodeID(3)] { observation[node] = .noDatastore }
    #expect(!Verdict(cluster, observation).takesWrites)
    observation.isCommitting = true
    let verdict = Verdict(cluster, observation)
    #expect(verdict.takesWrites && !verdict.isHighlyAvailable)
  }

  @Test("The only vote goes from an arbiter to a fit server, and stays there")
  func onlyVote() {
    let cluster = cluster([Self.arbiter, Self.server])
    #expect(cluster.voters == [NodeID(1)])
    var simulation = WhatIfSimulation(cluster, nil)
    simulation.settle()
    #expect(simulation.cluster.voters == [NodeID(2)] && simulation.steps.count == 2)
    var observation = Observation(recorded: cluster)
    observation[NodeID(2)] = .noDatastore
    #expect(RolePolicy.next(cluster, leader: NodeID(1), observation: observation) == nil)
  }

  @Test("What keeps failing health becomes a trouble, unless another one explains it")
  func healthFailures() {
    let cluster = cluster([Self.server])
    func recorded(_ ids: [String], looks: Int = 3, hasAPI: Bool = true, known: [Alert] = [])
      -> [String?]
    {
      var observation = Observation(recorded: cluster)
      if !hasAPI { observation.unreadyAPIServers = [NodeID(1)] }
      let health = Health(ids.map { .init(id: $0, what: $0, holds: false, detail: "it fails") })
      var failures = HealthFailures()
      for _ in 0..<looks { failures.take(health, cluster, observation, alerts: known) }
      return failures.alerts.map(\.condition)
    }
    for (id, _) in Health.catalogue {
      #expect(recorded([id]).count == 1 && recorded([id], looks: 2) == [])
    }
    let alert = Alert(ConditionID(kind: Alert.rival), text: "n2 still runs", fix: "")
    #expect(recorded(["space", "identity"], known: [alert]) == ["health-space"])
    #expect(recorded([], looks: 2, hasAPI: false) == ["api"])
    #expect(recorded([], looks: 1, hasAPI: false) == [])
  }
}
