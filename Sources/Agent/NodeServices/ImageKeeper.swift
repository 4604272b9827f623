import Components
import Logging
import Membership
import Platform

/// Keeps the pause image in muster's own containerd, and imports the archives in `images/`.
struct ImageKeeper: NodeService {
  /// Returns nil while that containerd does not run.
  let importer: @Sendable () async -> (any ImageImporter)?
  let conditions: LocalConditions
  let clock: any ServiceClock
  let logger: Logger

  /// An archive as the last round saw it, and why it failed in that state.
  private struct Archive {
    var mark: String
    var problem: String?
  }

  private static let interval = Duration.seconds(2)
  /// No pod starts without the pause image, so the first attempts come faster.
  private static let startInterval = Duration.milliseconds(250)
  private static let startPeriod = Duration.seconds(60)
  /// The time after which the pause image is checked again, and failed archives are retried.
  private static let checkInterval = Duration.seconds(60)
  /// A containerd that has just started does not answer yet.
  private static let toleratedSilence = Duration.seconds(20)

  func run() async {
    var nextCheck: UInt64 = 0
    var failingSince: Duration?
    var archives: [String: Archive] = [:]
    let startEnd = clock.now + Self.startPeriod.nanoseconds
    while true {
      let isStarting = nextCheck == 0 && clock.now < startEnd
      guard await clock.sleep(isStarting ? Self.startInterval : Self.interval) else { return }
      guard let importer = await importer() else { continue }
      if clock.now >= nextCheck {
        do {
          if nextCheck == 0 { try await importer.mendPauseImage() }
          try await importer.ensurePauseImage()
        } catch {
          let problem = "the pause image cannot be imported: \(error)"
          logger.debug("\(problem)")
          let since = failingSince ?? clock.time
          failingSince = since
          if clock.time - since > Self.toleratedSilence { conditions.noteImageProblem(problem) }
          continue
        }
        nextCheck = clock.now + Self.checkInterval.nanoseconds
        failingSince = nil
        conditions.notePauseImage()
        do { try await importer.findLostImages() } catch {
          logger.debug("the images of the archives are not checked: \(error)")
        }
        archives = archives.filter { $0.value.problem == nil }
      }
      archives = await importArchives(with: importer, seenBefore: archives)
      conditions.noteImageProblem(archives.values.compactMap(\.problem).min())
    }
  }

  /// Returns the archives that this round has seen, by name.
  private func importArchives(with importer: any ImageImporter, seenBefore: [String: Archive]) async
    -> [String: Archive]
  {
    var seen: [String: Archive] = [:]
    for (name, mark) in importer.waiting {
      guard var archive = seenBefore[name], archive.mark == mark else {
        // An archive that has changed since the last round is still being copied.
        seen[name] = Archive(mark: mark)
        continue
      }
      if archive.problem == nil {
        do { try await importer.add(name, mark: mark) } catch {
          archive.problem = "images/\(escapedForDisplay(name)) cannot be imported: \(error)"
        }
      }
      seen[name] = archive
    }
    return seen
  }
}
