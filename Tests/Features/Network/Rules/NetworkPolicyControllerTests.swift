import FakeKubernetes
import Kubernetes
import Testing

@testable import Rules

extension ControllerCase {
  static let networkPolicy = ControllerCase(
    controller: NetworkPolicyController(), request: "list networkpolicies",
    prepare: { bench in
      bench.host.state.settings["network"] = "on"
      try bench.api.put(NetworkPolicy(named: "closed", in: "shop"))
    },
    isDone: { $0.alerts.contains { $0.contains("nothing comes of") && $0.contains("shop/closed") } }
  )
}

@Suite struct NetworkPolicyControllerTests {
  @Test("The alert outlasts the API servers, and goes with muster's network")
  func alert() async throws {
    let bench = try ControllerBench(.networkPolicy)
    bench.start()
    try await bench.settle()
    bench.api.set(.unreachable, for: "")
    try await bench.wait(for: "the end of the watches") { bench.api.openWatches == 0 }
    try await bench.nextPass()
    #expect(ControllerCase.networkPolicy.isDone(bench))
    bench.host.state.settings["network"] = "off"
    try await bench.wait(for: "the end of the alert") { bench.alerts.isEmpty }
  }

  @Test("Pods are watched only while there is a policy, and a faulty one is named")
  func projection() async throws {
    let bench = try ControllerBench(.networkPolicy)
    var controller: NetworkPolicyController? {
      bench.group.controller(NetworkPolicyController.self)
    }
    bench.host.state.settings["network-policy"] = "on"
    bench.api.remove(NetworkPolicy.self, "shop/closed")
    try bench.api.put(Pod(named: "db", in: "shop"), with: #"{"spec": {"nodeName": "n2"}}"#)
    bench.start()
    try await bench.settle()
    #expect(controller?.policy?.part(of: "n2") == NodePolicy())
    #expect(!bench.api.requests.contains("list pods"))

    let rule = #"{"from": [{"ipBlock": {"cidr": "010.0.0.0/8"}}]}"#
    try bench.api.put(
      NetworkPolicy(named: "odd", in: "shop"),
      with: #"{"spec": {"policyTypes": ["Ingress"], "ingress": [\#(rule)]}}"#)
    try await bench.settle()
    let part = try #require(controller?.policy?.part(of: "n2"))
    #expect(part.pods.values.map(\.ingress) == [0] && part.profiles == [[]])
    #expect(bench.alerts.map { $0.contains("shop/odd allows nothing") } == [true])

    let generation = controller?.generation
    try bench.api.edit(Pod.self, "shop/db") { $0.status.phase = "Running" }
    try await bench.settle()
    #expect(controller?.generation == generation)
    bench.api.set(.unreachable, for: "")
    try await bench.wait(for: "no outdated rules") { controller?.policy == nil }
  }

  @Test("A watch that always fails after a good list is reported")
  func failingWatch() async throws {
    let bench = try ControllerBench(.networkPolicy)
    var isReported: Bool { bench.alerts.contains { $0.hasSuffix("the networkpolicies: no") } }
    bench.api.set(.refuse("no"), for: "watch networkpolicies")
    bench.start()
    try await bench.wait(for: "the alert") { isReported }
    bench.api.set(nil, for: "watch networkpolicies")
    try await bench.wait(for: "the end of the alert") { !isReported }
  }
}
