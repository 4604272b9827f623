import Basics
import FakeKubernetes
import Fakes
import Kubernetes
import Membership
import Platform
import Projections
import Testing

@testable import Rules

extension ControllerCase {
  static let backups = ControllerCase(
    controller: BackupController(), request: "list pods",
    prepare: { bench in
      bench.host.state.settings["backup.to"] = "/backups"
      bench.host.state.settings["backup.every"] = "2h"
      try bench.addVolume("a")
      try bench.addVolume("b", on: "n3")
    },
    isDone: { $0.host.cluster().setup.newestBackup(of: "pvc-a") != nil },
    isRestDone: { !$0.host.state.volumeEvents.isEmpty })
}

@Suite struct BackupControllerTests {
  private let bench: ControllerBench

  init() async throws {
    bench = try ControllerBench(.backups)
    bench.start()
    try await bench.settle()
  }

  private var state: VolumeState { bench.host.state.setup.volumes }
  private var saved: [String] { state.lastOutcome?.value.saved.map(\.name) ?? [] }

  /// Returns whether a round has saved only one volume, and the next one only the cluster.
  private func hasRetried(_ name: String) -> Bool {
    let setup = bench.host.state.setup
    // A round has two events.
    let previous = state.saved.keys.filter { setup.savedRound(of: $0) + 3 == state.roundIndex }
    return saved == ["cluster"] && previous == [name]
  }

  private func pass(_ time: Duration) {
    bench.clock.advanceWall(by: .seconds(time.wholeSeconds))
    bench.clock.advance(by: time)
  }

  private func nextRound(after time: Duration) async throws {
    let index = state.roundIndex
    pass(time)
    try await bench.wait(for: "a round") { state.roundIndex > index && state.openRound == nil }
    try await bench.settle()
  }

  private func job(_ round: UInt64, _ name: String, on node: UInt64) -> VolumeErrand {
    let volume = VolumeToSave(name: "pvc-" + name, claim: "shop/" + name)
    return .volumeJob(.saveVolumes(round: round, [volume]), on: NodeID(node))
  }

  @Test("A round saves the volumes and then the cluster, and comes again after the interval")
  func rounds() async throws {
    #expect(
      bench.jobs.last == .saveCluster(round: 11) && Set(saved) == ["cluster", "pvc-a", "pvc-b"])
    pass(.seconds(7000))
    try await bench.settle()
    #expect(state.roundIndex == 12)
    try bench.api.edit(PersistentVolumeClaim.self, "shop/a") {
      $0.metadata.annotations["muster/backup"] = "off"
    }
    bench.api.remove(PersistentVolume.self, "pvc-b")
    try await bench.settle()
    try await nextRound(after: .seconds(200))
    #expect(saved == ["cluster"] && state.saved.keys.sorted() == ["cluster", "pvc-a"])
    #expect(bench.alerts.isEmpty)
  }

  @Test(
    "A node that fails is named until it has tried again, and the others are not paused for that")
  func failure() async throws {
    let foreign = SavedData("pvc-b", at: .now, .live)
    bench.host.state.results[job(13, "a", on: 2)] = .success(
      .jobEnded(VolumeJobResult(saved: [foreign], problem: "it is\nfull")))
    try await nextRound(after: .seconds(7200))
    #expect(bench.alerts == [#"the backup of shop/a failed: it is\u000afull"#])
    #expect(saved == ["cluster", "pvc-b"] && state.saved["pvc-b"]?.value.kind == .consistent)
    try await nextRound(after: .seconds(120))
    #expect(hasRetried("pvc-a") && bench.alerts.isEmpty)
  }

  @Test("A node with a lasting fault does not pause its pods every two minutes")
  func lastingFault() async throws {
    for round: UInt64 in [13, 15] {
      bench.host.state.results[job(round, "a", on: 2)] = .success(
        .jobEnded(VolumeJobResult(problem: "a file cannot be read")))
    }
    try await nextRound(after: .seconds(7200))
    try await nextRound(after: .seconds(120))
    pass(.seconds(1700))
    try await bench.settle()
    #expect(state.roundIndex == 16 && bench.alerts.count == 1)
    try await nextRound(after: .seconds(100))
    #expect(hasRetried("pvc-a") && bench.alerts.isEmpty)
  }

  @Test("Only the group that has failed is tried again, and a deleted claim fails no round")
  func ownFate() async throws {
    for name in ["c", "d"] { try bench.addVolume(name) }
    try bench.addUser("db", of: "c", "d")
    for round: UInt64 in [13, 19] {
      bench.host.state.results[job(round, "a", on: 2)] = .failure(Failure("no dump"))
    }
    try await bench.settle()
    try await nextRound(after: .seconds(7200))
    let pair = ["c", "d"].map { VolumeToSave(name: "pvc-" + $0, claim: "shop/" + $0) }
    #expect(bench.jobs.contains(.saveVolumes(round: 13, pair)))
    #expect(bench.alerts == ["the backup of shop/a failed: no dump"])
    try await nextRound(after: .seconds(120))
    #expect(hasRetried("pvc-a"))
    try await nextRound(after: .seconds(7200))
    bench.api.remove(PersistentVolumeClaim.self, "shop/a")
    try await bench.settle()
    #expect(bench.alerts.isEmpty)
  }

  @Test("A group counts only if all of it is saved, also while it has no pod")
  func partialGroup() async throws {
    try bench.addVolume("c")
    try bench.addUser("db", of: "a", "c")
    try await bench.settle()
    try await nextRound(after: .seconds(7200))
    bench.api.remove(Pod.self, "shop/db")
    let pair = ["a", "c"].map { VolumeToSave(name: "pvc-" + $0, claim: "shop/" + $0) }
    let half = VolumeJobResult(saved: [SavedData("pvc-a", at: .now)], problem: "c is unreadable")
    bench.host.state.results[VolumeErrand.volumeJob(.saveVolumes(round: 15, pair), on: NodeID(2))] =
      .success(
        .jobEnded(half))
    try await bench.settle()
    try await nextRound(after: .seconds(7200))
    #expect(saved == ["cluster", "pvc-b"] && bench.host.state.setup.savedRound(of: "pvc-a") == 13)
  }

  @Test("A trial that restic fails is an alert, and has the original saved and checked at once")
  func failedTrial() async throws {
    var transfer = VolumeTransfer(
      volume: "pvc-t", claim: "shop/t", from: "n2", to: NodeID(2), origin: .backup(snapshot: "1"))
    transfer.original = "pvc-a"
    let problem = "n2 did not get it (restic: it is damaged)"
    let end = state.end(of: .init(transfer, at: 1), in: bench.host.cluster(), problem: problem)
    bench.host.state.isLeading = false
    try bench.host.record(.volume(end))
    try await bench.settle()
    #expect(
      bench.alerts.map { $0.hasPrefix("a restore could not read the backups of shop/a") } == [true])
    bench.host.state.settings["hostpath-storage"] = "on"
    try await bench.settle()
    let list = bench.group.cache.current.volumeList(in: bench.host.cluster(), at: bench.clock.wall)
    #expect(list?.stake(on: "n2")?.hasPrefix("losing n2 loses perhaps all of shop/a") == true)
    bench.host.state.isLeading = true
    try await nextRound(after: .seconds(10))
    #expect(hasRetried("pvc-a") && bench.alerts.isEmpty)
  }

  @Test("A failed restore of a deleted volume has it checked with the cluster's backup at once")
  func failedReadWithoutBackups() async throws {
    let problem = "n2 did not get it (restic: in the backups of pvc-d: it is damaged)"
    let placement = VolumePlacement(
      volume: "pvc-t", node: "n2", after: 1, formerNodes: [], problem: problem)
    var data = SavedData(SavedData.cluster, at: bench.clock.wall)
    data.addCheck(findings: ["shop/d: a file is gone"])
    bench.host.state.results[VolumeErrand.volumeJob(.saveCluster(round: 14), on: NodeID(1))] =
      .success(.jobEnded(VolumeJobResult(saved: [data])))
    try bench.host.record(.volume(.placed(placement)))
    try await bench.wait(for: "the cluster's backup") { saved == ["cluster"] }
    try await bench.settle()
    #expect(state.roundIndex == 15 && bench.host.cluster().setup.newFailedReads.isEmpty)
    #expect(
      bench.alerts == [
        "after a failed restore, muster checked the backups of shop/d: a file is gone"
      ])
  }

  @Test("While the cluster's backup may lack a saved claim, the list and status say so")
  func clusterBehind() async throws {
    func list() -> VolumeList? {
      bench.group.cache.current.volumeList(in: bench.host.cluster(), at: bench.clock.wall)
    }
    bench.host.state.settings["hostpath-storage"] = "on"
    try bench.addVolume("c")
    bench.host.state.results[VolumeErrand.volumeJob(.saveCluster(round: 13), on: NodeID(1))] =
      .failure(Failure("the target is full"))
    try await bench.settle()
    try await nextRound(after: .seconds(7200))
    let stake = try #require(list()?.clusterStake)
    #expect(stake.hasPrefix("losing all nodes loses the PVCs that were made in the last 2 hours"))
    #expect(list()?.stakes.last == stake && list()?.pretty.contains(stake) == true)
    try await nextRound(after: .seconds(120))
    #expect(saved == ["cluster"] && list()?.clusterStake == nil)
  }

  @Test("A restored cluster still lists the deleted claims, until it gets another target")
  func deletedAfterRestore() async throws {
    bench.api.remove(PersistentVolume.self, "pvc-b")
    try await bench.settle()
    try await nextRound(after: .seconds(7200))
    var setup = bench.host.state.setup
    func caveats(withTargetAt index: UInt64) -> [String?] {
      var list = VolumeList([])
      setup.settings["backup.to"] = .init("/backups", at: index)
      list.addDeleted(in: setup, at: .now)
      return list.deleted.map { $0.backup?.caveat }
    }
    #expect(caveats(withTargetAt: 1) == [nil])
    setup.ancestors = [Ancestor(ClusterID(2), upTo: 20, at: .now, goesOn: false)]
    #expect(caveats(withTargetAt: 22) == ["not looked for at this target"])
    #expect(caveats(withTargetAt: 30).isEmpty)
  }

  @Test("A loss at the target is an alert for a day, and so is a live backup that nobody asked for")
  func lossAndLive() async throws {
    var data = SavedData("pvc-a", at: bench.clock.wall, .live, reason: "no room")
    data.loss = "a file is gone"
    bench.host.state.results[job(13, "a", on: 2)] = .success(.jobEnded(.init(saved: [data])))
    try await nextRound(after: .seconds(7200))
    #expect(bench.alerts.count == 2 && bench.alerts.contains { $0.hasSuffix("from it: no room") })
    try await nextRound(after: .seconds(7200))
    #expect(bench.alerts == ["the target has lost backups of shop/a: a file is gone"])
    try await nextRound(after: .seconds(86_400))
    #expect(bench.alerts.isEmpty)
  }

  @Test("The cluster is saved after a move, and a rehearsal saves nothing")
  func moveAndRehearsal() async throws {
    let placement = VolumePlacement(
      volume: "pvc-a", node: "n3", after: 1, formerNodes: ["n2"], problem: "")
    try bench.host.record(.volume(.placed(placement)))
    try await bench.wait(for: "the cluster's backup") { saved == ["cluster"] }
    bench.host.state.setup.ancestors = [Ancestor(ClusterID(2), upTo: 15, at: .now, goesOn: true)]
    pass(.seconds(86_400))
    try await bench.settle()
    #expect(state.roundIndex == 15 && bench.alerts.isEmpty)
  }

  @Test("What a node's loss costs includes released and hand-made volumes")
  func account() throws {
    var own = PersistentVolume(named: "disk")
    own.spec.claimRef = ObjectReference(to: PersistentVolumeClaim(named: "own", in: "shop"))
    own.spec.place(at: "/disk", on: "n2")
    own.status.phase = "Bound"
    var kept = PersistentVolume.made(
      for: .init(named: "kept", in: "shop"), named: "pvc-k", on: "n2")
    kept.status.phase = "Released"
    var node = Node(named: "n2")
    node.metadata.labels["kubernetes.io/hostname"] = "n2"
    let list = VolumeList(
      [own, kept], claims: .init(), nodes: [node], bench.host.cluster(), at: .now)
    #expect(
      list.stakes == ["losing n2 loses all of shop/own (not saved) and all of shop/kept (released)"]
    )
    #expect(list.pretty.contains("not saved: muster did not make its volume"))
  }

  @Test("A node that is down causes no retries, and is saved as soon as it is back")
  func down() async throws {
    try bench.host.record(.failover(.down(NodeID(2), since: .now)))
    try await nextRound(after: .seconds(7200))
    pass(.seconds(1000))
    try await bench.settle()
    #expect(state.roundIndex == 14 && bench.alerts.count == 1)
    try bench.host.record(.failover(.up(NodeID(2), fence: 0)))
    try await bench.wait(for: "its backup") { hasRetried("pvc-a") }
  }

  @Test("Without rounds, the backups become overdue, and status says what a node's loss costs")
  func overdue() async throws {
    bench.host.state.isLeading = false
    bench.host.state.settings["hostpath-storage"] = "on"
    try bench.addVolume("c")
    pass(.seconds(5 * 3600))
    try await bench.settle()
    #expect(bench.alerts == ["the backup of shop/a, shop/b and the cluster is overdue"])
    let list = bench.group.cache.current.volumeList(in: bench.host.cluster(), at: bench.clock.wall)
    #expect(list?.stake(on: "n2") == "losing n2 loses all of shop/c and 5 hours of shop/a")
  }
}
