import FakeKubernetes
import KubernetesObjects
import Testing

@testable import Controllers

extension ControllerCase {
  static let networkPolicy = ControllerCase(
    controller: NetworkPolicyController(), request: "list networkpolicies",
    prepare: { bench in
      bench.host.state.settings["network"] = "on"
      try bench.api.put(NetworkPolicy(named: "closed", in: "shop"))
    },
    isDone: { $0.alerts.contains { $0.hasSuffix("nothing comes of shop/closed") } })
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
