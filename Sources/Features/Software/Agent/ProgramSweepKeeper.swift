import FeatureKit
import Kubernetes
import Logging
import Membership
import NodeKit
import Platform
import Projections

/// Deletes the programs of earlier upgrades once nothing uses them.
struct ProgramSweepKeeper: Keeper {
  let condition: ConditionID = "old-programs"
  let duty = "delete the binaries of earlier upgrades"
  let store: ProgramStore
  /// Returns what a leader confirms.
  let settings: @Sendable () async throws -> NodeSettings
  var retention = RetentionClock()

  mutating func pass(_ pass: inout KeeperPass) async throws {
    pass.again(after: .seconds(3600))
    let now = retention.now(on: pass.clock, retention: ProgramStore.retention)
    let old = try store.superseded(at: now)
    guard !old.isEmpty else { return }
    // Until an upgrade has reached all nodes, the log has the old set, and others may fetch it.
    guard let recorded = try await settings().programs.flatMap(ProgramSet.init),
      try recorded.release == store.current?.release,
      !old.contains(where: { $0.name == recorded.name })
    else { return }
    for set in old where try await store.removeIfUnused(set) {
      pass.logger.info("the binaries \(set.name) are deleted, since nothing uses them")
    }
  }
}
