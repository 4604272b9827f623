import Components
import Logging
import Membership
import Platform
import Projections

/// Deletes the volumes that have been in the trash for long enough, and names the trash while it
/// takes room that the disk lacks.
struct TrashKeeper: NodeService {
  let folders: VolumeFolders
  let node: String
  /// Returns the space of the disk with that path.
  let space: @Sendable (String) -> DiskSpace?
  let alert: Shared<Alert?>
  let clock: any ServiceClock
  let logger: Logger

  private static let lookInterval = Duration.seconds(10)
  private static let sweepInterval = Duration.seconds(3600)
  /// The kubelet begins to evict pods when this percentage of its disk is free.
  private static let evictionPercent = 15
  /// A trash below this percentage of the disk is not worth a word.
  private static let notablePercent = 1

  func run() async {
    // Not at once: after a restore, the leader first takes volumes back out of the trash.
    var nextSweep = clock.time + Self.sweepInterval
    var measured: (content: [String], size: Int) = ([], 0)
    do { try folders.closeToUsers() } catch { logger.warning("\(error)") }
    repeat {
      do {
        if clock.time >= nextSweep {
          nextSweep = clock.time + Self.sweepInterval
          try await folders.emptyTrash(at: clock.wall)
        }
        guard let disk = space(folders.trash), disk.free < disk.size / 100 * Self.evictionPercent
        else {
          alert.replace(by: nil)
          continue
        }
        let content = folders.trashContent
        if content != measured.content {
          // A failure is logged once, and not at every look.
          measured = (content, 0)
          measured.size = try await folders.trashSize()
        }
        let isNotable = measured.size > disk.size / 100 * Self.notablePercent
        alert.replace(by: isNotable ? warning(ofSize: measured.size, on: disk) : nil)
      } catch {
        if !Task.isCancelled { logger.warning("the folders of the volumes: \(error)") }
      }
    } while await clock.sleep(Self.lookInterval)
  }

  private func warning(ofSize size: Int, on disk: DiskSpace) -> Alert {
    let used = 100 - disk.free / max(disk.size / 100, 1)
    return Alert(
      kind: Alert.kubernetes,
      text: "the disk of the volumes on \(node) is \(used) % full, and deleted volumes take "
        + "\(size >> 20) MiB in its trash",
      fix: "to delete them for good, on \(node): rm -r \(shellQuoted(folders.trash))")
  }
}
