import Basics
import FakeKubernetes
import Fakes
import Kubernetes
import Membership
import Platform
import Testing

@testable import Rules

extension ControllerCase {
  static let drain = ControllerCase(
    controller: DrainController(node: "n2", for: .departure), request: "evict pods a",
    prepare: { bench in
      try bench.addPod("a", of: "ReplicaSet")
      try bench.addPod("b", of: "StatefulSet")
      try bench.addPod("daemon", of: "DaemonSet")
    },
    isDone: { $0.isEnding("a") }, isRestDone: { $0.isEnding("b") })
}

@Suite struct DrainControllerTests {
  private let bench: ControllerBench

  /// The drain runs beside the controller of the Nodes, as in an agent.
  init() async throws {
    bench = try ControllerBench(.nodes)
    try ControllerCase.drain.prepare(bench)
    bench.start()
    try await bench.settle()
  }

  private var node: Node { bench.api[Node.self, "n2"] ?? Node() }

  /// Drains n2, whose kubelet ends pods at once.
  /// - Parameter isLate: returns whether the drain's time is to be over.
  private func drain(for purpose: DrainController.Purpose, isLate: () -> Bool = { false })
    async throws -> (outcome: DrainOutcome, drain: DrainController)
  {
    let limit = Duration.seconds(3600)
    let hasEnded = Shared(false)
    let sent = bench.api.requests.count
    let task = Task { [group = bench.group] in
      defer { hasEnded.replace(by: true) }
      var drain = DrainController(node: "n2", for: purpose)
      let outcome = await group.run(&drain, for: limit) { false }
      return (outcome: outcome, drain: drain)
    }
    defer { task.cancel() }
    try await bench.clock.wait(for: "its first request", moving: false) {
      bench.api.requests[sent...].contains { $0 != "watch nodes" }
    }
    try await bench.wait(for: "the end of the drain") {
      for pod in ["a", "b"] where bench.isEnding(pod) { bench.api.remove(Pod.self, "shop/" + pod) }
      if node.has(.leaving) { bench.api.remove(Pod.self, "shop/daemon") }
      if isLate() { bench.clock.advance(by: limit) }
      return hasEnded.value
    }
    return await task.value
  }

  @Test("A departure ends all pods, and undoes only its own cordon", arguments: [true, false])
  func departure(wasCordoned: Bool) async throws {
    try bench.api.edit(Node.self, "n2") { $0.spec.unschedulable = wasCordoned }
    try await bench.settle()
    let before = node.spec
    let result = try await drain(for: .departure)
    #expect(result.outcome == .podsLeft([]) && node.spec.unschedulable)
    #expect(try bench.api.objects(Pod.all) == [])
    try bench.api.edit(Node.self, "n2") { result.drain.undo(on: &$0) }
    try await bench.settle()
    #expect(node.spec == before)
  }

  @Test("A pause keeps the pods of DaemonSets, and its cordon ends with the maintenance")
  func pause() async throws {
    bench.host.state.members[1].maintenance = .init(index: 1, since: .now, until: nil)
    #expect(try await drain(for: .pause).outcome == .podsLeft([]))
    #expect(try bench.api.objects(Pod.all).map(\.fullName) == ["shop/daemon"])
    #expect(node.spec.unschedulable)
    bench.host.state.members[1].maintenance = nil
    try await bench.wait(for: "the end of the cordon") { !node.spec.unschedulable }
  }

  @Test("A turn evicts only pods that another node can take, and cordons only for those")
  func turn() async throws {
    bench.host.state.members[1].maintenance = .init(index: 1, since: .now, until: nil)
    func setOthers(cordoned: Bool) async throws {
      for name in ["n1", "n3"] {
        try bench.api.edit(Node.self, name) { $0.spec.unschedulable = cordoned }
      }
      try await bench.settle()
    }
    try await setOthers(cordoned: true)
    #expect(try await drain(for: .turn).outcome == .podsLeft([]))
    #expect(try bench.api.objects(Pod.all).count == 3 && !node.spec.unschedulable)

    try await setOthers(cordoned: false)
    try bench.addPod("db", of: "StatefulSet", claim: .local)
    #expect(try await drain(for: .turn).outcome == .podsLeft([]))
    #expect(try bench.api.objects(Pod.all).map(\.fullName) == ["shop/daemon", "shop/db"])
    #expect(node.spec.unschedulable)
  }

  @Test("A turn waits for the node that had the last one, if that is the pods' only other place")
  func turnAfterTurn() async throws {
    bench.host.state.members[1].maintenance = .init(index: 1, since: .now, until: nil)
    try bench.api.edit(Node.self, "n3") { $0.spec.unschedulable = true }
    try bench.api.edit(Node.self, "n1") {
      $0.status.conditions.setReady("False", reason: "KubeletNotReady", at: "")
      $0.add(Taint(key: "node.kubernetes.io/not-ready", effect: "NoSchedule"))
    }
    try await bench.settle()
    let result = try await drain(for: .turn) { node.spec.unschedulable }
    #expect(result.outcome != .podsLeft([]) && result.drain.isFinished == false)
    #expect(try bench.api.objects(Pod.all).count == 3 && node.spec.unschedulable)
  }

  @Test(
    "A reboot ends a pod that stays only once its budget has the other pods back",
    arguments: [(healthy: 2, allowed: 0), (healthy: 3, allowed: 1), (healthy: 3, allowed: 0)])
  func rebootUnderBudget(healthy: Int, allowed: Int) async throws {
    var rollout = Rollout(RolloutPlan(.reboot), at: 5)
    rollout.position.step = RolloutStep(FakeHost.member(2), nil)
    bench.host.state.setup.rollout = rollout
    try bench.addPod("db", of: "StatefulSet", claim: .local)
    let status =
      #""expectedPods": 3, "currentHealthy": \#(healthy), "disruptionsAllowed": \#(allowed)"#
    try bench.api.put(
      PodDisruptionBudget(named: "db", in: "shop"),
      with: #"{"spec": {"selector": {}}, "status": {\#(status)}}"#)
    for pod in ["a", "b", "daemon"] { bench.api.remove(Pod.self, "shop/" + pod) }
    let end = bench.clock.now + .seconds(60)
    let result = try await drain(for: .turn) {
      healthy < 3 && bench.api.requests.contains("watch leases") && bench.clock.now > end
    }
    #expect(result.outcome == .podsLeft(healthy < 3 ? ["shop/db"] : []))
    #expect(!bench.isEnding("db"))
  }

  private func startDrain() -> Task<DrainOutcome, Never> {
    Task { [group = bench.group] in
      var drain = DrainController(node: "n2", for: .departure)
      return await group.run(&drain, for: .seconds(3600)) { false }
    }
  }

  private func renewLease(secondsAgo: Int64) throws {
    var lease = Lease()
    lease.metadata.name = "kube-controller-manager"
    lease.metadata.namespace = "kube-system"
    lease.spec.renewTime = (bench.clock.wall - .seconds(secondsAgo)).rfc3339
    try bench.api.put(lease)
  }

  @Test(
    "No pod is evicted while the lease of the controller manager waits for its next holder",
    arguments: [1, 600])
  func leaseBetweenHolders(secondsAgo: Int64) async throws {
    try renewLease(secondsAgo: secondsAgo)
    let task = startDrain()
    defer { task.cancel() }
    try await bench.wait(for: "the watch of the lease") {
      bench.api.requests.contains { $0.hasPrefix("watch leases") } && node.spec.unschedulable
    }
    let later = bench.clock.now + .seconds(10)
    try await bench.wait(for: "ten seconds") { bench.clock.now >= later }
    #expect(!bench.isEnding("a"))
    try await bench.wait(for: "an eviction, as no holder is expected") { bench.isEnding("a") }
  }

  @Test("Evictions begin once that lease is renewed")
  func leaseRenewed() async throws {
    try renewLease(secondsAgo: 2)
    let task = startDrain()
    defer { task.cancel() }
    var renewals: Int64 = 0
    try await bench.wait(for: "an eviction") {
      renewals += 1
      try renewLease(secondsAgo: -renewals)
      return bench.isEnding("a")
    }
  }

  @Test("A refusal ends a drain with its words, once the other pods have gone")
  func refused() async throws {
    bench.api.set(.refuse("no"), for: "evict pods a")
    #expect(try await drain(for: .departure).outcome == .failed(.refused("no", mayPass: false)))
    #expect(bench.api[Pod.self, "shop/b"] == nil)
  }

  @Test("A disruption budget is waited for until the time is over")
  func budget() async throws {
    bench.api.set(.refuse("the budget", status: 429), for: "evict")
    let result = try await drain(for: .departure) { bench.api.writes.count > 20 }
    #expect(result.outcome == .podsLeft(["shop/a", "shop/b"]))
  }
}
