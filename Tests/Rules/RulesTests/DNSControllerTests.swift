import FakeKubernetes
import Membership
import Testing

@testable import Rules

private let name = "kube-system/kube-dns"

extension ControllerCase {
  static let dns = ControllerCase(
    controller: DNSController(), request: "create services kube-dns",
    prepare: { $0.host.state.settings["dns"] = "on" },
    isDone: { $0.api[Service.self, name]?.spec.internalTrafficPolicy == "Local" },
    isRestDone: { $0.api[EndpointSlice.self, name]?.endpoints.count == 3 })
}

@Suite struct DNSControllerTests {
  @Test("DNS has an endpoint where each node's server listens, also after a deletion")
  func endpoints() async throws {
    let bench = try ControllerBench(.dns)
    var addresses: [String]? { bench.api[EndpointSlice.self, name]?.endpoints.flatMap(\.addresses) }
    bench.start()
    try await bench.settle()
    #expect(addresses == ["10.0.0.1", "10.0.0.2", "10.0.0.3"])

    try ControllerCase.nodes.prepare(bench)
    try await bench.settle()
    #expect(addresses == ["10.0.0.1", "10.244.7.0", "10.0.0.3"])
    bench.api.remove(EndpointSlice.self, name)
    try await bench.wait(for: "the repair") { addresses?.count == 3 }
  }

  @Test("Turning it off deletes muster's objects, and the operator's Service is never touched")
  func foreignService() async throws {
    let bench = try ControllerBench(.dns)
    try bench.api.put(Service(named: "kube-dns", in: "kube-system"))
    bench.start()
    try await bench.settle()
    bench.host.state.settings["dns"] = "off"
    try await bench.settle()
    #expect(bench.api[EndpointSlice.self, name] == nil)
    #expect(try bench.api.objects(ClusterRoleBinding.all) == [])
    #expect(!bench.api.writes.contains { $0.hasSuffix("services kube-dns") })
  }
}
