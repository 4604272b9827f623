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
    (cluster, now) = (builder.cluster, builder.now)
  }

  private func reports(
    _ nodes: ObservedKubernetes.Nodes, servers: Set<NodeID> = ProjectionsTests.nodes(1, 2, 3),
    dead: Int? = nil
  ) -> (status: StatusReport, failures: [String]) {
    let alive = (1...4).filter { $0 != dead }.map { NodeID(UInt64($0)) }
    var health = ObservedHealth(
      observer: NodeID(1), hasLeader: true, healthyVoters: Set(alive).subtracting([NodeID(4)]),
      observations: Dictionary(
        uniqueKeysWithValues: alive.map { ($0, .init(ready: true, contactAge: 5)) }))
    health.kubernetes = ObservedKubernetes(nodes: nodes, readyServers: servers)
    let facts = HealthFacts(
      cluster: cluster, observedHealth: health, isConfirmed: true,
      replicas: (1...3).map { (n: Int) in
        .init(name: "n\(n)", applied: n == dead ? nil : cluster.lastIndex)
      },
      comparedAt: 1, divergent: [], endpointIndexes: [NodeID(4): cluster.endpointIndex])
    return (
      StatusReport(cluster, now: now, observedHealth: health, basis: .confirmed),
      Health(facts).assertions.filter { !$0.holds }.map { "\($0.id): \($0.detail)" }
    )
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
    #expect(status.yaml.contains("    reason: \"\(reason)\"\n"))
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
