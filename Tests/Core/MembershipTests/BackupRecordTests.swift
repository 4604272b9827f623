import Basics
import Membership
import Testing

extension Command {
  static func backup(by node: NodeID, upTo index: UInt64) -> Command {
    .recordBackup(
      BackupTaken(
        node: node, index: index, hash: Digest(words: [1, 2, 3, 4]), destination: "/b", size: 1))
  }
}

@Suite struct BackupRecordTests {
  @Test("A backup is recorded if a member took it of this log, and all nodes can read the event")
  func recording() throws {
    var harness = try ClusterHarness.controlPlane(3)
    let node = NodeID(2)
    let last = harness.cluster.lastIndex
    #expect(throws: Refusal.self) { try harness.submit(.backup(by: node, upTo: last + 1)) }
    #expect(throws: Refusal.self) { try harness.submit(.backup(by: NodeID(9), upTo: last)) }
    harness.outdated = [NodeID(3)]
    #expect(throws: Refusal.versionTooOld(["n3"], format: 2)) {
      try harness.submit(.backup(by: node, upTo: last))
    }
    #expect(harness.cluster.lastBackup == nil)
    harness.outdated = []
    try harness.submit(.backup(by: node, upTo: last))
    #expect(harness.cluster.lastBackup == harness.cluster.lastTime)
  }
}
