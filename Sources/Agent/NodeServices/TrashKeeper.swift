import Logging
import Membership
import Platform
import Projections
import Volumes

/// Deletes the volumes that have been in the trash for long enough. If the trash takes room that
/// the disk lacks, its oldest volumes give way, or else an alert names it.
struct TrashKeeper: NodeService {
  let folders: VolumeFolders
  let node: String
  /// Returns the space of the disk with that path.
  let space: @Sendable (String) -> DiskSpace?
  /// Returns the setting `trash-gives-way`. It is asked before each deletion.
  let givesWay: @Sendable () async -> Bool
  let alert: Shared<Alert?>
  let clock: any ServiceClock
  let logger: Logger

  private static let lookInterval = Duration.seconds(10)
  private static let sweepInterval = Duration.seconds(3600)
  /// After a restore, the leader needs this long to take volumes back out of the trash.
  private static let startDelay = Duration.seconds(600)
  private static let evictionPercent = VolumeFolders.evictionPercent
  private static let givingWayPercent = evictionPercent + 2
  /// A trash below this percentage of the disk is not worth a word, nor the loss of its volumes.
  private static let notablePercent = 1

  /// The size of the trash, for as long as it has this content.
  private struct Measurement {
    var content: [String] = []
    var size = 0
  }

  func run() async {
    let start = clock.time
    var nextSweep = start + Self.sweepInterval
    var measured = Measurement()
    do {
      try folders.closeToUsers()
      try await folders.removeLeftovers()
    } catch {
      logger.warning("\(error)")
    }
    // What was deleted since this start belongs to no restored cluster.
    let hasOldTrash = !folders.trashContent.isEmpty
    repeat {
      do {
        if clock.time >= nextSweep {
          nextSweep = clock.time + Self.sweepInterval
          try await folders.emptyTrash(at: clock.wall)
        }
        if !hasOldTrash || clock.time >= start + Self.startDelay {
          try await giveWay(&measured)
        }
        let disk = try await crowdedDisk(below: Self.evictionPercent, &measured)
        alert.replace(by: disk.map { warning(ofSize: measured.size, on: $0) })
      } catch {
        if !Task.isCancelled { logger.warning("the folders of the volumes: \(error)") }
      }
    } while await clock.sleep(Self.lookInterval)
  }

  private func giveWay(_ measured: inout Measurement) async throws {
    while try await crowdedDisk(below: Self.givingWayPercent, &measured) != nil, await givesWay(),
      let volume = try await folders.deleteOldest(at: clock.wall)
    {
      logger.notice("the disk is nearly full, so the deleted volume \(volume) left the trash early")
    }
  }

  /// Returns the disk if less than that percentage is free, and the trash takes a notable part.
  private func crowdedDisk(below percent: Int, _ measured: inout Measurement) async throws
    -> DiskSpace?
  {
    guard let disk = space(folders.trash), disk.free < disk.size / 100 * percent else { return nil }
    let content = folders.trashContent
    if content != measured.content {
      // A failure is logged once, and not at every look.
      measured = Measurement(content: content)
      measured.size = try await folders.trashSize()
    }
    return measured.size > disk.size / 100 * Self.notablePercent ? disk : nil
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
