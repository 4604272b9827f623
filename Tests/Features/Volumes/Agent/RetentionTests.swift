import Fakes
import FeatureKit
import NodeKit
import Platform
import Projections
import Testing
import UndoFeature

@testable import VolumesFeature

@Suite("When the trash and the history lose data", .timeLimit(.minutes(5)))
struct RetentionTests {
  private func bench(_ node: FakeNode) -> KeeperBench {
    let keeper = TrashKeeper(
      directories: VolumeDirectories(node.directory), ages: TrashAges(node.directory))
    return KeeperBench([keeper], clock: node.machine.clock)
  }

  private func trash(_ node: FakeNode) async throws -> [String] {
    try await VolumeDirectories(node.directory).trashEntries().map(\.volume)
  }

  @Test(
    "A volume stays for a week of the agent's time, through restarts with any date",
    arguments: [0, 400, -400])
  func week(error: Int64) async throws {
    try await FakeNode.with { node in
      try node.addWork(for: "Storage")
      node.machine.clock.wallShift.replace(by: .seconds(error * 86_400))
      for day in 1...7 {
        await KeeperLaws.settle(bench(node), rounds: 25)
        let left = try await trash(node)
        #expect(left == (day < 7 ? ["pvc-3", "pvc-4"] : []))
      }
    }
  }

  @Test("A trash that fills the disk is named. Its oldest volumes leave on record, but not at once")
  func fullDisk() async throws {
    try await FakeNode.with { node in
      try node.addWork(for: "Storage")
      node.system.isCrowded.replace(by: true)
      let bench = bench(node)
      await bench.pass(.seconds(500))
      #expect(
        bench.board.alerts.map { $0.fix.hasSuffix("rm -r \(node.directory.volumes)/trash") } == [
          true
        ])
      await bench.pass(.seconds(200))
      let left = try await trash(node)
      #expect(left.count == 1 && bench.alerts.isEmpty)
      let record = node.machine.text(of: VolumeDirectories(node.directory).record).split(
        separator: "\n")
      #expect(record.map { $0.suffix(5) } == ["pvc-2", "pvc-3"])
    }
  }

  @Test("No volume leaves on its first day while no pod is about to be evicted")
  func firstDay() async throws {
    try await FakeNode.with { node in
      try node.addWork(for: "Storage")
      node.system.isCrowded.replace(by: true)
      node.system.freeBytes.replace(by: 13 << 19)
      let bench = bench(node)
      await KeeperLaws.settle(bench, rounds: 20)
      #expect(try await trash(node) == ["pvc-3", "pvc-4"])
      await KeeperLaws.settle(bench, rounds: 8)
      #expect(try await trash(node) == [])
    }
  }

  @Test("The history outlasts a jump of the clock, and still expires", arguments: [false, true])
  func history(restarts: Bool) async throws {
    try await FakeNode.with { node in
      try node.addWork(for: "ObjectHistory")
      func start() -> KeeperBench {
        KeeperBench(
          ObjectHistory(node) { _, _, _ in "" }.keepers(for: .controlPlane(node)),
          clock: node.machine.clock)
      }
      var bench = start()
      func live(days: Int) async throws -> Set<String> {
        for _ in 0..<days {
          try node.changeObject()
          await bench.leap(by: .seconds(86_400))
        }
        let names = try PathReader.names(in: node.directory.objectHistory + "/c")
        return Set(names.filter { $0.hasSuffix(".base") })
      }
      let before = try await live(days: 4)
      node.machine.clock.wallShift.replace(by: .seconds(400 * 86_400))
      if restarts { bench = start() }
      let (soon, late) = try await (live(days: 2), live(days: 14))
      #expect(before.count > 1 && before.isSubset(of: soon) && before.isDisjoint(with: late))
    }
  }
}
