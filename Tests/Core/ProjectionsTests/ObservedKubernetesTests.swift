import Basics
import Membership
import Projections
import Testing

@Suite("All reports say the same of Kubernetes") struct ObservedKubernetesTests {
  private let cluster: Cluster
  private let now: Timestamp

  /// Three control-plane nodes and the worker n4.
  init() {
    var builder = ClusterBuilder(controlPlane: 3)
    builder.join(4, .worker)
    for member in builder.cluster.nodes {
      let version = member.isControlPlane ? "0.3.0+kubernetes.1.34.3" : "0.3.0+kubelet.1.34.3"
      builder.append(
        .endpointRefreshed(
          EndpointRefreshed(
            node: member.id, endpoints: member.record.endpoints,
            apiserverReady: member.isControlPlane, version: version)))
    }
    cluster = builder.cluster
    now = builder.now
  }

  private func reports(
    _ nodes: ObservedKubernetes.Nodes, servers: Set<NodeID> = ProjectionsTests.nodes(1, 2, 3),
    dead: Int? = nil, after seconds: Int64 = 0, roleChanges: [NodeID: Timestamp] = [:],
    alerts: [Alert] = []
  ) -> (status: StatusReport, failures: [String]) {
    let alive = (1...4).filter { $0 != dead }.map { NodeID(UInt64($0)) }
    var health = ObservedHealth(
      observer: NodeID(1), hasLeader: true, fit: Set(alive).subtracting([NodeID(4)]),
      observations: Dictionary(
        uniqueKeysWithValues: alive.map { ($0, .init(ready: true, contactAge: .milliseconds(5))) }))
    health.add(ObservedKubernetes(nodes: nodes, readyServers: servers), in: cluster)
    let facts = HealthFacts(
      cluster: cluster, observedHealth: health, isConfirmed: true,
      replicas: (1...3).map { (n: Int) in
        .init(name: "n\(n)", applied: n == dead ? nil : cluster.lastIndex)
      },
      comparedAt: 1, divergent: [], endpointIndexes: [NodeID(4): cluster.endpointIndex])
    var status = StatusFacts(cluster, now: time(seconds), observedHealth: health, basis: .confirmed)
    status.roleChanges = roleChanges
    status.alerts = alerts
    return (
      StatusReport(status),
      Health(facts).assertions.filter { !$0.holds }.map { "\($0.id): \($0.detail)" }
    )
  }

  private func time(_ seconds: Int64) -> Timestamp {
    now + .seconds(seconds)
  }

  @Test("A new node is starting, and programs still read that it is not ready")
  func starting() {
    let (status, failures) = reports(.known(problems: [NodeID(4): "the Node is missing"]))
    #expect(status.pretty.contains("\n  n4 is starting\n") && status.next == nil)
    #expect(status.pretty.contains("worker   starting") && !status.pretty.contains("not Ready"))
    #expect(status.nodes.rows[3].state == .notReady && status.nodes.rows[3].isStarting)
    #expect(failures == ["kubernetes: n4 is not Ready: the Node is missing"])
  }

  @Test("A node on which Kubernetes was stopped is stopped, and not starting")
  func stopped() {
    let alert = Alert.stopped(on: "n4").reported(by: cluster.nodes[3], podRanges: [])
    let status = reports(.known(problems: [NodeID(4): "why"]), alerts: [alert]).status
    #expect(status.pretty.contains("worker   stopped") && !status.pretty.contains("starting"))
    #expect(status.next == "on n4: muster start" && status.nodes.rows[3].state == .notReady)
  }

  @Test("A replayed rollout leaves out a silent node, as the leader does")
  func replayedRollout() {
    var members = cluster.nodes
    members[1].suspectedSince = now
    let state = Cluster(id: cluster.id, incarnation: 1, formed: now, nodes: members)
    var rollout = Rollout(RolloutPlan(changing: [Setting("network-policy", "on")]), at: 1)
    let step = RolloutStep(members[1], .kubelet)
    rollout.position.step = step
    #expect(RolloutView(rollout, in: state, health: nil).skips(step))
  }

  @Test("A start ends after two minutes, also by a clock that is behind", arguments: [120, -3600])
  func slowStart(seconds: Int64) {
    let status = reports(.known(problems: [NodeID(4): "why"]), after: seconds).status
    #expect(status.pretty.contains("n4 is not Ready: why") && !status.pretty.contains("starting"))
    #expect(status.next == "muster doctor on n4 says what its Kubernetes lacks")
  }

  @Test("A promoted node is starting, and hides neither another fault nor its own death")
  func promoted() {
    let problems = ObservedKubernetes.Nodes.known(problems: [NodeID(2): "why", NodeID(4): "why"])
    let changes = [NodeID(2): time(500)]
    let status = reports(problems, after: 619, roleChanges: changes).status
    #expect(status.pretty.contains("  n4 is not Ready: why\n  n2 is starting\n"))
    #expect(status.next?.hasPrefix("muster doctor on n4") == true)
    let dead = reports(problems, dead: 2, after: 619, roleChanges: changes).status
    #expect(!dead.pretty.contains("starting"))
  }

  @Test("A starting node that sees no Nodes yet blames no other node", arguments: [0, 500])
  func startingObserver(seconds: Int64) {
    let changes = [NodeID(1): time(seconds)]
    let status = reports(.unknown("why"), after: seconds, roleChanges: changes).status
    #expect(status.pretty.contains("\n  n1 is starting\n") && !status.pretty.contains("not Ready"))
    #expect(status.next == nil)
  }

  @Test("Status names the releases, also of an earlier state")
  func releases() {
    var status = reports(.known(problems: [:])).status
    #expect(status.pretty.contains("kubernetes: 3 of 3 api servers ready, release 1.34.3\n"))
    status.nodes.rows[0].kubernetes = KubernetesRelease("1.34.10")
    #expect(status.pretty.contains("ready, releases 1.34.3 and 1.34.10\n"))
    status.basis = .replayed
    #expect(status.pretty.contains("ready, releases 1.34.3 and 1.34.10\n"))
  }

  @Test("With Ready Nodes and API servers, nothing is reported")
  func whole() {
    let (status, failures) = reports(.known(problems: [:]))
    #expect(failures.isEmpty && status.next == nil)
    #expect(status.nodes.rows.allSatisfy { $0.status == .ready && $0.state == .ready })
    #expect(!status.nodes.text(wide: false, on: .pipe).contains("REASON"))
  }

  @Test("A Node that is not Ready is shown with its reason, and is not taken for a lost machine")
  func notReady() {
    let reason = "NetworkReady=false no plugin"
    let (status, failures) = reports(.known(problems: [NodeID(2): reason, NodeID(4): reason]))
    let sentence = "n2 and n4 are not Ready: \(reason)"
    #expect(failures == ["kubernetes: \(sentence)"] && status.pretty.contains(sentence))
    #expect(status.nodes.rows.map(\.status) == [.ready, .notReady, .ready, .notReady])
    #expect(status.nodes.text(wide: false, on: .pipe).split(separator: "\n")[2].hasSuffix(reason))
    #expect(status.nodes.rows[1].reason == reason)
    #expect(status.next?.hasPrefix("install a network plugin") == true)
    #expect(status.highAvailability.isHighlyAvailable)
  }

  @Test("An API server counts only if it passes its checks, and without one no Node is Ready")
  func servers() {
    let one = reports(.known(problems: [:]), servers: nodes(1, 3))
    #expect(one.status.kubernetes == .servers(ready: 2, total: 3))
    #expect(one.failures == ["kubernetes: no API server is ready on n2"])
    let none = reports(.known(problems: [:]), servers: [])
    #expect(none.status.nodes.rows.allSatisfy { $0.status == .unknown } && none.failures.count == 1)
  }

  @Test("A dead machine is one failure", arguments: 2...4)
  func dead(node: Int) {
    let id = NodeID(UInt64(node))
    let (_, failures) = reports(
      .known(problems: [id: "silent"]), servers: nodes(1, 2, 3).subtracting([id]), dead: node)
    #expect(failures.count == 1 && failures[0].contains("n\(node)"), "\(failures)")
  }
}
