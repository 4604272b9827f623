import Components
import Logging
import Membership
import Platform

/// Keeps the pause image in muster's own containerd, and imports the archives in `images/`.
struct ImageKeeper: NodeService {
  /// Returns nil while that containerd does not run.
  let images: @Sendable () async -> ImageImport?
  let note: @Sendable (String?) async -> Void
  let clock: any ServiceClock

  func run() async {
    var (due, failures): (UInt64, Int) = (0, 0)
    // What was seen of each archive in the last round, and why it failed in that state.
    var seen: [String: (mark: String, problem: String?)] = [:]
    let began = clock.now
    while await clock.sleep(
      .milliseconds(due == 0 && clock.now < began + 60_000_000_000 ? 250 : 2000))
    {
      guard let images = await images() else { continue }
      do {
        if clock.now >= due {
          try await images.ensurePauseImage()
          (due, failures) = (clock.now + Duration.seconds(60).nanoseconds, 0)
          seen = seen.filter { $1.problem == nil }
        }
      } catch {
        failures += 1
        if failures > 5 { await note("the pause image cannot be imported: \(error)") }
        continue
      }
      let before = exchange(&seen, with: [:])
      for (name, mark) in images.waiting {
        seen[name] = before[name]?.mark == mark ? before[name] : (mark, nil)
        // An archive that has changed since the last round is still being copied.
        guard before[name]?.mark == mark, seen[name]?.problem == nil else { continue }
        do { try await images.add(name, mark: mark) } catch {
          seen[name]?.problem = "images/\(escapedForDisplay(name)) cannot be imported: \(error)"
        }
      }
      await note(seen.values.compactMap(\.problem).min())
    }
  }
}

/// Deletes the volumes that have been in the trash for long enough.
struct TrashKeeper: NodeService {
  let folders: VolumeFolders
  let clock: any ServiceClock
  let logger: Logger

  func run() async {
    while await clock.sleep(.seconds(3600)) {
      do { try await folders.emptyTrash(at: clock.wall) } catch {
        if !Task.isCancelled { logger.warning("the trash of the volumes is not emptied: \(error)") }
      }
    }
  }
}
