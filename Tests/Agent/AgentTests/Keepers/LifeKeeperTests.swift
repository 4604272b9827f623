import Basics
import FakeKubernetes
import Fakes
import FeatureKit
import Membership
import Platform
import Projections
import Testing
import Transport

@testable import Agent
@testable import NodeKit

@Suite("The keepers of a node's life", .timeLimit(.minutes(5)))
struct LifeKeeperTests {
  @Test("Pods that cannot be listed are not taken to be fine")
  func workloads() async throws {
    try await FakeNode.with { node in
      node.reportAPIServer()
      let check = WorkloadCheck(agent: node) { nil }
      let bench = KeeperBench([WorkloadAlertKeeper(log: node, check: check.alert)])
      node.api.set(.delay, for: "list pods")
      await KeeperLaws.settle(bench, rounds: 2)
      #expect(bench.alerts.map { $0.hasPrefix("it is not known whether pods wait") } == [true])
      node.api.set(nil, for: "list pods")
      while !bench.alerts.isEmpty, !Task.isCancelled { await bench.pass(.seconds(5)) }
    }
  }

  @Test("A failed backup is tried again after growing pauses, and a good one after the period")
  func backups() async throws {
    try await withDataDirectory { settings in
      let clock = FakeClock.forKeepers()
      let log = TestLog()
      let changed = VersionSignal()
      let times = Shared<[UInt64]>([])
      let records = BackupRecords(settings.dataDirectory, raising: changed)
      let scheduler = BackupScheduleKeeper(
        schedule: try BackupSchedule(parsing: "every 1h, keep 3, to /backups"), records: records,
        changed: changed,
        log: { log },
        takeBackup: {
          times.withLock { $0.append(clock.now.nanoseconds / 1_000_000_000) }
          if times.value.count < 3 { throw Failure("the disk is full") }
        })
      let bench = KeeperBench([scheduler], clock: clock)
      await bench.pass(.seconds(10))
      #expect(records.ledger(of: ClusterID(7).description).failure == "the disk is full")
      #expect(bench.board.alerts.map(\.condition) == ["scheduled-backup"])
      await bench.pass(.seconds(3700))
      #expect(times.value == [0, 4, 20, 3620] && bench.alerts == [])
    }
  }

  @Test("An unreadable ledger of backups is reported and kept, and counts once it can be read")
  func unreadableBackupLedger() async throws {
    try await withDataDirectory { settings in
      let directory = settings.dataDirectory
      let file = settings.dataDirectory.backupLedger
      try directory.write(Array("{".utf8), to: file)
      let records = BackupRecords(directory, raising: VersionSignal())
      let bench = KeeperBench([LedgerKeeper(directory: directory, backups: records)])
      await records.update(of: "c") { $0.newest = 9 }
      await bench.pass(.seconds(10))
      #expect(bench.alerts.map { $0.hasSuffix("mv \(file) \(file).damaged") } == [true])
      #expect(try directory.read(file) == Array("{".utf8))

      try directory.write(try JSON.encode(BackupLedger(cluster: "c", caRetired: 7)), to: file)
      await bench.pass(.seconds(10))
      let stored = try BackupLedger.load(directory)
      #expect(bench.alerts.isEmpty && stored.newest == 9 && stored.caRetired == 7)
    }
  }

  @Test("A node follows a rotation at once after its start, and else leaves the command 15 minutes")
  func caRotation() async {
    let log = TestLog()
    let adoptions = Shared(0)
    let rotation = CARotation(
      stage: .trusted, certificate: Digest(words: [1, 1, 1, 1]),
      previous: Digest(words: [2, 2, 2, 2]), expires: Timestamp(milliseconds: 9))
    log.append(.kubernetesCARotated(rotation))
    let follower = CAKeeper(
      ownID: NodeID(1), log: log, resume: {}, adopt: { adoptions.withLock { $0 += 1 } })
    let bench = KeeperBench([follower])
    await bench.pass(.seconds(0))
    #expect(adoptions.value == 1 && !bench.hasTimer)
    log.append(.kubernetesCARotated(rotation.at(.signing)))
    await bench.pass(.seconds(900))
    #expect(adoptions.value == 1)
    await bench.pass(.seconds(10))
    #expect(adoptions.value == 2)
  }

  @Test("A worker asks until it gets the new CA, and drops the old one when that is retired")
  func workerCA() async throws {
    try await withDataDirectory { settings in
      let old = try KubernetesCA.generate()
      let new = try KubernetesCA.generate()
      let files = KubernetesFiles(settings.dataDirectory)
      let changes = VersionSignal()
      let theirs = Shared(old.certificatePEM)
      let rotation = CARotation(
        stage: .trusted, certificate: try #require(Digest(new.fingerprint)),
        previous: try #require(Digest(old.fingerprint)), expires: Timestamp(milliseconds: 9))
      let notice = Shared(RotationNotice(rotation))
      try files.store(certificate: old.certificatePEM, key: nil)
      func trusted() -> Int {
        KubernetesCA.certificates(inPEM: (try? files.caPEM())?.certificate ?? "")
          .count
      }
      let follower = WorkerCAKeeper(
        notice: { notice.value }, listChanges: changes, fetch: { theirs.value },
        directory: settings.dataDirectory, changed: {})
      let bench = KeeperBench([follower])
      await bench.pass(.seconds(40))
      #expect(trusted() == 1 && bench.alerts.count == 1)
      theirs.replace(by: old.certificatePEM + "\n" + new.certificatePEM)
      await bench.pass(.seconds(10))
      #expect(trusted() == 2)
      notice.replace(by: RotationNotice(rotation.at(.finished)))
      changes.raise()
      await bench.pass(.seconds(10))
      #expect(trusted() == 1 && !bench.hasTimer)
    }
  }

  @Test(
    "A lost node that still answers is a rival until it is silent; without one, nothing is asked")
  func rivals() async {
    let log = TestLog()
    let answers = Shared(true)
    let nodes = TestNodes { _ in
      answers.value ? SelfAnswer(standing: .member, cluster: ClusterID(7).description) : nil
    }
    log.admit(2)
    let bench = KeeperBench([SplitBrainKeeper(log: log, client: nodes, hosts: [:])])
    await bench.pass(.seconds(60))
    #expect(nodes.requests.value.isEmpty && !bench.hasTimer)
    log.append(
      .clusterRecovered(
        .init(
          incarnation: 2, voter: NodeID(1), followers: [], lost: [NodeID(2)],
          index: log.applied.version)))
    await bench.pass(.seconds(5))
    #expect(bench.alerts == ["n2 still runs as a member from before the recovery"])
    answers.replace(by: false)
    await bench.pass(.seconds(5))
    #expect(bench.alerts.isEmpty)
  }

  @Test("A node fetches its settings until it has them, and again only when they change")
  func follower() async {
    let changes = VersionSignal()
    let index = Shared<UInt64>(1)
    let calls = Shared(0)
    let follower = SettingsKeeper(
      changes: changes, index: { index.value },
      refresh: {
        let count = calls.withLock {
          $0 += 1; return $0
        }
        guard count > 2 else { throw Failure("no leader") }
        return true
      })
    let bench = KeeperBench([follower])
    await bench.pass(.seconds(600))
    #expect(calls.value == 3)
    index.replace(by: 2)
    await bench.pass(.seconds(600))
    #expect(calls.value == 4)
  }
}
