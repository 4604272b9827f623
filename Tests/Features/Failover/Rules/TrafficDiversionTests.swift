import FakeKubernetes
import Fakes
import Kubernetes
import Membership
import Platform
import Rules
import Testing

extension ControllerBench {
  /// Adds a slice in the namespace shop. Each endpoint is the name of a pod, and that of its node.
  func addSlice(_ name: String, of service: String, _ pods: [(String, String)]) throws {
    var slice = EndpointSlice(named: name, in: "shop")
    slice.metadata.labels = EndpointSlice.allOfPods.erased.labels
    slice.metadata.labels[EndpointSlice.serviceLabel] = service
    slice.endpoints = pods.map { pod, node in
      var endpoint = EndpointSlice.Endpoint()
      endpoint.nodeName = node
      endpoint.targetRef = ["namespace": "shop", "name": pod]
      return endpoint
    }
    try api.put(slice)
  }

  /// The pods that are not ready, and those that some slice has as not ready.
  var avoided: [[String]] {
    get throws {
      let endpoints = try api.objects(EndpointSlice.allOfPods).flatMap(\.endpoints)
      return [
        try api.objects(Pod.all).filter { !$0.isReady }.map(\.metadata.name).sorted(),
        endpoints.filter { $0.conditions["ready"] == false }.compactMap { $0.targetRef["name"] },
      ]
    }
  }
}

@Suite struct TrafficDiversionTests {
  /// n2 is missing. Its pod a serves web beside a pod on n3, and its pod b serves nothing.
  private func bench() throws -> ControllerBench {
    let bench = try ControllerBench(.failover)
    bench.host.state.setup = KubernetesSetup()
    bench.host.state.missing = [NodeID(2)]
    try bench.addSlice("web-1", of: "web", [("a", "n2")])
    try bench.addSlice("web-2", of: "web", [("other", "n3")])
    return bench
  }

  @Test("Traffic leaves a missing machine and returns to it, and nothing else happens")
  func roundTrip() async throws {
    let bench = try bench()
    bench.start()
    try await bench.wait(for: "the diversion") { try bench.avoided == [["a"], ["a"]] }
    bench.clock.advance(by: .seconds(60))
    try await bench.settle()
    bench.host.state.missing = []
    try await bench.wait(for: "its end") { try bench.avoided == [[], []] }
    #expect(bench.api.writes.allSatisfy { $0.hasSuffix(" a") || $0.hasSuffix(" web-1") })
    #expect(!bench.isEnding("a"))
  }

  @Test("A pod that any Service or name needs keeps its traffic")
  func lastEndpoints() async throws {
    let bench = try bench()
    try bench.addPod("c", of: "StatefulSet")
    try bench.addSlice("web-3", of: "web", [("b", "n2")])
    try bench.addSlice("admin", of: "admin", [("b", "n2")])
    try bench.addSlice("db", of: "db", [("c", "n2"), ("d", "n3")])
    try bench.api.edit(EndpointSlice.self, "shop/db") { $0.endpoints[0].hostname = "c" }
    bench.start()
    try await bench.wait(for: "the diversion") { try bench.avoided == [["a"], ["a"]] }
    try await bench.settle()
    #expect(try bench.avoided == [["a"], ["a"]])
  }

  @Test("A pod gets its traffic back once it has become the last", arguments: [true, false])
  func becomesLast(isOtherMissing: Bool) async throws {
    let bench = try bench()
    bench.start()
    try await bench.wait(for: "the diversion") { try bench.avoided == [["a"], ["a"]] }
    if isOtherMissing {
      bench.host.state.missing.append(NodeID(3))
    } else {
      bench.api.remove(EndpointSlice.self, "shop/web-2")
    }
    try await bench.wait(for: "its end") { try bench.avoided == [[], []] }
  }

  @Test("What the kubelet has said meanwhile stands")
  func kubeletsWord() async throws {
    let bench = try bench()
    bench.start()
    try await bench.wait(for: "the diversion") { try bench.avoided == [["a"], ["a"]] }
    try bench.api.edit(Pod.self, "shop/a") {
      $0.status.conditions.setReady("False", reason: "ContainersNotReady", at: "")
    }
    try await bench.settle()
    bench.host.state.missing = []
    try await bench.settle()
    #expect(try bench.avoided == [["a"], ["a"]])
  }

  @Test("The leader has the EndpointSlices before a machine is missing, and they cause no pass")
  func prefetchedWatch() async throws {
    let bench = try bench()
    bench.host.state.missing = []
    bench.start()
    try await bench.settle()
    try await bench.wait(for: "the slices") {
      bench.group.cache.current[EndpointSlice.allOfPods]?.names.count == 2
    }
    #expect(!bench.loop.state.queries.contains(EndpointSlice.allOfPods.erased))
  }
}
