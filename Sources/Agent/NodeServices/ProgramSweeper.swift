import AgentAPI
import Distribution
import Logging
import Membership
import Platform

/// Deletes the programs of earlier upgrades once nothing uses them.
struct ProgramSweeper: NodeService {
  let store: ProgramStore
  /// Returns what a leader confirms.
  let settings: @Sendable () async throws -> NodeSettings
  let clock: any ServiceClock
  let logger: Logger

  private static let interval = Duration.seconds(3600)

  func run() async {
    while await clock.sleep(Self.interval) {
      do { try await sweep() } catch {
        logger.info("old programs are not deleted yet: \(error)")
      }
    }
  }

  private func sweep() async throws {
    let old = store.superseded(at: clock.wall)
    guard !old.isEmpty else { return }
    // Until an upgrade has reached all nodes, the log has the old set, and others may fetch it.
    guard let recorded = try await settings().programs.flatMap(ProgramSet.init),
      recorded.release == store.current?.release, !old.contains(where: { $0.name == recorded.name })
    else { return }
    for set in old where try store.removeIfUnused(set) {
      logger.info("the programs \(set.name) are deleted, since nothing uses them")
    }
  }
}
