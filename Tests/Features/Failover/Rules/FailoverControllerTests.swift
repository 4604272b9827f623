import Basics
import FakeKubernetes
import Fakes
import Kubernetes
import Platform
import Testing

@testable import Membership
@testable import Rules

extension ControllerBench {
  /// Adds a ready pod on n2, in the namespace shop.
  func addPod(_ name: String, of owner: String, tolerating toleration: String? = nil) throws {
    var pod = Pod(named: name, in: "shop")
    pod.metadata.ownerReferences = [.init(kind: owner)]
    pod.spec.nodeName = "n2"
    pod.status.conditions.setReady("True", reason: "", at: "")
    try api.put(pod, with: toleration.map { #"{"spec": {"tolerations": [{\#($0)}]}}"# } ?? "{}")
  }

  enum Claim { case local, oneWriter, manyWriters }

  /// Adds such a pod with a claim of its name, and the volume.
  func addPod(_ name: String, of owner: String, claim kind: Claim) throws {
    var volume = PersistentVolume(named: name)
    if kind == .local { volume.spec.place(at: "/volumes/" + name, on: "n2") }
    var claim = PersistentVolumeClaim(named: name, in: "shop")
    claim.spec.accessModes = [kind == .manyWriters ? "ReadWriteMany" : "ReadWriteOnce"]
    claim.spec.volumeName = name
    try api.put(volume)
    try api.put(claim)
    try addPod(name, of: owner)
    try api.edit(Pod.self, "shop/" + name) { $0.spec.mount(claim: name) }
  }

  func isEnding(_ pod: String) -> Bool { api[Pod.self, "shop/" + pod]?.metadata.isEnding == true }

  fileprivate func says(_ text: String) -> Bool { alerts.contains { $0.contains(text) } }

  fileprivate var outage: Outage? { host.state.setup.failover.outages[NodeID(2)] }
}

extension ControllerCase {
  static let failover = ControllerCase(
    controller: FailoverController(), request: "delete pods a",
    prepare: { bench in
      bench.host.state.settings["failover"] = "on"
      try bench.host.record(.failover(.down(NodeID(2), since: .now)))
      try bench.addPod("a", of: "ReplicaSet")
      try bench.addPod("b", of: "ReplicaSet")
    },
    isDone: { $0.isEnding("a") },
    isRestDone: { $0.isEnding("b") && $0.api[Node.self, "n2"]?.has(.unreachable) == true })
}

@Suite struct FailoverControllerTests {
  private let hook = FailoverErrand.switchOff(NodeID(2), outage: 7)

  @Test("The replicas of a former member are replaced as soon as its Node is deleted")
  func deletedNode() async throws {
    let bench = try ControllerBench(.failover)
    bench.host.state.setup = KubernetesSetup()
    bench.host.state.members.remove(at: 1)
    try bench.depart(2, .clusterSuperseded)
    try bench.addPod("db", of: "ReplicaSet", claim: .oneWriter)
    bench.start()
    try await bench.settle()
    #expect(!bench.isEnding("a"))
    bench.api.remove(Node.self, "n2")
    try await bench.wait(for: "the deletions") { bench.isEnding("a") && bench.isEnding("b") }
    try await bench.settle()
    #expect(!bench.isEnding("db"))
  }

  @Test("Traffic leaves a machine that is down, and its pods are replaced only after 20 s")
  func diverting() async throws {
    let bench = try ControllerBench(.failover)
    var slice = EndpointSlice(named: "web", in: "shop")
    slice.metadata.labels = EndpointSlice.allOfPods.erased.labels
    try bench.api.put(slice, with: #"{"endpoints": [{"nodeName": "n2"}, {"nodeName": "n3"}]}"#)
    bench.api.set(.delay, for: "list endpointslices")
    bench.start()
    try await bench.wait(for: "a deletion") { bench.isEnding("a") }
    #expect(bench.clock.now >= Instant.zero + .seconds(20))
    try await bench.wait(for: "the pods") {
      try !bench.api.objects(Pod.all).contains { $0.isReady }
    }
    try await bench.nextPass()
    bench.api.set(nil, for: "list endpointslices")
    try await bench.wait(for: "the endpoints") {
      let endpoints = bench.api[EndpointSlice.self, "shop/web"]?.endpoints
      return endpoints?.map(\.conditions) == [["ready": false, "serving": false], [:]]
    }
  }

  @Test("Without a fence, only pods of Deployments move, and none with a toleration of its own")
  func pods() async throws {
    let bench = try ControllerBench(.failover)
    let key = #""key": "node.kubernetes.io/unreachable""#
    try bench.addPod("usual", of: "ReplicaSet", tolerating: key + #", "tolerationSeconds": 300"#)
    try bench.addPod("longer", of: "ReplicaSet", tolerating: key + #", "tolerationSeconds": 600"#)
    try bench.addPod("always", of: "ReplicaSet", tolerating: #""operator": "Exists""#)
    try bench.addPod("db", of: "StatefulSet")
    bench.host.state.results[hook] = .success(.notSwitchedOff(problem: "no BMC"))
    bench.start()
    try await bench.wait(for: "a deletion") { bench.isEnding("a") }
    try await bench.settle()
    #expect(!bench.host.wasAsked(hook))
    bench.clock.advance(by: .seconds(300))
    try await bench.wait(for: "the hook") { bench.host.wasAsked(hook) }
    try await bench.settle()
    #expect(["usual", "longer", "always", "db"].filter(bench.isEnding) == ["usual"])
    let advice = "until n2 is known to be off (no BMC). If it is: muster fence n2"
    #expect(
      bench.alerts.count == 2 && bench.alerts.contains("shop/db cannot run elsewhere " + advice))
    #expect(bench.says("shop/always and shop/longer stay on n2 by a toleration"))

    bench.api.set(.unreachable, for: "")
    try await bench.wait(for: "the end of the watches") { bench.api.openWatches == 0 }
    bench.host.state.alive = [NodeID(2)]
    try await bench.wait(for: "the end of the advice") { bench.alerts.isEmpty }
  }

  @Test("A pod's volumes decide: it stays, waits for a fence, or is replaced")
  func volumes() async throws {
    let bench = try ControllerBench(.failover)
    try bench.addPod("local", of: "ReplicaSet", claim: .local)
    try bench.addPod("local-db", of: "StatefulSet", claim: .local)
    try bench.addPod("disk", of: "ReplicaSet", claim: .oneWriter)
    try bench.addPod("of-operator", of: "Cluster", claim: .oneWriter)
    try bench.addPod("nfs", of: "ReplicaSet", claim: .manyWriters)
    bench.start()
    try await bench.wait(for: "a deletion") { bench.isEnding("nfs") }
    try await bench.settle()
    #expect(["local", "local-db", "disk", "of-operator"].filter(bench.isEnding) == [])
    #expect(bench.says("shop/disk and shop/of-operator cannot run"))
    #expect(bench.says("shop/local and shop/local-db stay on n2 with a local volume"))
  }

  @Test("The hook does not run while a fence would start a pod without its data")
  func dataInHostPath() async throws {
    let bench = try ControllerBench(.failover)
    try bench.addPod("queue", of: "StatefulSet")
    try bench.addPod("db", of: "StatefulSet", claim: .oneWriter)
    try bench.api.edit(PersistentVolume.self, "db") {
      $0.spec.hostPath = HostPathVolume(path: "/mnt/data", type: "")
    }
    bench.start()
    try await bench.wait(for: "a deletion") { bench.isEnding("a") }
    bench.clock.advance(by: Trouble.absenceLimit)
    try await bench.settle()
    #expect(!bench.host.wasAsked(hook))
    #expect(bench.says("shop/db stays on n2 with data in a hostPath"))
    #expect(bench.alerts.count { $0.hasSuffix("muster fence n2 --force") } == 2)
  }

  @Test("Nothing is touched in maintenance, or without the setting", arguments: [true, false])
  func holdsBack(isInMaintenance: Bool) async throws {
    let bench = try ControllerBench(.failover)
    if isInMaintenance {
      bench.host.state.members[1].maintenance = .init(index: 1, since: .now, until: nil)
    } else {
      bench.host.state.settings["failover"] = "off"
    }
    bench.start()
    try await bench.settle()
    bench.clock.advance(by: .seconds(60))
    try await bench.settle()
    bench.host.state.alive = [NodeID(2)]
    try await bench.wait(for: "node.up") { bench.outage == nil }
    #expect(bench.api.writes == [])
  }

  @Test("The hook spares a machine that was shut down in order, until the deadline")
  func orderlyShutdown() async throws {
    let bench = try ControllerBench(.failover)
    try bench.addPod("db", of: "StatefulSet")
    let stop = Trouble(.init(Trouble.away, of: "n2"), cause: "", since: bench.clock.wall)
    bench.host.state.troubles.apply(.began(stop), at: 6, time: stop.since)
    bench.start()
    try await bench.wait(for: "a deletion") { bench.isEnding("a") }
    try await bench.settle()
    bench.clock.advance(by: .seconds(300))
    try await bench.settle()
    #expect(!bench.host.wasAsked(hook))
    bench.clock.advanceWall(by: Trouble.absenceLimit)
    try await bench.wait(for: "the hook") { bench.host.wasAsked(hook) }
  }

  @Test("A reboot holds failover back only while it moves")
  func pausedReboot() async throws {
    let bench = try ControllerBench(.failover)
    var rollout = Rollout(RolloutPlan(.reboot), at: 5)
    rollout.position.step = rollout.steps(in: bench.host.cluster()).first { $0.node == NodeID(2) }
    bench.host.state.setup.rollout = rollout
    bench.start()
    try await bench.settle()
    bench.clock.advance(by: .seconds(60))
    try await bench.settle()
    #expect(bench.api.writes == [])

    bench.host.state.setup.rollout?.position = rollout.paused("a budget")
    try await bench.wait(for: "a deletion") { bench.isEnding("a") }
  }

  @Test("A refused deletion holds up neither hook nor fence, and the node returns only after it")
  func fence() async throws {
    let bench = try ControllerBench(.failover)
    var isTainted: Bool { bench.api[Node.self, "n2"]?.has(.outOfService) == true }
    try bench.addPod("db", of: "StatefulSet")
    bench.api.set(.refuse("no"), for: "delete pods a")
    bench.host.state.results[hook] = .success(.switchedOff)
    bench.start()
    try await bench.wait(for: "a deletion") { bench.isEnding("b") }
    bench.clock.advance(by: .seconds(300))
    try await bench.wait(for: "the fence") { isTainted && bench.api[Pod.self, "shop/db"] == nil }
    bench.host.state.alive = [NodeID(2)]
    try await bench.nextPass()
    #expect(bench.outage?.fence != nil)

    bench.api.set(nil, for: "delete pods a")
    try await bench.wait(for: "the return") { bench.outage == nil && !isTainted }
  }

  @Test("A fenced pod that Kubernetes has not evicted keeps its name for 10 s")
  func evictionComesFirst() async throws {
    let bench = try ControllerBench(.failover)
    try bench.addPod("db", of: "StatefulSet")
    try bench.host.record(.failover(.fenced(NodeID(2), outage: 7)))
    bench.start()
    try await bench.wait(for: "the deletion") { bench.api[Pod.self, "shop/db"] == nil }
    #expect(bench.clock.now >= Instant.zero + .seconds(10))
  }

  @Test("No machine is switched off while the volumes are unknown")
  func unknownVolumes() async throws {
    let bench = try ControllerBench(.failover)
    try bench.addPod("db", of: "StatefulSet", claim: .oneWriter)
    bench.api.set(.delay, for: "list persistentvolumes")
    bench.start()
    try await bench.wait(for: "a deletion") { bench.isEnding("a") }
    try await bench.nextPass()
    #expect(bench.host.errands.value.isEmpty)
  }

  @Test("A pod that is replaced on the same node is deleted once in 10 s")
  func tiedToNode() async throws {
    let bench = try ControllerBench(.failover)
    bench.start()
    for name in ["c", "d", "e"] {
      try bench.addPod(name, of: "ReplicaSet")
      try await bench.wait(for: "a deletion") { bench.isEnding(name) }
    }
    #expect(bench.clock.now >= Instant.zero + .seconds(20 + 10 + 10 as Int))
  }

  @Test("A fenced node does not return while it has a pod that the cache has missed")
  func missedPod() async throws {
    let bench = try ControllerBench(.failover)
    try bench.host.record(.failover(.fenced(NodeID(2), outage: 7)))
    bench.start()
    try await bench.settle()
    bench.api.set(.delay, for: "watch pods")
    try bench.addPod("db", of: "StatefulSet")
    bench.host.state.alive = [NodeID(2)]
    try await bench.nextPass()
    try await bench.wait(for: "all lists") { bench.loop.state.isComplete }
    try await bench.nextPass()
    #expect(bench.outage?.fence != nil)
  }
}
