import Basics
import FakeKubernetes
import Membership
import Testing

@testable import Rules

@Suite struct IngressPlacementTests {
  private static let name = IngressController.objectName
  private let bench: ControllerBench

  init() throws {
    bench = try ControllerBench(.ingress)
    try bench.enableIngress()
  }

  /// The names of nodes and the labels that the DaemonSet asks for.
  private var places: [String] {
    let set = bench.api[Manifest<Kinds.DaemonSet>.self, "kube-system/" + Self.name]
    let affinity = set?.body["spec"]["template"]["spec"]["affinity"]["nodeAffinity"]
    return (affinity?.fields.values.first?["nodeSelectorTerms"].elements ?? []).flatMap { term in
      term["matchFields"].elements.flatMap { $0["values"].elements.map(\.text) }
        + term["matchExpressions"].elements.map { $0["key"].text }
    }.sorted()
  }

  private var isReported: Bool { bench.alerts.contains { $0.contains("w1 read every Secret") } }

  /// Stores the DaemonSet of a release that ran it on all nodes, with a ready pod on some of them.
  private func addEarlierIngress(on nodes: [String]) throws {
    try bench.api.put(Node(named: "w1"))
    var set = Manifest<Kinds.DaemonSet>.managed(Self.name, in: "kube-system")
    set.body["spec"]["template"]["spec"]["serviceAccountName"] = .string(Self.name)
    try bench.api.put(set)
    for node in nodes {
      var pod = Manifest<Kinds.Pod>(named: "traefik-\(node)", in: "kube-system")
      pod.metadata.labels["app.kubernetes.io/name"] = Self.name
      pod.body = [
        "spec": ["nodeName": .string(node)], "status": ["containerStatuses": [["ready": true]]],
      ]
      try bench.api.put(pod)
    }
  }

  private func set(_ key: String, to value: String?) async throws {
    bench.host.state.settings[key] = value
    try await bench.settle()
  }

  @Test("The ingress runs on the servers, or on the nodes that the operator names")
  func chosenNodes() async throws {
    bench.start()
    try await bench.settle()
    #expect(places == [KubernetesNames.controlPlaneLabel])
    try await set("ingress.nodes", to: "n1,w1")
    #expect(places == ["n1", "w1"] && !isReported)
    try await set("ingress.nodes", to: nil)
    #expect(places == [KubernetesNames.controlPlaneLabel])
  }

  @Test("A worker whose address may be in DNS keeps the ingress, until the operator decides")
  func keptWorker() async throws {
    try addEarlierIngress(on: ["n1", "w1"])
    bench.start()
    try await bench.settle()
    #expect(places == [KubernetesNames.controlPlaneLabel, "w1"] && isReported)
    try await set("ingress.nodes", to: "n1")
    #expect(places == ["n1"] && !isReported)
    try await set("ingress.nodes", to: nil)
    #expect(places == [KubernetesNames.controlPlaneLabel] && !isReported)
  }

  @Test("With a pool it leaves the workers, if a server can serve", arguments: [true, false])
  func pool(isOnServer: Bool) async throws {
    bench.host.state.settings[SettingKey.pool] = "10.0.0.200"
    try addEarlierIngress(on: isOnServer ? ["n1", "w1"] : ["w1"])
    bench.start()
    try await bench.settle()
    #expect(places == [KubernetesNames.controlPlaneLabel] + (isOnServer ? [] : ["w1"]))
    #expect(isReported == !isOnServer)
  }
}
