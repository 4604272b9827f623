import FakeKubernetes
import Kubernetes
import Membership
import Platform
import Projections
import Testing

@testable import Rules

extension PersistentVolume.Spec {
  /// Binds it to a host name, as operators do, and as release 0.3.0 did.
  mutating func place(at path: String, on node: String) {
    place(at: path, whereLabel: "kubernetes.io/hostname", is: node)
  }
}

extension ControllerBench {
  /// Adds the claim `shop/NAME` with the volume `pvc-NAME`.
  func addVolume(_ name: String, on node: String = "n2", followsLabel: Bool = true) throws {
    var claim = PersistentVolumeClaim(named: name, in: "shop")
    claim.spec.volumeName = "pvc-" + name
    var volume = PersistentVolume.made(for: claim, named: "pvc-" + name, on: node)
    volume.metadata.labels["kept"] = "yes"
    volume.spec.place(at: "/volumes/pvc-" + name, on: node)
    if followsLabel { volume.followLabel(at: "/volumes/pvc-" + name) }
    try api.put(claim)
    try api.put(volume)
  }

  func addUser(_ pod: String, of claims: String...) throws {
    try addPod(pod, of: "StatefulSet")
    try api.edit(Pod.self, "shop/" + pod) { for claim in claims { $0.spec.mount(claim: claim) } }
  }

  /// Records that a volume goes from n2 to n3. The group has the index of that event as its id.
  func beginMove(
    of name: String, from origin: VolumeTransfer.Origin = .node(NodeID(2)), hasGroup: Bool = true
  ) throws {
    var transfer = VolumeTransfer(
      volume: "pvc-" + name, claim: "shop/" + name, from: "n2", to: NodeID(3), origin: origin)
    transfer.path = "/volumes/pvc-" + name
    transfer.reclaimPolicy = "Retain"
    if hasGroup {
      transfer.group = TransferGroup(id: 11 + UInt64(host.state.volumeEvents.count), size: 1)
    }
    try host.record(.volume(.moving(transfer)))
  }

  var jobs: [VolumeJob] {
    host.asked(VolumeErrand.self).compactMap {
      if case .volumeJob(let job, _) = $0 { job } else { nil }
    }
  }

  fileprivate func placement(of name: String) -> VolumePlacement? {
    host.state.setup.volumes.placements["pvc-" + name]?.value
  }
}

extension ControllerCase {
  static let transfers = ControllerCase(
    controller: TransferController(), request: "delete persistentvolumes pvc-a",
    prepare: { bench in
      try bench.addVolume("a", followsLabel: false)
      try bench.addVolume("b")
      try bench.beginMove(of: "a")
      try bench.beginMove(of: "b")
    },
    isDone: { $0.placement(of: "a")?.node == "n3" },
    isRestDone: { $0.placement(of: "b")?.node == "n3" })
}

@Suite struct TransferControllerTests {
  private let bench: ControllerBench

  /// The index of the next event.
  private var next: UInt64 { 11 + UInt64(bench.host.state.volumeEvents.count) }
  /// The stages that n3 was asked to take for the volume c.
  private var stages: [TransferStage] {
    bench.jobs.compactMap {
      if case .transfer(["pvc-c"], _, let stage, _) = $0 { stage } else { nil }
    }
  }
  /// The nodes that were asked to retire their folder of it.
  private var retiring: [NodeID] {
    bench.host.asked(VolumeErrand.self).compactMap {
      if case .volumeJob(.retire("pvc-c", _), let node) = $0 { node } else { nil }
    }
  }

  init() async throws {
    bench = try ControllerBench(.transfers)
    try bench.addVolume("c")
    bench.start()
    try await bench.settle()
  }

  @Test("A volume of 0.3.0 gets an object that follows its label, and keeps all else")
  func conversion() throws {
    let volume = try #require(bench.api[PersistentVolume.self, "pvc-a"])
    #expect(volume.followsLabel && volume.spec.path == "/volumes/pvc-a" && volume.claim == "shop/a")
    #expect(volume.metadata.labels["kept"] == "yes")
  }

  @Test("A new leader that finds no object makes it from the log")
  func halfConverted() async throws {
    bench.api.remove(PersistentVolume.self, "pvc-c")
    try await bench.settle()
    try bench.beginMove(of: "c")
    try await bench.settle()
    let volume = try #require(bench.api[PersistentVolume.self, "pvc-c"])
    #expect(volume.spec.persistentVolumeReclaimPolicy == "Retain" && volume.followsLabel)
  }

  @Test("The last pass waits while a Node has the label, or a pod may have the volume")
  func order() async throws {
    let label = PersistentVolume.labelPrefix + "pvc-c"
    try bench.api.edit(Node.self, "n2") { $0.metadata.labels[label] = "here" }
    try bench.addUser("db", of: "c")
    try await bench.settle()
    try bench.beginMove(of: "c")
    try await bench.settle()
    #expect(
      !bench.isEnding("db") && bench.alerts == ["the pods of shop/c wait while it is moved to n3"])
    try bench.api.edit(Node.self, "n2") { $0.metadata.labels[label] = nil }
    try await bench.settle()
    #expect(bench.isEnding("db") && stages == [.copying])
    bench.api.remove(Pod.self, "shop/db")
    try await bench.settle()
    #expect(stages == [.copying, .stopping, .installing] && retiring == [NodeID(2)])
    #expect(bench.placement(of: "c")?.formerNodes == ["n2"] && bench.alerts.isEmpty)
  }

  @Test(
    "A move that fails leaves the volume where it was, and no folder is retired",
    arguments: [.success(.jobEnded(.init(problem: "no room"))), .failure(Failure("no room"))]
      as [Result<VolumeErrand.Answer, Failure>])
  func failure(result: Result<VolumeErrand.Answer, Failure>) async throws {
    let job = VolumeJob.transfer(volumes: ["pvc-c"], group: next, stage: .copying, step: next)
    bench.host.state.results[VolumeErrand.volumeJob(job, on: NodeID(3))] = result
    try bench.beginMove(of: "c")
    try await bench.settle()
    #expect(
      bench.placement(of: "c")?.node == "n2" && bench.placement(of: "c")?.problem == "no room")
    #expect(retiring == [])
  }

  @Test(
    "A transfer that release 0.4.0 left open ends at once, by an event that 0.7.0 accepts too",
    arguments: [VolumeTransfer.Origin.node(NodeID(2)), .backup(snapshot: "1")])
  func withoutGroup(origin: VolumeTransfer.Origin) async throws {
    try bench.addUser("db", of: "c")
    // Its leader was replacing the object.
    bench.api.remove(PersistentVolume.self, "pvc-c")
    try await bench.settle()
    let count = bench.host.state.volumeEvents.count
    try bench.beginMove(of: "c", from: origin, hasGroup: false)
    try await bench.settle()
    let placement = try #require(bench.placement(of: "c"))
    #expect(Array(bench.host.state.volumeEvents[(count + 1)...]) == [.placed(placement)])
    #expect(placement.node == "n2" && placement.problem.hasSuffix("Repeat the command"))
    #expect(bench.api[PersistentVolume.self, "pvc-c"]?.followsLabel == true)
    #expect(stages == [] && retiring == [NodeID(3)] && !bench.isEnding("db"))
  }

  @Test("The old folder stays while the new node lacks the volume")
  func onlyCopy() async throws {
    bench.host.state.results[VolumeErrand.findDirectory(volume: "pvc-c", on: NodeID(3))] = .success(
      .noDirectory)
    try bench.beginMove(of: "c")
    try await bench.settle()
    #expect(bench.placement(of: "c")?.node == "n3" && retiring == [])
  }

  @Test("A machine that is down ends a move, and a restore does not wait for its fenced pods")
  func deadMachine() async throws {
    try bench.addUser("db", of: "c")
    try bench.host.record(.failover(.down(NodeID(2), since: .now)))
    try bench.beginMove(of: "c")
    try await bench.settle()
    #expect(bench.placement(of: "c")?.problem == "n2 is down" && !bench.isEnding("db"))
    try bench.host.record(.failover(.fenced(NodeID(2), outage: 7)))
    try bench.beginMove(of: "c", from: .backup(snapshot: "1"))
    try await bench.settle()
    #expect(bench.placement(of: "c")?.node == "n3" && bench.api[Pod.self, "shop/db"] == nil)
  }

  /// Has muster restore the volume c on n3 after the death of n2, and gives its next pod that node.
  private func offer() async throws {
    bench.host.state.members[0] = FakeHost.member(1, release: "0.8.0")
    try bench.api.edit(PersistentVolumeClaim.self, "shop/c") {
      $0.metadata.annotations["muster/restore-after"] = "0s"
    }
    try await bench.settle()
    try bench.host.record(.failover(.down(NodeID(2), since: .now)))
    try bench.host.record(.failover(.fenced(NodeID(2), outage: 7)))
    var transfer = VolumeTransfer(
      volume: "pvc-c", claim: "shop/c", from: "n2", to: NodeID(3), origin: .backup(snapshot: "1"))
    transfer.group = TransferGroup(id: 1, size: 1)
    transfer.outage = 7
    try bench.host.record(.volume(.moving(transfer)))
    try await bench.settle()
    var pod = Pod(named: "db", in: "shop")
    pod.spec.mount(claim: "c")
    pod.spec.nodeName = "n3"
    pod.status.phase = "Pending"
    try bench.api.put(pod)
    try await bench.settle()
    #expect(bench.host.state.setup.volumes.offeringNode(of: "pvc-c") == NodeID(3))
    #expect(bench.placement(of: "c") == nil)
  }

  @Test("An automatic restore is final once a container has started, also in a Pending pod")
  func finalRestore() async throws {
    try await offer()
    try bench.api.edit(Pod.self, "shop/db") {
      $0.status.containerStatuses = [.init(containerID: ""), .init(containerID: "containerd://1")]
    }
    try await bench.settle()
    try bench.host.record(.failover(.up(NodeID(2), fence: 7)))
    try await bench.settle()
    #expect(bench.placement(of: "c")?.node == "n3" && retiring == [NodeID(2)])
  }

  @Test("The old machine wins if it returns before that", arguments: [false, true])
  func returnBeforeStart(startsMeanwhile: Bool) async throws {
    try await offer()
    try bench.host.record(.failover(.up(NodeID(2), fence: 7)))
    try await bench.settle()
    let cluster = bench.host.cluster()
    #expect(cluster.setup.volumes.offeringNode(of: "pvc-c") == nil)
    #expect(bench.isEnding("db") && bench.placement(of: "c") == nil)
    let again = TransferStep(group: 1, from: .installing, to: .installing)
    #expect(throws: Refusal.self) {
      try cluster.setup.requirePossible(.advanced(again), in: cluster)
    }
    if startsMeanwhile {
      try bench.api.edit(Pod.self, "shop/db") { $0.status.phase = "Running" }
    } else {
      bench.api.remove(Pod.self, "shop/db")
    }
    try await bench.settle()
    #expect(bench.placement(of: "c")?.node == (startsMeanwhile ? "n3" : "n2"))
    #expect(retiring == [NodeID(startsMeanwhile ? 2 : 3)])
  }

  @Test("A transfer is done once the same claim is bound, and the scheduler has placed its pods")
  func arrival() {
    var claim = PersistentVolumeClaim(named: "c", in: "shop")
    claim.spec.volumeName = "pvc-c"
    var volume = PersistentVolume.made(for: claim, named: "pvc-c", on: "n3")
    var pod = Pod(named: "db", in: "shop")
    pod.spec.mount(claim: "c")
    func arrival(_ pods: [Pod], earlier: Int = 1) -> VolumeArrival {
      VolumeArrival(of: ["pvc-c"], among: [volume], ObjectList([claim]), pods, earlier: earlier)
    }
    #expect(arrival([], earlier: 0) == .undecided("Kubernetes has not bound shop/c"))
    volume.status.phase = "Bound"
    let waiting = VolumeArrival.undecided("no new pod has got a node")
    #expect(arrival([]) == waiting && arrival([pod]) == waiting)
    #expect(arrival([], earlier: 0) == .complete)
    pod.status.conditions = [
      ObjectCondition(type: "PodScheduled", status: "False", message: "full")
    ]
    pod.status.conditions[0].reason = "Unschedulable"
    var placed = pod
    placed.spec.nodeName = "n3"
    #expect(arrival([pod, placed]) == .complete)
    // The pod of a dead machine waits already when the restore begins.
    #expect(arrival([pod], earlier: 0) == .refused(pod: "shop/db", reason: "full"))
    claim.spec.volumeName = "pvc-empty"
    guard case .claimLost = arrival([placed]) else {
      Issue.record("a pod on another volume counts as arrived")
      return
    }
  }

  @Test("No transfer ends the pod that keeps a deleted claim")
  func deletedClaim() async throws {
    try bench.addUser("db", of: "c")
    try bench.api.edit(PersistentVolumeClaim.self, "shop/c") {
      $0.metadata.deletionTimestamp = "now"
    }
    let check = try TransferCheck(
      claims: ["shop/c"], in: bench.host.cluster(),
      volumes: bench.api.objects(PersistentVolume.all),
      nodes: [], pods: [])
    let claims = try bench.api.objects(PersistentVolumeClaim.all)
    #expect(throws: TransferCheck.Obstacle.self) { try check.requireLasting(claims) }
    try await bench.settle()
    var transfer = VolumeTransfer(
      volume: "pvc-c", claim: "shop/c", from: "n2", to: NodeID(2), origin: .backup(snapshot: "1"))
    transfer.group = TransferGroup(id: 1, size: 1)
    try bench.host.record(.volume(.moving(transfer)))
    try await bench.settle()
    #expect(bench.placement(of: "c")?.problem.hasSuffix("was deleted") == true)
    #expect(!bench.isEnding("db"))
  }

  @Test("A claim comes back as it was, but a trial does not look like a part of its application")
  func shape() {
    var claim = PersistentVolumeClaim(named: "c", in: "shop")
    claim.spec.resources.requests["storage"] = "10Gi"
    claim.spec.storageClassName = "kept"
    claim.spec.accessModes = ["ReadWriteOncePod"]
    claim.metadata.labels["app"] = "db"
    claim.metadata.annotations["meta.helm.sh/release-name"] = "db"
    var saved = claim
    saved.metadata.annotations["example.com/password"] = "secret"
    let shape = ClaimShape(of: saved, .made(for: saved, named: "pvc-c", on: "n2"))
    for isOriginal in [true, false] {
      var new = PersistentVolumeClaim(named: "c", in: "shop")
      shape.apply(to: &new, isOriginal: isOriginal)
      #expect(new.spec == claim.spec && (new.metadata == claim.metadata) == isOriginal)
    }
  }

  @Test("Without a pod, a restore takes the former node if that takes pods, and chooses no other")
  func withoutPod() throws {
    func target(formerlyOn former: String?) throws -> String? {
      let check = try TransferCheck(
        claims: ["shop/c"], in: bench.host.cluster(),
        volumes: bench.api.objects(PersistentVolume.all), nodes: bench.api.objects(Node.all),
        pods: bench.api.objects(Pod.all))
      return (try? check.target(formerlyOn: former, isForced: false))?.name
    }
    try bench.api.edit(Node.self, "n1") { $0.add(Taint(key: "dedicated", effect: "NoSchedule")) }
    #expect(try target(formerlyOn: "n3") == "n3")
    for former in [nil, "n1", "n9"] { #expect(try target(formerlyOn: former) == nil) }
    try bench.addUser("db", of: "c")
    #expect(try target(formerlyOn: "n1") == "n2")
  }

  @Test("A pod that cannot run where its volume is gets an alert with the move, unless that passes")
  func strandedPod() async throws {
    let bench = try ControllerBench(.volumes)
    try bench.addVolume("c")
    try bench.api.edit(Node.self, "n1") { $0.add(Taint(key: "dedicated", effect: "NoSchedule")) }
    var pod = Pod(named: "db", in: "shop")
    pod.spec.mount(claim: "c")
    let message = "1 node(s) didn't match PersistentVolume's node affinity"
    pod.status.conditions = [ObjectCondition(type: "PodScheduled", message: message)]
    pod.status.conditions[0].reason = "Unschedulable"
    try bench.api.put(pod)
    bench.start()
    try await bench.waitForAlert(with: "the pod shop/db cannot run on n2, which has shop/c")
    #expect(bench.group.alerts.map(\.fix) == ["muster volume move shop/c n3"])
    try bench.api.edit(Node.self, "n2") { $0.spec.unschedulable = true }
    try await bench.settle()
    #expect(bench.alerts.isEmpty)
  }

  @Test("A transfer loses an emptyDir unless its node is gone, and that rules out no target")
  func emptyDir() throws {
    try bench.addUser("db", of: "c")
    try bench.api.edit(Pod.self, "shop/db") {
      $0.spec.volumes.append(.init(name: "tmp", emptyDir: .init(medium: "")))
    }
    func check() throws -> TransferCheck {
      try TransferCheck(
        claims: ["shop/c"], in: bench.host.cluster(),
        volumes: bench.api.objects(PersistentVolume.all), nodes: bench.api.objects(Node.all),
        pods: bench.api.objects(Pod.all))
    }
    #expect(try check().endingPodsWithEmptyDir == ["shop/db"])
    #expect(try check().targets(except: "n2").count == 2)
    try bench.host.record(.failover(.down(NodeID(2), since: .now)))
    try bench.host.record(.failover(.fenced(NodeID(2), outage: 7)))
    #expect(try check().endingPodsWithEmptyDir == [])
  }

  @Test("A transfer is refused if its pods would not come back, or its old node may still write")
  func checks() throws {
    func obstacle(_ claims: [String], _ ask: (TransferCheck) throws -> Void) throws -> String {
      do {
        try ask(
          TransferCheck(
            claims: claims, in: bench.host.cluster(),
            volumes: bench.api.objects(PersistentVolume.all),
            nodes: bench.api.objects(Node.all), pods: bench.api.objects(Pod.all)))
        return ""
      } catch let obstacle as TransferCheck.Obstacle { return obstacle.description }
    }
    func toN1(_ check: TransferCheck) throws { _ = try check.target(named: "n1", isForced: false) }
    func abandon(_ check: TransferCheck) throws { try check.requireAbandoned(check.volumes[0]) }
    try bench.addVolume("d")
    try bench.addUser("db", of: "c", "d")
    #expect(try obstacle(["shop/x"], toN1).hasPrefix("no PVC"))
    #expect(try obstacle(["shop/c"], toN1).contains("also needs shop/d"))
    #expect(try obstacle(["shop/c", "shop/d"], toN1) == "")
    try bench.api.edit(Pod.self, "shop/db") { $0.metadata.ownerReferences = [] }
    #expect(try obstacle(["shop/c", "shop/d"], toN1).contains("no controller"))

    #expect(try obstacle(["shop/c"], abandon).contains("restore it there"))
    try bench.host.record(.failover(.down(NodeID(2), since: .now)))
    #expect(try obstacle(["shop/c"], abandon).hasSuffix("muster fence n2"))
    try bench.host.record(.failover(.fenced(NodeID(2), outage: 7)))
    #expect(try obstacle(["shop/c"], abandon) == "")
  }
}
