import Basics
import Fakes
import FeatureKit
import Foundation
import Kubernetes
import NodeKit
import Platform
import Projections
import Testing

@testable import Membership
@testable import VolumesFeature

@Suite("Every call of every job fails, hangs and prints noise", .timeLimit(.minutes(20)))
struct JobLawTests {
  enum Kind: CaseIterable {
    case save, saveCluster, restore, move, retire, make, trash, find, measure, stopPods

    var isGroup: Bool { self == .restore || self == .move }
  }

  private static let row = "/data-volumes/pvc-1/row"
  private static let otherRow = "/data-volumes/pvc-2/row"
  private static let container = "/run/muster/runc/k8s.io/1/state.json"

  private func prepare(_ kind: Kind, on node: FakeNode) async throws {
    let machine = node.machine
    try machine.write("precious", to: kind == .find ? "/data-volumes/trash/pvc-1.5/row" : Self.row)
    let mount = "/dev/x /var/lib/kubelet/pods/1/volumes/kubernetes.io~local-volume/pvc-1 ext4 rw"
    try machine.write(kind == .save ? mount : "", to: "/proc/self/mounts")
    try machine.write("THAWED\n", to: FakeNode.freezer)
    for file in [
      "/target/cluster/config", ProgramStore(node.directory).path(of: .init(.restic, version: nil)),
      "/data-containerd/x",
      Self.container,
    ] { try machine.write("", to: file) }
    node.log.admit(2)
    var transfer = VolumeTransfer(
      volume: "pvc-1", claim: "a/b", from: "n2", to: NodeID(1),
      origin: kind == .move ? .node(NodeID(2)) : .backup(snapshot: "1"))
    if kind.isGroup {
      transfer.group = TransferGroup(id: 7, size: 2)
      try machine.write("precious", to: Self.otherRow)
    }
    let placement = VolumePlacement(
      volume: "pvc-1", node: "n2", after: 1, formerNodes: [], problem: "")
    node.setup.withLock {
      $0.volumes.apply(.placed(placement), at: 2)
      if kind != .retire { $0.volumes.apply(.moving(transfer), at: 3) }
    }
    guard kind == .move else { return }
    node.answers.replace(by: [
      API.volumeChanges.path: Array("new".utf8),
      API.volumeDigest.path: Array(hex(Array("new".utf8)).utf8),
    ])
  }

  /// Throws if the job says that it has failed. Otherwise returns whether its work is done.
  private func run(_ kind: Kind, on node: FakeNode) async throws -> Bool {
    let machine = node.machine
    let directories = VolumeDirectories(node.directory)
    @discardableResult func job(_ job: VolumeJob) async throws -> [SavedData] {
      let target = try #require(BackupTarget("/target"))
      let access = TargetAccess(
        target: target, credentials: [:],
        passwords: ["pvc-1": "x", "pvc-2": "x", SavedData.cluster: "x"])
      var request = JobRequest(job, access: access)
      request.terms = BackupJobContext(for: [], round: 1, in: Cluster(), at: .now)
      request.terms?.isThinningDue = true
      let result = try await VolumeJobRunner(node).run(request)
      if let problem = result.problem { throw Failure(problem) }
      return result.saved
    }
    switch kind {
    case .save:
      let saved = try await job(.saveVolumes(round: 1, [VolumeToSave(name: "pvc-1", claim: "a/b")]))
      let isAsLabelled =
        saved.map(\.kind) == [.live] || machine.facts.value["copied while"] == "FROZEN\n"
      return isAsLabelled && machine.facts.value["snapshot"] == "precious"
    case .saveCluster:
      return try await job(.saveCluster(round: 1)).count == 1
        && machine.facts.value["snapshot"] == "objects"
    case .restore, .move:
      let stages: [TransferStage] = [.copying, .stopping, .installing]
      for stage in stages.drop(while: { $0 != node.setup.value.volumes.stage(of: 7) }) {
        node.setup.withLock {
          $0.volumes.apply(.advanced(.init(group: 7, from: stage, to: stage)), at: 4)
        }
        try await job(.transfer(volumes: ["pvc-1", "pvc-2"], group: 7, stage: stage, step: 4))
      }
      return [Self.row, Self.otherRow].map(machine.text) == ["new", "new"]
    case .retire: try await job(.retire(volume: "pvc-1", placement: 2))
    case .trash: _ = try await directories.perform(VolumeRequest(.trash, "pvc-1"), at: .now)
    case .make:
      return FileStatus(try await directories.perform(VolumeRequest(.make, "pvc-2"), at: .now))
        != nil
    case .find:
      return try await directories.perform(VolumeRequest(.find, "pvc-1"), at: .now).hasSuffix(
        "/pvc-1")
    case .measure:
      return try await directories.inventory(of: "pvc-1", at: .now).sizes["pvc-1"] != nil
    case .stopPods:
      try await PodRemoval.run(in: node.directory, longestGrace: .zero) { _ in }
      return FileStatus(machine.path(Self.container)) == nil
    }
    return FileStatus(machine.path(Self.row)) == nil
  }

  @Test(
    "It succeeds only if it is done, says why not, loses no data, and can be repeated", .serialized,
    arguments: Kind.allCases)
  func keeps(_ kind: Kind) async throws {
    let calls = try await FakeNode.with { node in
      try await prepare(kind, on: node)
      let isDone = try await run(kind, on: node)
      try #require(isDone)
      return node.machine.calls.value
    }
    var runs = 1
    for (number, call) in calls.enumerated() {
      for fault in FakeMachine.Fault.allCases where call.isProgram || !fault.isNoise {
        try await FakeNode.with { node in
          try await prepare(kind, on: node)
          node.machine.disturb((number, fault))
          try await check(
            kind, on: node, fault, "\(kind), if call \(number) \(fault): \(call.name)")
        }
        runs += 1
      }
    }
    print("\(kind): \(runs) runs")
    #expect(runs > 1)
  }

  private func check(_ kind: Kind, on node: FakeNode, _ fault: FakeMachine.Fault, _ context: String)
    async throws
  {
    do {
      let isDone = try await run(kind, on: node)
      #expect(isDone, "\(context)")
    } catch {
      let words = fault == .fails ? [FakeMachine.words] : ["in time", "after an hour"]
      let saysWhy = !fault.isNoise && words.contains { "\(error)".contains($0) }
      #expect(saysWhy, "\(context): \(error)")
    }
    let hasData = node.machine.state.contains {
      $0.hasPrefix("/data-volumes/") && !$0.contains("/work/") && !$0.contains("/copies/")
        && $1 == "precious"
    }
    #expect(hasData, "\(context)")
    let rows = Set([Self.row, Self.otherRow].map(node.machine.text))
    #expect(rows != ["new", "precious"], "\(context)")
    if kind.isGroup, node.setup.value.volumes.stage(of: 7) != .installing {
      #expect(rows == ["precious"], "\(context)")
    }
    node.machine.disturb(nil)
    let isRepeated = try await run(kind, on: node)
    #expect(isRepeated, "\(context)")
  }

  @Test(
    "A job is done once however often it is asked for, and a later one ends it or waits",
    arguments: [true, false])
  func table(interrupts: Bool) async throws {
    let table = JobTable(among: OwnedTasks())
    let steps = Shared<[UInt64]>([])
    let gate = VersionSignal()
    func ask(_ index: UInt64, waiting limit: Duration = .seconds(600)) async throws -> UInt64? {
      var job = Job("a", in: "c", index: index)
      job.interrupts = interrupts
      return try await table.result(of: job, waiting: limit) {
        if index == 2 { await gate.wait(above: 0) }
        steps.withLock { $0.append(index) }
        return index
      }
    }
    #expect(try await ask(2, waiting: .zero) == nil)
    if interrupts {
      await #expect(throws: Failure.self) { try await ask(1, waiting: .zero) }
    } else {
      #expect(try await ask(3, waiting: .zero) == nil)
      gate.raise()
      #expect(try await ask(2) == 2)
    }
    for _ in 0..<2 { #expect(try await ask(3) == 3) }
    #expect(steps.value == [2, 3])
  }
}
