import Basics
import FakeKubernetes
import Membership
import Platform
import Testing

@testable import Rules

extension ControllerCase {
  static let nodes = ControllerCase(
    controller: NodeController(), request: "update nodes n1",
    prepare: { bench in
      let range = NodeRange(node: NodeID(2), number: 7, address: "10.0.0.2/24")
      bench.host.state.settings["network"] = "on"
      bench.host.state.setup.nodeRanges[7] = .init(range, at: 1)
    },
    isDone: { $0.api[Node.self, "n1"]?.metadata.labels[KubernetesNames.controlPlaneLabel] == "" },
    isRestDone: { $0.api[Node.self, "n2"]?.spec.podCIDR == "10.244.7.0/24" })
}

@Suite struct NodeControllerTests {
  @Test("A Node gets its member's address unless its kubelet has reported one")
  func address() async throws {
    let bench = try ControllerBench(.nodes)
    for (place, address) in ["10.8.0.1:1", "10.8.0.2:1", "edge.example:1"].enumerated() {
      bench.host.state.members[place].record.endpoints.cluster = try #require(Address(address))
    }
    bench.host.state.results[HostErrand.resolve(.name("edge.example"))] = .success(
      .resolved(.ipv4(0x0a08_0003)))
    try bench.api.edit(Node.self, "n2") { $0.metadata.annotations["muster/address"] = "10.0.0.2" }
    try bench.api.edit(Node.self, "n3") { $0.status.addresses = [] }
    bench.start()
    try await bench.settle()
    #expect(try bench.api.objects(Node.all).map(\.address) == ["10.0.0.1", "10.8.0.2", "10.8.0.3"])
  }

  @Test("muster ends only its own cordon, once its reason is gone, and the taint with it")
  func cordons() async throws {
    let bench = try ControllerBench(.nodes)
    bench.host.state.members[1].maintenance = .init(index: 1, since: .now, until: nil)
    for name in ["n1", "n2", "n3"] {
      try bench.api.edit(Node.self, name) {
        $0.spec.unschedulable = true
        $0.add(.leaving)
        if name != "n1" { $0.metadata.annotations["muster/cordoned"] = "true" }
      }
    }
    bench.start()
    try await bench.settle()
    let nodes = try bench.api.objects(Node.all)
    #expect(nodes.map(\.spec.unschedulable) == [true, true, false])
    #expect(nodes.map { $0.has(.leaving) } == [true, true, false])
  }

  @Test("A cordon outlasts an evicted pod that may still write to a volume")
  func endingWriter() async throws {
    let bench = try ControllerBench(.nodes)
    var isCordoned: Bool { bench.api[Node.self, "n2"]?.spec.unschedulable == true }
    try bench.api.edit(Node.self, "n2") {
      $0.spec.unschedulable = true
      $0.metadata.annotations["muster/cordoned"] = "true"
    }
    try bench.addPod("web", of: "ReplicaSet")
    try bench.addPod("db", of: "ReplicaSet", claim: .local)
    for name in ["shop/web", "shop/db"] {
      try bench.api.edit(Pod.self, name) { $0.metadata.deletionTimestamp = "2027-01-01T00:00:00Z" }
    }
    bench.start()
    try await bench.settle()
    #expect(isCordoned)
    try bench.api.edit(Pod.self, "shop/db") { $0.status.phase = "Failed" }
    try await bench.wait(for: "the end of the cordon") { !isCordoned }
  }

  @Test("A Node that a restore left without its machine is named while it has or gets pods")
  func leftBehind() async throws {
    let bench = try ControllerBench(.nodes)
    bench.host.state.members.remove(at: 1)
    try bench.depart(12, .clusterSuperseded)
    try bench.addPod("daemon", of: "DaemonSet")
    bench.start()
    try await bench.settle()
    #expect(bench.alerts == [])
    try bench.api.edit(Node.self, "n2") {
      $0.status.conditions.setReady("True", reason: "", at: "")
    }
    try await bench.wait(for: "the warning") {
      bench.alerts.contains { $0.hasSuffix("pods there") }
    }
    try bench.addPod("db", of: "StatefulSet")
    try await bench.wait(for: "the alert") { bench.alerts.contains { $0.hasSuffix(": shop/db") } }
    bench.host.state.members.append(FakeHost.member(2))
    try await bench.wait(for: "the end of the alert") { bench.alerts.isEmpty }
  }

  @Test("A write that loses against another writer is made again from the new object")
  func conflict() async throws {
    let bench = try ControllerBench(.nodes)
    bench.api.set(.conflict, for: "update nodes n1")
    bench.start()
    try await bench.wait(for: "retries") { bench.api.writes.count { $0.hasSuffix("n1") } >= 3 }
    #expect(!ControllerCase.nodes.isDone(bench))
    bench.api.set(nil, for: "update nodes n1")
    try await bench.wait(for: "the label") { ControllerCase.nodes.isDone(bench) }
  }
}
