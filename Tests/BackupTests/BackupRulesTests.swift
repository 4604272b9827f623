import Membership
import Testing

@testable import Agent
@testable import Backup
@testable import LocalNode

@Suite struct BackupRulesTests {
  @Test("A schedule has a time, a number and an absolute folder")
  func parsing() throws {
    let schedule = try BackupSchedule(parsing: "every 6h,keep 12,  to /mnt/a, b")
    #expect(schedule.seconds == 21_600 && schedule.kept == 12 && schedule.folder == "/mnt/a, b")
    for text in [
      "", "every 6h, to /b", "every 0, keep 1, to /b", "every 1h, keep 0, to /b",
      "every 1h, keep 1, to b", "every 1h, keep 99999999999999999999, to /b",
    ] {
      #expect(throws: Failure.self) { try BackupSchedule(parsing: text) }
    }
  }

  @Test("A backup is due after its interval, in a new folder, and when the clock went back")
  func due() throws {
    var schedule = try BackupSchedule(parsing: "every 10s, keep 1, to /b")
    let ledger = BackupLedger(scheduled: 5000, folder: "/b")
    let times = [4999, 5000, 14_999, 15_000].map { Timestamp(milliseconds: $0) }
    let answers = times.map { ledger.isDue(schedule, at: $0) }
    #expect(answers == [true, false, false, true])
    schedule.folder = "/c"
    #expect(ledger.isDue(schedule, at: times[1]))
  }

  @Test("Only old backups of the same node and cluster are deleted, and never the new one")
  func pruning() {
    func folder(_ time: Int64, _ cluster: String = "c1", _ node: String = "n1") -> BackupFolder {
      BackupFolder("/", cluster: cluster, node: node, at: Timestamp(milliseconds: time))
    }
    func name(_ folder: BackupFolder) -> String { String(folder.newPath.dropFirst()) }
    let own = [1, 2, 3, 4].map { name(folder($0)) }
    let interrupted = own[1] + ".00.partial"
    let others = [name(folder(0, "c0")), name(folder(0, "c1", "n1-a")), own[0] + ".kept"]
    let all = others + own.reversed() + [interrupted]
    #expect(folder(4).obsolete(among: all, keeping: 2) == [own[0], own[1], interrupted])
    #expect(folder(1).obsolete(among: all, keeping: 2) == [own[1], own[2]])
  }

  @Test("The options of a restore replace those in the backup's agent.yaml, and nothing else")
  func options() {
    var given = AgentOptions()
    (given.address, given.extraAddresses, given.clusterPort) = ("::1", ["a", "b"], 1)
    #expect(
      given.overriding("# mine\naddress: 10.0.0.1\nextra-address:\n- x\n- y\nname: n1\n")
        == "# mine\naddress: \"::1\"\nextra-address: [\"a\", \"b\"]\nname: n1\n")
  }
}
