import Components
import Logging
import Membership
import Platform

/// Deletes the volumes that have been in the trash for long enough.
struct TrashKeeper: NodeService {
  let folders: VolumeFolders
  let clock: any ServiceClock
  let logger: Logger

  private static let interval = Duration.seconds(3600)

  func run() async {
    while await clock.sleep(Self.interval) {
      do { try await folders.emptyTrash(at: clock.wall) } catch {
        if !Task.isCancelled { logger.warning("the trash of the volumes is not emptied: \(error)") }
      }
    }
  }
}
