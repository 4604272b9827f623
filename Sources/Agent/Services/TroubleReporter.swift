import Basics
import Logging
import Platform
import Projections
import Replication

/// Does what the replica cannot do to record trouble: it passes on the conditions that fail, and
/// keeps the last contact to a leader on disk.
struct TroubleReporter: NodeService {
  /// Returns what fails; nothing unless this node leads.
  let alerts: @Sendable () async -> [Alert]
  let report: @Sendable ([Alert]) -> Void
  let contact: @Sendable () async -> LeaderContact?
  let store: @Sendable (LeaderContact?) async throws -> Void
  let clock: any ServiceClock
  let logger: Logger

  private static let interval = Duration.seconds(1)

  func run() async {
    var reported: [Alert] = []
    var stored: LeaderContact??
    while await clock.tick(every: Self.interval) {
      let failing = await alerts()
      if failing != reported { report(failing) }
      reported = failing
      let contact = await self.contact()
      guard stored != .some(contact) else { continue }
      do {
        try await store(contact)
        stored = .some(contact)
      } catch {
        logger.debug("the last contact to a leader was not stored: \(error)")
      }
    }
  }
}
