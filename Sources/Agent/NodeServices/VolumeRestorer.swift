import Logging
import Platform

/// Brings the volumes back after a restore from a target, as their machines join.
struct VolumeRestorer: NodeService {
  /// Returns whether volumes are still awaited.
  let bringBack: @Sendable () async throws -> Bool
  let clock: any ServiceClock
  let logger: Logger

  private static let lookInterval = Duration.seconds(5)

  func run() async {
    while await clock.sleep(Self.lookInterval) {
      do {
        guard try await bringBack() else { return }
      } catch {
        logger.debug("the volumes of the restored cluster wait: \(error)")
      }
    }
  }
}
