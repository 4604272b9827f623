import Basics
import FakeKubernetes
import Fakes
import Kubernetes
import Membership
import Platform
import Projections
import Testing

@testable import Rules

extension ControllerBench {
  func annotate(_ name: String, _ key: String, _ value: String?) throws {
    try api.edit(PersistentVolumeClaim.self, "shop/" + name) {
      $0.metadata.annotations["muster/" + key] = value
    }
  }

  fileprivate func pass(_ seconds: Int) {
    clock.advanceWall(by: .seconds(seconds))
    clock.advance(by: .seconds(seconds))
  }

  /// Makes a cluster with backups, whose pod on n2 has the claims a and b.
  static func withDatabase(_ controller: any Controller) throws -> ControllerBench {
    let example = ControllerCase(
      controller: controller, request: "",
      prepare: { bench in
        bench.host.state.settings.merge([
          "backup.to": "/backups", "hostpath-storage": "on", "failover": "on",
        ]) { $1 }
        for name in ["a", "b"] { try bench.addVolume(name) }
        try bench.addUser("db", of: "a", "b")
        try bench.annotate("a", "backup-every", "1m")
      }, isDone: { _ in true })
    return try ControllerBench(example)
  }

  func objects() throws -> CachedObjects {
    var objects = CachedObjects()
    func add<Object>(_ query: ObjectQuery<Object>) throws {
      objects[query] = ObjectList(try api.objects(query))
    }
    try add(PersistentVolume.all)
    try add(PersistentVolume.allManaged)
    try add(PersistentVolumeClaim.all)
    try add(Node.all)
    try add(BackupNotes.query)
    try add(ObjectQuery<Pod>(namespace: "shop"))
    try add(ObjectQuery<StatefulSet>(namespace: "shop"))
    return objects
  }

  fileprivate func list() throws -> VolumeList {
    try #require(objects().volumeList(in: host.cluster(), at: clock.wall))
  }
}

@Suite("A claim with an interval of its own") struct FrequentBackupTests {
  private let bench: ControllerBench

  init() async throws {
    bench = try .withDatabase(BackupController())
    try bench.addVolume("other", on: "n3")
    // The fake dates the backups of one job alike, as a node does.
    bench.host.state.results[VolumeErrand.volumeJob(Self.firstOfOther, on: NodeID(3))] = .success(
      .jobEnded(.init(saved: [SavedData("pvc-other", at: bench.clock.wall - .seconds(1))])))
    bench.start()
    try await bench.settle()
  }

  private static let firstOfOther = VolumeJob.saveVolumes(
    round: 11, [VolumeToSave(name: "pvc-other", claim: "shop/other")])

  private var events: [VolumeEvent] { bench.host.state.volumeEvents }

  @Test("is saved with its group, and without the other volumes and the cluster")
  func changed() async throws {
    for _ in 1...3 {
      let count = events.count
      bench.pass(61)
      try await bench.wait(for: "a round") { events.count == count + 2 }
      try await bench.settle()
      let outcome = bench.host.state.setup.volumes.lastOutcome?.value
      #expect(outcome?.saved.map(\.name) == ["pvc-a", "pvc-b"])
      #expect(events.dropFirst(count).map(\.isRoutine) == [true, true])
    }
    #expect(try bench.alerts.isEmpty && bench.list().clusterStake == nil)
  }

  @Test("costs no job and no event while it does not change, and counts as fresh")
  func unchanged() async throws {
    bench.host.state.areVolumesUnchanged = true
    let count = events.count
    for _ in 1...8 {
      bench.pass(61)
      try await bench.settle()
    }
    let row = try #require(bench.list().volumes.first { $0.claim == "shop/b" })
    #expect(events.count == count && bench.alerts.isEmpty)
    #expect(row.backup?.lossSeconds ?? .max < 61 && row.backup?.ageSeconds ?? 0 > 8 * 60)
    bench.host.state.areVolumesUnchanged = false
    bench.pass(61)
    try await bench.wait(for: "a round") { events.count == count + 2 }
  }

  @Test("is overdue by that interval")
  func overdue() async throws {
    bench.host.state.isLeading = false
    bench.pass(200)
    try await bench.settle()
    #expect(bench.alerts == ["the backup of shop/a and shop/b is overdue"])
  }

  @Test("pauses its pods for at most a twentieth of the time, and keeps its interval")
  func longPause() async throws {
    let group = ["a", "b"].map { VolumeToSave(name: "pvc-" + $0, claim: "shop/" + $0) }
    bench.host.state.isLeading = false
    bench.pass(61)
    var result = VolumeJobResult(
      saved: group.map { [now = bench.clock.wall] in SavedData($0.name, at: now) })
    result.pause = .seconds(20)
    bench.host.state.results[
      VolumeErrand.volumeJob(.saveVolumes(round: 13, group), on: NodeID(2))] =
      .success(.jobEnded(result))
    bench.host.state.isLeading = true
    try await bench.wait(for: "a round") { events.count == 4 }
    try await bench.settle()
    bench.pass(200)
    try await bench.settle()
    #expect(try events.count == 4 && bench.list().volumes[0].interval?.seconds == 60)
    #expect(bench.alerts == ["the backup of shop/a and shop/b is overdue"])
    bench.pass(200)
    try await bench.wait(for: "the next round") { events.count == 6 }
  }

  @Test("is tried again after that interval if its backup has failed")
  func failed() async throws {
    let group = ["a", "b"].map { VolumeToSave(name: "pvc-" + $0, claim: "shop/" + $0) }
    bench.host.state.results[
      VolumeErrand.volumeJob(.saveVolumes(round: 13, group), on: NodeID(2))] =
      .success(.jobEnded(VolumeJobResult(problem: "the target is away")))
    bench.pass(61)
    try await bench.waitForAlert(with: "the target is away")
    bench.pass(40)
    try await bench.settle()
    #expect(events.count == 4)
    bench.pass(21)
    try await bench.wait(for: "the next round") { events.count == 6 }
    try await bench.settle()
    #expect(bench.alerts.isEmpty)
  }

  @Test("is saved at once after a restore, as any claim is")
  func replaced() async throws {
    var placement = VolumePlacement(
      volume: "pvc-other", node: "n3", after: 1, formerNodes: [], problem: "")
    placement.isReplaced = true
    try bench.host.record(.volume(.placed(placement)))
    try await bench.wait(for: "its backup") {
      bench.host.state.setup.savedRound(of: "pvc-other") > 13
    }
  }
}

@Suite("A claim that asks for a restore after its machine's death") struct AutomaticRestoreTests {
  private let bench: ControllerBench

  init() throws {
    bench = try .withDatabase(BackupController())
    bench.host.state.isLeading = false
    for name in ["a", "b"] { try bench.annotate(name, "restore-after", "30s") }
    try save()
  }

  private func save(_ edit: (inout SavedData) -> Void = { _ in }) throws {
    var outcome = RoundOutcome(after: 10, time: bench.clock.wall)
    outcome.saved = ["pvc-a", "pvc-b"].map { SavedData($0, at: outcome.time) }
    edit(&outcome.saved[1])
    try bench.host.record(.volume(.backupEnded(outcome)))
  }

  private func restore() throws -> AutomaticRestore {
    let all = try bench.objects().automaticRestores(in: bench.host.cluster(), at: bench.clock.wall)
    #expect(all.map(\.claims) == [["shop/a", "shop/b"]])
    return try #require(all.first)
  }

  private func die(_ node: UInt64 = 2) throws {
    try bench.host.record(.failover(.down(NodeID(node), since: bench.clock.wall)))
  }

  @Test("waits for its time and for a fence, and what-if says so before")
  func steps() throws {
    bench.pass(40)
    let promise = "; muster restores shop/a and shop/b by itself after 30s and a fence, without "
    #expect(try bench.list().stake(on: "n2")?.hasSuffix(promise + "the last 40 seconds") == true)
    #expect(try restore().step == .nothing)
    try die()
    #expect(try restore().step == .wait)
    // The age that counts is that at the death.
    bench.pass(3000)
    #expect(try restore().step == .fence && restore().loss.wholeSeconds == 40)
    try bench.host.record(.failover(.fenced(NodeID(2), outage: 7)))
    #expect(try restore().step == .restore)
  }

  @Test(
    "stays where it is in any doubt",
    arguments: [
      "lacks", "live", "older than", "one moment", "own disk", "most nodes", "can take", "no pod",
    ])
  func doubt(word: String) throws {
    switch word {
    case "lacks": try bench.annotate("b", "restore-after", nil)
    case "live": try save { $0.kind = .live }
    case "older than": bench.pass(301)
    case "one moment": try save { $0.time = $0.time - .seconds(5) }
    case "own disk": try save { $0.sharesDisk = true }
    case "most nodes": try die(3)
    case "no pod": try bench.api.edit(Pod.self, "shop/db") { $0.status.phase = "Succeeded" }
    default:
      for name in ["n1", "n3"] {
        try bench.api.edit(Node.self, name) { $0.spec.unschedulable = true }
      }
    }
    #expect(try bench.list().stake(on: "n2")?.contains("does not restore") == true)
    try die()
    bench.pass(60)
    try bench.host.record(.failover(.fenced(NodeID(2), outage: 7)))
    let all = try bench.objects().automaticRestores(in: bench.host.cluster(), at: bench.clock.wall)
    guard case .hold(let obstacle) = all.first?.step else {
      Issue.record("muster goes on")
      return
    }
    #expect(obstacle.reason.contains(word))
  }

  @Test("is not restored any more once its machine has been back")
  func overtaken() throws {
    try die()
    var transfer = VolumeTransfer(
      volume: "pvc-a", claim: "shop/a", from: "n2", to: NodeID(3), origin: .backup(snapshot: "1"))
    transfer.group = TransferGroup(id: 1, size: 1)
    transfer.outage = 7
    try bench.host.record(.volume(.moving(transfer)))
    func isAllowed(_ stage: TransferStage) -> Bool {
      let cluster = bench.host.cluster()
      let step = TransferStep(group: 1, from: .installing, to: stage)
      return (try? cluster.setup.requirePossible(.advanced(step), in: cluster)) != nil
    }
    #expect(isAllowed(.arrived))
    try bench.host.record(.failover(.up(NodeID(2), fence: 0)))
    #expect(!isAllowed(.arrived) && isAllowed(.failed))
    // A removal ends an outage, too.
    bench.host.state.members.remove(at: 1)
    #expect(isAllowed(.arrived))
  }

  private func fence() throws {
    try die()
    bench.pass(60)
    try bench.host.record(.failover(.fenced(NodeID(2), outage: 7)))
  }

  @Test("stays cancelled for the rest of that outage")
  func cancelled() throws {
    try fence()
    let placement = VolumePlacement(
      volume: "pvc-a", node: "n2", after: 8, formerNodes: [], problem: "root cancelled it")
    try bench.host.record(.volume(.placed(placement)))
    #expect(try restore().step == .hold(.init(reason: "its restore was cancelled")))
  }

  @Test("falls back to a recent backup once a check has found the newest one damaged, and says so")
  func fallback() throws {
    func backups(round: UInt64, age: Int) -> [StoredBackup] {
      ["pvc-a", "pvc-b"].map { [time = bench.clock.wall - .seconds(age)] in
        var backup = StoredBackup("\(round)", of: $0, by: "c", at: time)
        backup.order = .init(incarnation: 0, round: round)
        return backup
      }
    }
    let newest = backups(round: bench.host.cluster().setup.savedRound(of: "pvc-a"), age: 0)
    let (recent, old) = (backups(round: 8, age: 120), backups(round: 6, age: 301))
    try fence()
    let why = "n3 did not get it (restic: in the backups of pvc-a: a file is gone)"
    let end = VolumePlacement(volume: "pvc-a", node: "n2", after: 8, formerNodes: [], problem: why)
    try bench.host.record(.volume(.placed(end)))
    #expect(try restore().obstacle?.reason.hasSuffix("their check is due") == true)
    var outcome = RoundOutcome(after: 13, time: bench.clock.wall)
    outcome.saved = [SavedData(SavedData.cluster, at: outcome.time)]
    try bench.host.record(.volume(.backupEnded(outcome)))
    let (restore, cluster) = (try restore(), bench.host.cluster())
    #expect(restore.step == .restore)
    #expect(restore.objection(to: recent, besides: newest, in: cluster) == nil)
    #expect(restore.objection(to: recent, in: cluster)?.contains("lacks") == true)
    #expect(restore.objection(to: old, besides: newest, in: cluster)?.contains("older") == true)
    #expect(restore.reason(for: recent, in: cluster).contains("an older one. Up to 121 seconds"))
    #expect(!restore.reason(for: newest, in: cluster).contains("damaged"))
  }

  @Test("gets one advice that suffices if another claim of its pod turns its backups off")
  func unsavedCompanion() throws {
    try bench.annotate("b", "restore-after", nil)
    try bench.annotate("b", "backup", "off")
    #expect(try restore().obstacle?.fix?.hasSuffix("backup- muster/restore-after=30s") == true)
  }

  @Test("is an alert beforehand if its pod can run on no other node, but not during a cordon")
  func tiedPod() async throws {
    for name in ["n1", "n3"] {
      try bench.api.edit(Node.self, name) { $0.spec.unschedulable = true }
    }
    bench.start()
    try await bench.settle()
    #expect(bench.alerts.isEmpty)
    for name in ["n1", "n3"] {
      try bench.api.edit(Node.self, name) { $0.spec.unschedulable = false }
    }
    try bench.api.edit(Pod.self, "shop/db") { $0.metadata.ownerReferences = [] }
    try await bench.waitForAlert(with: "would not restore shop/a", "has no controller")
  }

  @Test("is an alert, and is not restored, for as long as its StatefulSet has several replicas")
  func replicas() async throws {
    func scale(_ name: String, to count: Int) throws {
      var set = StatefulSet(named: name, in: "shop")
      set.spec.replicas = count
      try bench.api.put(set)
    }
    bench.api.remove(Pod.self, "shop/db")
    try bench.addUser("db-main-0", of: "a", "b")
    try scale("db-main", to: 2)
    try scale("db", to: 3)
    bench.start()
    try await bench.waitForAlert(with: "would not restore shop/a", "shop/db-main has several")
    try fence()
    #expect(try restore().obstacle?.fix?.hasSuffix("pvc/a muster/restore-after-") == true)
    #expect(try restore().step != .restore)
    try scale("db-main", to: 1)
    #expect(try restore().step == .restore)
  }

  @Test(
    "is restored only if the other volumes of its pod have their data on every node",
    arguments: ["nfs", "hostPath"])
  func otherVolume(source: String) throws {
    var claim = PersistentVolumeClaim(named: "photos", in: "shop")
    claim.spec.volumeName = "photos"
    try bench.api.put(claim)
    try bench.api.put(
      PersistentVolume(named: "photos"), with: #"{"spec": {"\#(source)": {"path": "/photos"}}}"#)
    try bench.api.edit(Pod.self, "shop/db") { $0.spec.mount(claim: "photos") }
    let reason: String? =
      source == "nfs" ? nil : "the pod shop/db also has data in a hostPath of n2"
    #expect(try restore().obstacle?.reason == reason)
    try fence()
    let step = try restore().step
    #expect((step == .restore) == (reason == nil))
  }

  @Test("is an alert if an annotation cannot take effect")
  func alerts() async throws {
    bench.start()
    try await bench.settle()
    #expect(bench.alerts.isEmpty)
    try bench.annotate("b", "restore-after", "soon")
    try await bench.settle()
    #expect(bench.alerts.count == 2 && bench.alerts[0].hasSuffix("is no duration of 0s to 30d"))
    try bench.annotate("b", "restore-after", "1m")
    bench.host.state.settings["backup.to"] = nil
    try await bench.settle()
    #expect(bench.alerts.map { $0.hasSuffix("no target for backups") } == [true, true, true])
  }
}
