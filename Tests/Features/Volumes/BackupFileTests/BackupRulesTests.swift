import Basics
import Foundation
import Membership
import Projections
import Testing

@testable import Agent
@testable import NodeKit
@testable import Platform
@testable import Transport
@testable import muster

@Suite struct BackupRulesTests {
  @Test("A schedule has a time, a number and an absolute folder")
  func parsing() throws {
    let schedule = try BackupSchedule(parsing: "every 6h,keep 12,  to /mnt/a, b")
    #expect(
      schedule.interval == .seconds(21_600) && schedule.kept == 12
        && schedule.directory == "/mnt/a, b")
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
    let ledger = BackupLedger(scheduled: 5000, directory: "/b")
    let times = [4999, 5000, 14_999, 15_000].map { Timestamp(milliseconds: $0) }
    let answers = times.map { ledger.timeUntilDue(schedule, at: $0) == nil }
    #expect(answers == [true, false, false, true])
    schedule.directory = "/c"
    #expect(ledger.timeUntilDue(schedule, at: times[1]) == nil)
  }

  @Test("Only old backups of the same node and cluster are deleted, and never the new one")
  func pruning() {
    func directory(_ time: Int64, _ cluster: String = "c1", _ node: String = "n1")
      -> BackupDirectory
    {
      BackupDirectory("/", cluster: cluster, node: node, at: Timestamp(milliseconds: time))
    }
    func name(_ directory: BackupDirectory) -> String { String(directory.newPath.dropFirst()) }
    let own = [1, 2, 3, 4].map { name(directory($0)) }
    let interrupted = own[1] + ".00.partial"
    let others = [name(directory(0, "c0")), name(directory(0, "c1", "n1-a")), own[0] + ".kept"]
    let all = others + own.reversed() + [interrupted]
    #expect(directory(4).obsolete(among: all, keeping: 2) == [own[0], own[1], interrupted])
    #expect(directory(1).obsolete(among: all, keeping: 2) == [own[1], own[2]])
  }

  @Test("A backup that may lack changes replaces no complete one")
  func pruningIncomplete() {
    let directories = [true, false, false, true].enumerated().map { time, isComplete in
      BackupDirectory(
        "/", cluster: "c1", node: "n1", at: Timestamp(milliseconds: Int64(time)),
        isComplete: isComplete)
    }
    let names = directories.map { String($0.newPath.dropFirst()) }
    #expect(directories[2].obsolete(among: Array(names[...2]), keeping: 1) == [names[1]])
    #expect(directories[3].obsolete(among: names, keeping: 2) == [names[1], names[2]])
  }

  @Test("An incomplete backup and a retired CA are reported until any node takes a good backup")
  func report() {
    for ledger in [BackupLedger(incomplete: 5000, doubt: "it lags"), .init(caRetired: 5000)] {
      let reports = [4000, 6000].map { time in
        ledger.status(
          recorded: Timestamp(milliseconds: time), formed: Timestamp(milliseconds: 0), nil,
          at: Timestamp(milliseconds: 9000)
        ).report
      }
      #expect(reports.map(\.needsAttention) == [true, false])
      #expect(reports.map(\.ageSeconds) == [5, 3])
    }
  }

  @Test("The mount points of fstab are found")
  func mountPoints() {
    let table = """
      # /dev/a /old ext4 defaults
      UUID=1 / ext4 defaults 0 1
      /swap none swap sw
      nas:/b\t/mnt/my\\040backups/  nfs noauto
      """
    #expect(BackupDisk.mountPoints(inTable: table) == ["/mnt/my backups"])
  }

  @Test("An old address is found in flags, but not in longer addresses or comments")
  func oldAddress() {
    for text in ["--node-ip=10.0.0.1", "# a\r\n--x=https://10.0.0.1:2379,b"] {
      #expect(text.names(address: "10.0.0.1"))
    }
    for text in ["--node-ip=10.0.0.12", "--node-ip=110.0.0.1", " # --node-ip=10.0.0.1"] {
      #expect(!text.names(address: "10.0.0.1"))
    }
  }

  @Test("A log that lacks the rotation in a node's files gets each missing stage once")
  func rotation() throws {
    let old = try KubernetesCA.generate()
    let new = try KubernetesCA.generate()
    let trusting = try old.trusting(new)
    let signing = try #require(trusting.signing(with: new.fingerprint))
    let steps = signing.unrecordedSteps(after: nil)
    try #require(steps.map(\.stage) == [.trusted, .signing])
    #expect(steps[0].certificate.description == new.fingerprint)
    #expect(trusting.unrecordedSteps(after: nil) == [steps[0]])
    #expect(signing.unrecordedSteps(after: steps[0]) == [steps[1]])
    for recorded in [steps[1], steps[1].at(.finished)] {
      #expect(signing.unrecordedSteps(after: recorded).isEmpty)
    }
    #expect(old.unrecordedSteps(after: nil).isEmpty)
  }

  @Test("Only machines that do not come by themselves are told to leave the old cluster")
  func adviceOnOldMachines() throws {
    let directory = NSTemporaryDirectory() + "/advice-" + UUID().uuidString
    defer { try? FileManager.default.removeItem(atPath: directory) }
    let identity = try NodeIdentity.loadOrCreate(in: directory)
    let text = """
      {"proof": {"source": "1", "index": 1, "cluster": "2", "key": "", "hashes": []}, "machines": [
        {"name": "n1", "isControlPlane": true, "address": "", "key": "\(hex(identity.keyDigest))"},
        {"name": "w1", "isControlPlane": false, "address": "", "key": ""}]}
      """
    var succession = try JSON.decode(Succession.self, Array(text.utf8))
    #expect(succession.alert(running: ["w1"])?.fix.contains("leave --local on w1") == true)
    try succession.proof.sign(with: identity)
    #expect(succession.alert(running: ["w1"])?.fix.hasPrefix("wait") == true)
    #expect(succession.alert(running: ["n1", "w1"])?.fix.contains("--local on n1,") == true)
  }

  @Test("The options of a restore replace those in the backup's agent.yaml, and nothing else")
  func options() {
    var given = AgentOptions()
    given.address = "::1"
    given.extraAddresses = ["a", "b"]
    given.clusterPort = 1
    #expect(
      given.overriding("# mine\naddress: 10.0.0.1\nextra-address:\n- x\n- y\nname: n1\n")
        == "# mine\naddress: \"::1\"\nextra-address: [\"a\", \"b\"]\nname: n1\n")
  }
}
