import Basics
import FakeKubernetes
import Fakes
import Kubernetes
import Membership
import Platform
import Testing

@testable import Rules

extension ControllerCase {
  static let withdrawal = ControllerCase(
    controller: WithdrawalController(node: "n2", movesPods: true), request: "delete pods a",
    prepare: { bench in
      try bench.addPod("a", of: "ReplicaSet")
      try bench.addPod("b", of: "ReplicaSet")
    },
    isDone: { $0.isEnding("a") }, isRestDone: { $0.isEnding("b") })
}

@Suite struct WithdrawalControllerTests {
  private let bench: ControllerBench

  /// n2 has a pod of each kind. The first serves web beside a pod on n3.
  init() async throws {
    bench = try ControllerBench(.nodes)
    try bench.addPod("a", of: "ReplicaSet")
    try bench.addPod("db", of: "StatefulSet")
    try bench.addPod("local", of: "ReplicaSet", claim: .local)
    try bench.addPod("daemon", of: "DaemonSet")
    try bench.addSlice("web", of: "web", [("a", "n2"), ("other", "n3")])
    bench.start()
    try await bench.settle()
  }

  private func withdraw(movesPods: Bool, limit: Duration = .seconds(3600)) async throws -> (
    failure: ChangeFailure?, summary: [String]
  ) {
    let hasEnded = Shared(false)
    let task = Task { [group = bench.group] in
      defer { hasEnded.replace(by: true) }
      var withdrawal = WithdrawalController(node: "n2", movesPods: movesPods)
      let failure = await group.run(&withdrawal, for: limit)
      return (failure: failure, summary: withdrawal.summary)
    }
    defer { task.cancel() }
    try await bench.wait(for: "the end of the withdrawal") { hasEnded.value }
    return await task.value
  }

  @Test("All pods leave their Services before a replica is deleted, and the others are named")
  func moves() async throws {
    let start = bench.clock.now
    let result = try await withdraw(movesPods: true)
    #expect(result.failure == nil && bench.clock.now - start >= .seconds(3))
    #expect(try bench.avoided == [["a", "daemon", "db", "local"], ["a"]])
    #expect(bench.api[Node.self, "n2"]?.has(.unreachable) == true)
    #expect(bench.api.writes.filter { $0.hasPrefix("delete") } == ["delete pods a"])
    #expect(bench.api.writes.last == "delete pods a")
    #expect(
      result.summary == [
        "these pods start on other nodes: shop/a",
        "these pods do not move, and are down: shop/db, shop/local",
        "these pods belong to the node, and are down: shop/daemon",
      ])
  }

  @Test("No pod is deleted if none is to move, or no node could take it", arguments: [false, true])
  func stays(movesPods: Bool) async throws {
    for name in movesPods ? ["n1", "n3"] : [] {
      try bench.api.edit(Node.self, name) { $0.spec.unschedulable = true }
    }
    try await bench.settle()
    let result = try await withdraw(movesPods: movesPods)
    #expect(try bench.avoided == [["a", "daemon", "db", "local"], ["a"]] && !bench.isEnding("a"))
    #expect(
      result.summary.first == "these pods do not move, and are down: shop/a, shop/db, shop/local")
  }

  @Test("A pod with an emptyDir moves like any other")
  func emptyDir() async throws {
    var pod = Pod(named: "cache", in: "shop")
    pod.metadata.ownerReferences = [.init(kind: "ReplicaSet")]
    pod.spec.nodeName = "n2"
    try bench.api.put(pod, with: #"{"spec": {"volumes": [{"name": "v", "emptyDir": {}}]}}"#)
    try await bench.settle()
    let result = try await withdraw(movesPods: true)
    #expect(result.summary[0].hasSuffix("start on other nodes: shop/a, shop/cache"))
    #expect(result.summary[1].hasSuffix("are down: shop/db, shop/local"))
  }

  @Test("A budget is named if it allows fewer disruptions than pods end", arguments: [3, 4])
  func budget(allowed: Int) async throws {
    try bench.api.put(
      PodDisruptionBudget(named: "all", in: "shop"),
      with: #"{"spec": {"selector": {}}, "status": {"disruptionsAllowed": \#(allowed)}}"#)
    let warning = "warning: the pods end despite these disruption budgets: shop/all"
    #expect(try await withdraw(movesPods: true).summary.contains(warning) == (allowed < 4))
  }

  @Test("A write that is refused is reported, and keeps no other pod from moving")
  func refusal() async throws {
    bench.api.set(.refuse("a policy says no"), for: "update endpointslices web")
    let result = try await withdraw(movesPods: true, limit: .seconds(60))
    #expect(result.failure?.description.contains("a policy says no") == true)
    #expect(result.summary.first == "these pods start on other nodes: shop/a")
  }

  @Test("Without a quorum it changes nothing, and does not count as done")
  func noQuorum() async throws {
    bench.host.state.hasMajority = false
    let result = try await withdraw(movesPods: true, limit: .seconds(15))
    #expect(result.failure != nil)
    #expect(try bench.avoided == [[], []])
  }
}
