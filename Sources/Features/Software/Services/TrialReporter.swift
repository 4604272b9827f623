import Logging
import Platform

/// Tells the script of an upgrade that this agent works. Without that, the node gets its earlier
/// program back.
struct TrialReporter: NodeService {
  let isOnTrial: @Sendable () -> Bool
  /// Reaches the leader, waits until the components are ready, and reports that.
  let pass: @Sendable () async throws -> Void
  let clock: any ServiceClock
  let logger: Logger

  func run() async {
    while isOnTrial() {
      do { return try await pass() } catch { logger.info("this agent is not ready yet: \(error)") }
      guard await clock.sleep(.seconds(1)) else { return }
    }
  }
}
