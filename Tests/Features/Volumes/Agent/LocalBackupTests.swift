import Basics
import Fakes
import FeatureKit
import Membership
import Platform
import Projections
import Testing
import VolumesFeature

@testable import Agent
@testable import NodeKit

@Suite struct LocalBackupTests {
  /// Returns a bench with the scheduler of a server without the option `backup`.
  private func bench(_ node: FakeNode) -> KeeperBench {
    let directory = node.directory
    let changed = VersionSignal()
    let count = Shared(0)
    let scheduler = BackupScheduleKeeper(
      schedule: BackupSchedule(usualIn: directory.localBackups),
      records: BackupRecords(directory, raising: changed), changed: changed, log: { node.log },
      takeBackup: {
        _ = try await LocalBackups(directory).prepare()
        count.withLock { $0 += 1 }
        try directory.write([], to: "\(directory.localBackups)/muster_c_n1_\(count.value)Z.backup")
      }, local: LocalBackups(directory))
    return KeeperBench([scheduler], clock: node.machine.clock)
  }

  private func numbers(_ node: FakeNode) throws -> [Int] {
    try PathReader.names(in: node.directory.localBackups).compactMap {
      Int($0.trimmingPrefix("muster_c_n1_").prefix(1))
    }.sorted()
  }

  private func addDatastore(to node: FakeNode) {
    node.log.append(.datastoreFounded(DatastoreFounded(voters: [NodeID(1)])))
  }

  @Test("A server takes backups once its cluster has objects, and they go with its role")
  func schedule() async throws {
    try await FakeNode.with { node throws in
      let bench = bench(node)
      await bench.pass(.seconds(600))
      #expect(try numbers(node) == [])
      addDatastore(to: node)
      await bench.pass(.seconds(200))
      #expect(try numbers(node) == [1])
      #expect(bench.alerts == [])
      #expect(FileStatus(node.directory.localBackups + "/key")?.mode == 0o600)
      #expect(!node.directory.exists(node.directory.backupKey))
      try KubernetesFiles(node.directory).removeKey()
      #expect(!node.directory.exists(node.directory.localBackups))
    }
  }

  @Test("A server whose file or key has vanished takes a new backup at once")
  func vanished() async throws {
    try await FakeNode.with { node throws in
      let bench = bench(node)
      addDatastore(to: node)
      await bench.pass(.seconds(200))
      try node.directory.remove(node.directory.localBackups + "/muster_c_n1_1Z.backup")
      await bench.pass(.seconds(60))
      #expect(try numbers(node) == [2])
      try node.directory.remove(node.directory.localBackups + "/key")
      await bench.pass(.seconds(60))
      #expect(try numbers(node) == [2, 3])
    }
  }

  @Test("On a full disk all but the newest give way, and no new one is taken until there is room")
  func fullDisk() async throws {
    try await FakeNode.with { node throws in
      let bench = bench(node)
      addDatastore(to: node)
      await bench.pass(.seconds(6 * 3600 + 300))
      #expect(try numbers(node) == [1, 2])
      node.system.isCrowded.replace(by: true)
      node.system.freeBytes.replace(by: 1 << 20)
      await bench.pass(.seconds(20))
      #expect(try numbers(node) == [2])
      #expect(bench.alerts == [])
      await bench.pass(.seconds(6 * 3600))
      #expect(try numbers(node) == [2])
      #expect(bench.alerts.map { $0.contains("nearly full") } == [true])
      node.system.isCrowded.replace(by: false)
      await bench.pass(.seconds(20))
      #expect(try numbers(node) == [2, 3])
      #expect(bench.alerts == [])
    }
  }
}
