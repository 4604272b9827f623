import Foundation
import Testing
import Volumes

@testable import AgentAPI
@testable import Components
@testable import Membership
@testable import NodeFiles
@testable import NodeServices
@testable import Platform
@testable import Projections

@Suite("Services that mend a node, or say how to", .timeLimit(.minutes(5)))
struct SelfRepairTests {
  private let alert = Shared<Alert?>(nil)

  @Test("A node without the log's programs has an alert, and begins once it has fetched them")
  func programs() async {
    let log = TestLog()
    let clock = TestClock(idleAt: log.applied)
    let isSourceUp = Shared(false)
    let begun = Shared<[String]>([])
    let fetcher = ProgramFetcher(
      changes: log.applied, wanted: { await log.cluster().setup.programs }, node: "n1",
      directoryOption: "",
      fetch: { set in
        guard isSourceUp.value else { throw Failure("the mirror is gone") }
        return "/programs/\(set.release)"
      }, begin: { folder in begun.withLock { $0.append(folder) } }, alert: alert, clock: clock,
      logger: quietLogger)
    await running(fetcher, on: clock) {
      await clock.pass(seconds: 60)
      #expect(alert.value == nil)

      let programs = "1.34.3 amd64 kubelet=\(Digest(words: [1, 2, 3, 4]))"
      log.append(.setup(.settingsRecorded([Setting(SettingKey.programs, programs)])))
      while !clock.hasTimer { await Task.yield() }
      #expect(alert.value?.text == "Kubernetes is not started on n1: the mirror is gone")
      #expect(alert.value?.fix.hasSuffix("muster init --version 1.34.3 --from SOURCE") == true)
      #expect(begun.value == [])

      isSourceUp.replace(by: true)
      await clock.pass(seconds: 30)
      #expect(begun.value == ["/programs/1.34.3"])
    }
  }

  @Test("The trash is named while the disk lacks its room, and is not emptied at the start")
  func trash() async throws {
    let base = FileManager.default.temporaryDirectory.path + "/" + UUID().uuidString
    defer { try? FileManager.default.removeItem(atPath: base) }
    let folders = VolumeFolders(DataDirectory(base + "/data"))
    let longAgo = Timestamp(milliseconds: 1000)
    let volume = try folders.perform(.init(.make, "pvc-1"), at: longAgo)
    let content = Data(repeating: 1, count: 3 << 20)
    try content.write(to: URL(fileURLWithPath: volume + "/file"))
    _ = try folders.perform(.init(.trash, "pvc-1"), at: longAgo)

    var disk = try #require(DiskSpace(at: base))
    disk.size = 100 << 20
    disk.free = 20 << 20
    let space = Shared(disk)
    let clock = TestClock()
    let keeper = TrashKeeper(
      folders: folders, node: "n1", space: { _ in space.value }, givesWay: { false }, alert: alert,
      clock: clock, logger: quietLogger)
    await running(keeper, on: clock) {
      await clock.pass(seconds: 20)
      #expect(alert.value == nil && folders.trashContent.count == 1)
      space.withLock { $0.free = 10 << 20 }
      await clock.pass(seconds: 10)
      #expect(alert.value?.text.hasSuffix("take 3 MiB in its trash") == true)
      #expect(alert.value?.fix.hasSuffix("rm -r \(folders.trash)") == true)
      await clock.pass(seconds: 3600)
      #expect(alert.value == nil && folders.trashContent == [])
    }
  }

  @Test("The oldest volumes leave the trash, on record, until the disk has room; not at the start")
  func trashGivesWay() async throws {
    let base = FileManager.default.temporaryDirectory.path + "/" + UUID().uuidString
    defer { try? FileManager.default.removeItem(atPath: base) }
    let folders = VolumeFolders(DataDirectory(base + "/data"))
    let clock = TestClock()
    for (age, name) in ["pvc-1", "pvc-2", "pvc-3"].enumerated() {
      let time = Timestamp(milliseconds: clock.wall.milliseconds - 1000 * Int64(age))
      let volume = try folders.perform(.init(.make, name), at: time)
      try Data(repeating: 1, count: 3 << 20).write(to: URL(fileURLWithPath: volume + "/file"))
      _ = try folders.perform(.init(.trash, name), at: time)
    }
    let measured = try #require(DiskSpace(at: base))
    let questions = Shared(0)
    let keeper = TrashKeeper(
      folders: folders, node: "n1",
      space: { _ in
        var disk = measured
        disk.size = 100 << 20
        disk.free = (21 - 3 * folders.trashContent.count) << 20
        return disk
      },
      givesWay: {
        questions.withLock { $0 += 1 }
        return true
      }, alert: alert, clock: clock, logger: quietLogger)
    await running(keeper, on: clock) {
      await clock.pass(seconds: 500)
      #expect(folders.trashContent.count == 3 && alert.value != nil)
      await clock.pass(seconds: 200)
      #expect(folders.trashContent.map { $0.contains("/pvc-1.") } == [true] && alert.value == nil)
    }
    #expect(questions.value == 2, "the setting is read before each deletion, and only then")
    let record = try String(contentsOfFile: folders.record, encoding: .utf8)
    #expect(record.split(separator: "\n").map { $0.suffix(5) } == ["pvc-3", "pvc-2"])
  }
}
