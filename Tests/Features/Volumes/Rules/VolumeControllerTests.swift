import Basics
import FakeKubernetes
import Kubernetes
import Membership
import Platform
import Projections
import Testing

@testable import Rules

extension ControllerBench {
  fileprivate func addClaim(_ name: String, on node: String?) throws {
    var claim = PersistentVolumeClaim(named: name, in: "shop")
    claim.metadata.uid = name
    claim.metadata.annotations["volume.kubernetes.io/storage-provisioner"] = "muster/hostpath"
    claim.metadata.annotations["volume.kubernetes.io/selected-node"] = node
    try api.put(claim)
  }

  /// Deletes a claim, as Kubernetes does it.
  fileprivate func release(_ name: String, policy: String) async throws {
    api.remove(PersistentVolumeClaim.self, "shop/" + name)
    try await settle()
    try api.edit(PersistentVolume.self, "pvc-" + name) {
      $0.status.phase = "Released"
      $0.spec.persistentVolumeReclaimPolicy = policy
    }
  }

  fileprivate var trashed: Set<String> {
    Set(
      errands.compactMap {
        if case .trashDirectory(let volume, _) = $0 { volume } else { nil }
      })
  }

  fileprivate var errands: [VolumeErrand] { host.asked(VolumeErrand.self) }
}

extension ControllerCase {
  static let volumes = ControllerCase(
    controller: VolumeController(), request: "create persistentvolumes pvc-a",
    prepare: { bench in
      bench.host.state.settings["hostpath-storage"] = "on"
      try bench.addClaim("a", on: "n2")
      try bench.addClaim("b", on: "n3")
    },
    isDone: { $0.api[PersistentVolume.self, "pvc-a"]?.claim == "shop/a" },
    isRestDone: { $0.api[PersistentVolume.self, "pvc-b"]?.node == "n3" })
}

@Suite struct VolumeControllerTests {
  private let bench: ControllerBench

  init() async throws {
    bench = try ControllerBench(.volumes)
    bench.start()
    try await bench.settle()
  }

  @Test("A deleted class comes back as the default only if no other is", arguments: [true, false])
  func defaultClass(hasOther: Bool) async throws {
    var other = StorageClass(named: "nas")
    other.metadata.annotations[StorageClass.defaultAnnotation] = "\(hasOther)"
    try bench.api.put(other)
    try await bench.settle()
    bench.api.remove(StorageClass.self, "hostpath")
    try await bench.wait(for: "the class") { bench.api[StorageClass.self, "hostpath"] != nil }
    #expect(bench.api[StorageClass.self, "hostpath"]?.isDefault == !hasOther)
  }

  @Test("The volume of another cluster keeps its data, and is bound to the claim that names it")
  func foreignVolume() async throws {
    var claim = PersistentVolumeClaim(named: "old", in: "shop")
    claim.metadata.uid = "earlier"
    var volume = PersistentVolume.made(for: claim, named: "pvc-earlier", on: "n2")
    volume.metadata.annotations[PersistentVolume.memberAnnotation] = NodeID(99).description
    volume.spec.persistentVolumeReclaimPolicy = "Delete"
    try bench.api.put(volume)
    try await bench.settle()
    try bench.api.edit(PersistentVolume.self, "pvc-earlier") { $0.status.phase = "Released" }
    try await bench.settle()
    claim.metadata.uid = "later"
    claim.spec.volumeName = "pvc-earlier"
    try bench.api.put(claim)
    try await bench.settle()
    #expect(bench.api[PersistentVolume.self, "pvc-earlier"]?.spec.claimRef.uid == "later")
    #expect(bench.trashed.isEmpty)
  }

  @Test("A claim may grow, and its volume follows")
  func growth() async throws {
    #expect(bench.api[StorageClass.self, "hostpath"]?.allowVolumeExpansion == true)
    try bench.api.edit(PersistentVolume.self, "pvc-a") { $0.status.phase = "Bound" }
    try bench.api.edit(PersistentVolumeClaim.self, "shop/a") {
      $0.spec.volumeName = "pvc-a"
      $0.spec.resources.requests["storage"] = "20Gi"
    }
    try await bench.settle()
    #expect(bench.api[PersistentVolume.self, "pvc-a"]?.spec.capacity == ["storage": "20Gi"])
  }

  @Test("The classes of MicroK8s and k3s come with a claim, unless they exist, and are no default")
  func adoptedClasses() async throws {
    #expect(try bench.api.objects(StorageClass.all).map(\.fullName) == ["hostpath"])
    var foreign = StorageClass(named: "local-path")
    foreign.provisioner = "rancher.io/local-path"
    try bench.api.put(foreign)
    for name in ["local-path", "microk8s-hostpath", "fast"] {
      var claim = PersistentVolumeClaim(named: name, in: "shop")
      claim.spec.storageClassName = name
      try bench.api.put(claim)
    }
    try await bench.settle()
    let adopted = try #require(bench.api[StorageClass.self, "microk8s-hostpath"])
    #expect(adopted.provisioner == "muster/hostpath" && adopted.metadata.annotations.isEmpty)
    #expect(bench.api[StorageClass.self, "local-path"]?.provisioner == foreign.provisioner)
    #expect(bench.api[StorageClass.self, "fast"] == nil)
  }

  @Test("The class of another provisioner stays free while that is installed anew")
  func foreignClass() async throws {
    var claim = PersistentVolumeClaim(named: "new", in: "shop")
    claim.spec.storageClassName = "local-path"
    var old = claim
    old.metadata.name = "old"
    old.metadata.annotations["volume.kubernetes.io/storage-provisioner"] = "rancher.io/local-path"
    old.spec.volumeName = "pvc-foreign"
    try bench.api.put(old)
    try bench.api.put(claim)
    try await bench.settle()
    #expect(bench.api[StorageClass.self, "local-path"] == nil)
  }

  @Test("A released volume goes to the trash, unless it is to be retained")
  func release() async throws {
    try await bench.release("a", policy: "Delete")
    try await bench.release("b", policy: "Retain")
    try await bench.settle()
    #expect(try bench.api.objects(PersistentVolume.all).map(\.fullName) == ["pvc-b"])
    #expect(bench.trashed == ["pvc-a"])
  }

  @Test(
    "A volume that is deleted before its claim stays until its folder is in the trash",
    arguments: ["Delete", "Retain"])
  func deletedFirst(policy: String) async throws {
    var finalizers: [String]? { bench.api[PersistentVolume.self, "pvc-a"]?.metadata.finalizers }
    try bench.api.edit(PersistentVolume.self, "pvc-a") {
      $0.status.phase = "Bound"
      $0.metadata.deletionTimestamp = "2027-01-15T08:00:30Z"
    }
    try await bench.settle()
    #expect(finalizers == ["muster/folder"] && bench.trashed == [])
    try await bench.release("a", policy: policy)
    try await bench.settle()
    #expect(finalizers == [] && bench.trashed == (policy == "Delete" ? ["pvc-a"] : []))
  }

  @Test("A volume that the operator has rescued keeps its folder, although the cache is behind")
  func rescue() async throws {
    bench.host.state.hasMajority = false
    try await bench.release("a", policy: "Delete")
    try await bench.wait(for: "the plan") { bench.loop.state.needsConfirmation }
    bench.api.set(.delay, for: "watch")
    try bench.api.edit(PersistentVolume.self, "pvc-a") {
      $0.spec.persistentVolumeReclaimPolicy = "Retain"
    }
    bench.host.state.hasMajority = true
    try await bench.nextPass()
    #expect(bench.trashed == [] && bench.api[PersistentVolume.self, "pvc-a"] != nil)
  }

  @Test("A volume on an arbiter is named, with the role that brings its pods back")
  func onArbiter() async throws {
    bench.host.state.members[1] = FakeHost.member(2, isArbiter: true)
    try await bench.settle()
    #expect(bench.alerts == ["the data of shop/a is on the arbiter n2, which runs no pods"])
    #expect(bench.group.alerts.map(\.fix) == ["muster role n2 control-plane"])
  }

  @Test("Advice with kubectl names a node that has it, if there is an arbiter")
  func adviceBesideArbiter() async throws {
    var server = FakeHost.member(1)
    server.record.endpoints.apiserver = Address("10.0.0.1:6443")
    bench.host.state.members = [server, FakeHost.member(3), FakeHost.member(4, isArbiter: true)]
    try await bench.settle()
    let advice = "give the data up: on n1: muster kubectl delete"
    #expect(bench.group.alerts.map { $0.fix.contains(advice) } == [true])
  }

  @Test("After a restore, data is to be given up only if its machine is gone for good")
  func afterRestore() async throws {
    bench.host.state.members.remove(at: 1)
    try bench.depart(12, .clusterSuperseded)
    try await bench.settle()
    let advice = "join n2 again; if it is gone for good, give the data up: muster kubectl delete"
    #expect(bench.group.alerts.map { $0.fix.hasPrefix(advice) } == [true])
  }

  @Test("A volume is lost while its node is no member, or a new one of that name lacks the folder")
  func lost() async throws {
    var claims: [String]? { bench.group.cache.current.claims(on: "n2", in: bench.host.cluster()) }
    #expect(claims == ["shop/a"])
    #expect(CachedObjects().claims(on: "n2", in: bench.host.cluster()) == nil)
    bench.host.state.members.remove(at: 1)
    try await bench.settle()
    #expect(bench.alerts == ["the data of shop/a was on n2, which is no member"])
    #expect(bench.group.alerts.map { $0.fix.hasSuffix("pvc/a node/n2") } == [true])

    bench.host.state.results[VolumeErrand.findDirectory(volume: "pvc-a", on: NodeID(12))] =
      .success(
        .noDirectory)
    try bench.depart(2, .removed(forced: true))
    bench.host.state.members.append(FakeHost.member(12))
    try await bench.settle()
    #expect(bench.alerts == ["the data of shop/a was on n2, which has lost it"] && claims == [])
    try bench.addPod("db", of: "StatefulSet")
    try bench.api.edit(Pod.self, "shop/db") { $0.spec.mount(claim: "a") }
    try await bench.settle()
    let command = "muster kubectl delete --ignore-not-found --namespace shop pvc/a pod/db"
    #expect(bench.group.alerts.map { $0.fix.hasSuffix(command) } == [true])
    bench.host.state.results = .init()
    try await bench.wait(for: "the folder to be found") { bench.alerts.isEmpty }
  }

  @Test("With probes, a folder is missed that vanishes under one leader")
  func vanished() async throws {
    bench.host.state.settings["probes"] = "on"
    try bench.api.edit(PersistentVolume.self, "pvc-a") { $0.status.phase = "Bound" }
    try await bench.settle()
    #expect(bench.alerts.isEmpty)
    bench.host.state.results[VolumeErrand.findDirectory(volume: "pvc-a", on: NodeID(2))] = .success(
      .noDirectory)
    try await bench.wait(for: "the alert") {
      bench.alerts == ["the data of shop/a was on n2, which has lost it"]
    }
  }

  @Test("Probes ask for all folders together, and for more than a hundred less often")
  func rounds() async throws {
    bench.host.state.settings["probes"] = "on"
    var volume = try #require(bench.api[PersistentVolume.self, "pvc-a"])
    volume.status.phase = "Bound"
    for number in 0...100 {
      volume.metadata.name = "pvc-\(number)"
      try bench.api.put(volume)
    }
    try await bench.settle()
    let next = try #require(bench.loop.state.wakeTime)
    let question = VolumeErrand.findDirectory(volume: "pvc-100", on: NodeID(2))
    let before = bench.errands.count { $0 == question }
    try await bench.wait(for: "a round") { bench.errands.count { $0 == question } > before }
    try await bench.settle()
    #expect(bench.loop.state.wakeTime == next + .seconds(40))
  }

  @Test(
    "A volume's label is on its Node before the volume exists, follows the log, and ends with it")
  func label() async throws {
    let label = "muster.node-restriction.kubernetes.io/pvc-a"
    func holders() throws -> [String] {
      try bench.api.objects(Node.all).filter { $0.metadata.labels[label] != nil }.map(\.fullName)
    }
    let writes = bench.api.writes
    let created = try #require(writes.firstIndex(of: "create persistentvolumes pvc-a"))
    #expect(try holders() == ["n2"] && writes[..<created].contains("update nodes n2"))
    #expect(bench.api[PersistentVolume.self, "pvc-a"]?.spec.nodeLabels == [label])

    try bench.beginMove(of: "a")
    try await bench.settle()
    #expect(try holders() == ["n2"])
    try bench.host.record(.volume(.advanced(.init(group: 11, from: .copying, to: .stopping))))
    try await bench.settle()
    #expect(try holders() == [])
    let state = bench.host.state.setup.volumes
    let transfer = try #require(state.transfers["pvc-a"])
    try bench.host.record(.volume(state.end(of: transfer, in: bench.host.cluster(), problem: nil)))
    try await bench.settle()
    #expect(try holders() == ["n3"] && bench.api[PersistentVolume.self, "pvc-a"]?.node == "n3")

    try await bench.release("a", policy: "Delete")
    try await bench.settle()
    #expect(try holders() == [])
    #expect(
      bench.host.wasAsked(VolumeErrand.trashDirectory(volume: "pvc-a", on: NodeID(3))))
  }

  @Test("A lost volume that has a backup is to be restored, and not given up")
  func lostWithBackup() async throws {
    bench.host.state.settings["backup.to"] = "/backups"
    var outcome = RoundOutcome(after: 0, time: .now)
    outcome.saved = [SavedData("pvc-a", at: .now)]
    try bench.host.record(.volume(.backupEnded(outcome)))
    bench.host.state.members.remove(at: 1)
    try await bench.settle()
    #expect(bench.group.alerts.map { $0.fix.hasSuffix(": muster volume restore shop/a") } == [true])
  }

  @Test("A claim on a former member is scheduled anew, and one without a folder is told why")
  func obstacles() async throws {
    try bench.addClaim("c", on: "n9")
    try await bench.settle()
    #expect(bench.api[PersistentVolumeClaim.self, "shop/c"]?.selectedNode == nil)

    let errand = VolumeErrand.makeDirectory(volume: "pvc-d", on: NodeID(2))
    bench.host.state.results[errand] = .failure(Failure("no space"))
    try bench.addClaim("d", on: "n2")
    try await bench.wait(for: "the Event") {
      bench.api[KubernetesEvent.self, "shop/pvc-d"]?.message == "muster tries again: no space"
    }
    try await bench.wait(for: "an alert for all nodes") { bench.group.leaderAlerts.count == 1 }
    #expect(bench.alerts == ["muster cannot make a directory for the PVC shop/d on n2: no space"])
  }
}
