import AgentAPI
import Logging
import Membership
import NodeRuntime
import Platform

/// Finishes the undo that the log has. That is the leader's job, unless it has no archive that
/// reaches back far enough: an arbiter has none. So another node takes over after a while.
struct UndoDriver: NodeService {
  private static let takeover = Duration.seconds(15)
  /// How long a node tries before it gives up.
  private static let patience = Duration.seconds(120)

  let log: any ClusterLog
  let isLeading: @Sendable () async -> Bool
  /// Gets the plan, and the index of its event.
  let carryOut: @Sendable (Undo, UInt64) async throws -> Void
  let append: @Sendable (ArchiveEvent) async throws -> Void
  let clock: any ServiceClock
  let logger: Logger

  func run() async {
    var seen = (index: 0 as UInt64, since: Duration.zero)
    repeat {
      let version = log.applied.version
      guard let undo = await log.cluster().setup.archive.undo else {
        await log.applied.wait(above: version)
        continue
      }
      if seen.index != undo.index { seen = (undo.index, clock.time) }
      let age = clock.time - seen.since
      if await isLeading() || age > Self.takeover {
        await finish(undo, isLastTry: age > Self.patience)
      }
    } while await clock.sleep(.milliseconds(100))
  }

  private func finish(_ undo: KubernetesSetup.Dated<Undo>, isLastTry: Bool) async {
    var problem = ""
    do {
      try await carryOut(undo.value, undo.index)
    } catch {
      if Task.isCancelled { return }
      guard isLastTry || error.exitStatus == .refused else {
        logger.info("the undo of \(undo.value.subject) waits: \(error)")
        await clock.sleep(.seconds(2))
        return
      }
      problem = VolumeEvent.recordable("\(error)")
    }
    do {
      try await append(.undoEnded(after: undo.index, problem: problem))
    } catch {
      logger.info("the end of the undo of \(undo.value.subject) is not recorded yet: \(error)")
    }
  }
}
