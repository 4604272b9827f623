import ControllerLoop
import FakeKubernetes
import KubernetesClient
import KubernetesObjects
import Membership
import Platform
import Projections
import Testing

@testable import Controllers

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

  private func pass(_ time: Duration) {
    bench.clock.timeOfDay.withLock { $0 = $0.adding(seconds: time.components.seconds) }
    bench.clock.advance(by: time)
  }

  private func nextRound(after time: Duration) async throws {
    let index = state.roundIndex
    pass(time)
    try await bench.wait(for: "a round") { state.roundIndex > index && state.openRound == nil }
    try await bench.settle()
  }

  private func job(_ round: UInt64, _ name: String, on node: UInt64) -> Errand {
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
    #expect(bench.alerts == [#"the backup of the volumes on n2 failed: it is\u000afull"#])
    #expect(saved == ["cluster", "pvc-b"] && state.saved["pvc-b"]?.value.kind == .consistent)
    try await nextRound(after: .seconds(120))
    #expect(saved == ["cluster", "pvc-a"] && bench.alerts.isEmpty)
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
    #expect(saved == ["cluster", "pvc-a"] && bench.alerts.isEmpty)
  }

  @Test("A node that is down causes no retries, and is saved as soon as it is back")
  func down() async throws {
    try bench.host.record(.failover(.down(NodeID(2), since: .now)))
    try await nextRound(after: .seconds(7200))
    pass(.seconds(1000))
    try await bench.settle()
    #expect(state.roundIndex == 14 && bench.alerts.count == 1)
    try bench.host.record(.failover(.up(NodeID(2), fence: 0)))
    try await bench.wait(for: "its backup") { saved == ["cluster", "pvc-a"] }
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
