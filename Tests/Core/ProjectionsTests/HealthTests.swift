import Basics
import Membership
import Projections
import Testing

@Suite struct HealthTests {
  /// Returns the facts of a healthy cluster with three voters and a worker.
  private func healthyFacts() -> HealthFacts {
    var builder = ClusterBuilder(controlPlane: 3)
    builder.join(4, .worker)
    var sightings: [NodeID: ObservedHealth.NodeObservation] = [:]
    for n in 2...4 {
      sightings[NodeID(UInt64(n))] = .init(ready: true, contactAge: .milliseconds(5))
    }
    let replicas = (1...3).map { n in
      var replica = HealthFacts.ReplicaFacts(name: "n\(n)", applied: builder.cluster.lastIndex)
      replica.clockAhead = .milliseconds(n * 100)
      replica.clockError = .milliseconds(2)
      replica.logUsage = 0.1
      replica.diskFree = 1 << 33
      return replica
    }
    return HealthFacts(
      cluster: builder.cluster,
      observedHealth: ObservedHealth(
        observer: NodeID(1), hasLeader: true, fit: nodes(1, 2, 3), observations: sightings
      ),
      isConfirmed: true, replicas: replicas, comparedAt: builder.cluster.lastIndex, divergent: [],
      endpointIndexes: [NodeID(4): builder.cluster.endpointIndex])
  }

  private func failing(_ facts: HealthFacts) -> [String] {
    Health(facts).assertions.filter { !$0.holds }.map(\.id)
  }

  @Test("A cluster whose log names programs is not healthy until a node runs them")
  func withoutPrograms() {
    var facts = healthyFacts()
    #expect(!failing(facts).contains("kubernetes"))
    var setup = KubernetesSetup()
    let digest = Digest(words: [1, 0, 0, 0])
    setup.settings[SettingKey.programs] = .init("1.34.3 amd64 kubelet=\(digest) from /x", at: 1)
    facts.cluster = Cluster(
      id: facts.cluster.id, incarnation: 1, formed: facts.cluster.lastTime,
      nodes: Array(facts.cluster.nodes), departed: [], setup: setup)
    #expect(failing(facts).contains("kubernetes"))
  }

  @Test("In a healthy cluster every assertion holds, in the order of the catalogue")
  func allHold() {
    let health = Health(healthyFacts())
    #expect(health.isGood, "\(health.text)")
    #expect(health.assertions.map(\.id) == Health.catalogue.map(\.id))
    #expect(health.text.hasPrefix("waiting for the agent to answer: OK (n1)\n"))
    #expect(health.assertions.allSatisfy { $0.line.hasPrefix("waiting for \($0.what): OK") })
  }

  struct Case: Sendable, CustomTestStringConvertible {
    var testDescription: String
    /// The assertions that must fail, and how the first one's detail begins.
    var fails: [String]
    var says: String
    var change: @Sendable (inout HealthFacts) -> Void
  }

  static let cases: [Case] = [
    Case(
      testDescription: "no leader", fails: ["leader", "voters", "roles"], says: "none is known"
    ) { $0.observedHealth.observation.hasLeader = false },
    Case(
      testDescription: "a leader that does not confirm", fails: ["leader"],
      says: "n1 did not confirm in time"
    ) { $0.isConfirmed = false },
    Case(testDescription: "a voter that does not count", fails: ["voters"], says: "not n3: 2 of 3")
    {
      $0.observedHealth.observation = Observation(fit: nodes(1, 2))
    },
    Case(
      testDescription: "a voter that is not observed yet", fails: ["voters", "roles"],
      says: "n3 was not heard from yet"
    ) {
      $0.observedHealth.observations[NodeID(3)] = nil
      $0.observedHealth.observation[NodeID(3)] = .unknown
    },
    Case(
      testDescription: "a node that is behind", fails: ["applied"], says: "n1 is 257 entries behind"
    ) {
      for i in 1...2 { $0.replicas[i].applied = ($0.replicas[i].applied ?? 0) + 257 }
    },
    Case(
      testDescription: "a node that does not answer",
      fails: ["applied"], says: "n2 did not answer: refused"
    ) { $0.replicas[1] = .init(name: "n2", problem: "refused") },
    Case(testDescription: "a dead voter", fails: ["voters"], says: "not n2: 2 of 3") {
      var builder = ClusterBuilder(controlPlane: 3)
      builder.suspect(2)
      builder.join(4, .worker)
      $0.cluster = builder.cluster
      $0.endpointIndexes[NodeID(4)] = builder.cluster.endpointIndex
      $0.replicas[1] = .init(name: "n2", problem: "refused")
      $0.observedHealth.observation = Observation(fit: nodes(1, 3))
      $0.observedHealth.observations[NodeID(2)]?.ready = false
    },
    Case(
      testDescription: "a different history", fails: ["history"],
      says: "n3 differs from the others at index"
    ) { $0.divergent = ["n3"] },
    Case(testDescription: "clocks apart", fails: ["clocks"], says: "n3 is 1005 ms ahead of n1") {
      $0.replicas[0].clockAhead = .milliseconds(0)
      $0.replicas[2].clockAhead = .milliseconds(1005)
    },
    Case(testDescription: "a full disk", fails: ["space"], says: "n2 has 63 MiB left") {
      $0.replicas[1].diskFree = 63 << 20
    },
    Case(testDescription: "a full log", fails: ["space"], says: "n2's log is 90 % full") {
      $0.replicas[1].logUsage = 0.9
    },
    Case(
      testDescription: "a worker out of contact", fails: ["workers"], says: "n4 is not in contact"
    ) { $0.observedHealth.observations[NodeID(4)]?.ready = false },
    Case(
      testDescription: "a worker with old endpoints", fails: ["workers"],
      says: "n4 has an older list of API servers"
    ) { $0.endpointIndexes[NodeID(4)] = 1 },
    Case(
      testDescription: "a worker that never asked for endpoints", fails: ["workers"],
      says: "n4 has not asked for endpoints yet"
    ) { $0.endpointIndexes = [:] },
    Case(testDescription: "suspicion", fails: ["suspicion", "workers"], says: "n2 is suspected") {
      var builder = ClusterBuilder(controlPlane: 3)
      builder.join(4, .worker)
      builder.suspect(2)
      $0.cluster = builder.cluster
    },
    Case(
      testDescription: "voters that change", fails: ["roles"], says: "the voters are changing"
    ) {
      var builder = ClusterBuilder(controlPlane: 4)
      builder.assign([3: .standby, 4: .voter], cause: .replaced, joint: true, settle: false)
      $0.cluster = builder.cluster
      $0.observedHealth.observation = Observation(fit: nodes(1, 2, 3, 4))
    },
    Case(testDescription: "pending role changes", fails: ["roles"], says: "pending: n4 standby") {
      var builder = ClusterBuilder(controlPlane: 3)
      builder.join(4)
      $0.cluster = builder.cluster
      $0.observedHealth.observation = Observation(fit: nodes(1, 2, 3, 4))
    },
  ]

  @Test("Each assertion fails for its own reason only, and says which", arguments: cases)
  func table(_ example: Case) throws {
    var facts = healthyFacts()
    example.change(&facts)
    #expect(failing(facts) == example.fails, "\(Health(facts).text)")
    let first = try #require(Health(facts).assertions.first { !$0.holds })
    #expect(first.detail.hasPrefix(example.says), "\(first.detail)")
  }

  @Test("Without an agent every assertion fails, and only the agent's own gives a reason")
  func noAgent() {
    let health = Health(noAgent: "muster is not running")
    #expect(health.assertions.count { $0.holds } == 0)
    #expect(
      health.assertions[0].line == "waiting for the agent to answer: FAIL (muster is not running)")
    #expect(health.text.hasSuffix("\nNOT HEALTHY: 12 of 12 fail\n"))
    #expect(health.assertions.dropFirst().allSatisfy { $0.detail.hasPrefix("unknown") })
  }

  @Test("The warning appears while no node can be lost, in clusters that could survive a loss")
  func warning() {
    func warning(_ count: Int, healthy: Set<NodeID>, hasLeader: Bool = true) -> String? {
      HighAvailability(
        ClusterBuilder(controlPlane: count).cluster,
        observedHealth: ObservedHealth(
          observer: NodeID(1), hasLeader: hasLeader, fit: healthy)
      ).warning
    }
    #expect(warning(1, healthy: nodes(1)) == nil)
    #expect(warning(2, healthy: nodes(1, 2)) == nil)
    #expect(warning(3, healthy: nodes(1, 2, 3)) == nil)
    #expect(
      warning(3, healthy: nodes(1, 2))
        == "not one more node can be lost: losing n1 or n2 stops the cluster (see: muster status)")
    #expect(
      warning(3, healthy: [], hasLeader: false)
        == "no contact to a leader: nothing can be changed (see: muster status)")
    var single = ClusterBuilder(controlPlane: 3)
    single.append(.policyChanged(PolicyChanged(voters: 1)))
    single.assign([2: .standby, 3: .standby], cause: .surplus, joint: true, settle: true)
    #expect(HighAvailability(single.cluster).canLose == 0)
    #expect(HighAvailability(single.cluster).warning == nil, "the policy asks for one voter")
    #expect(warning(3, healthy: nodes(1))?.hasPrefix("the quorum is lost") == true)
  }
}
