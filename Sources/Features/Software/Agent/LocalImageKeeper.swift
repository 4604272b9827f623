import Basics
import FeatureKit
import Kubernetes
import Membership
import Platform
import Projections

/// Keeps the pause image in muster's own containerd, and imports the tarballs in `images/`.
struct LocalImageKeeper: Keeper {
  /// A file as the last pass saw it, and why it failed in that state.
  private struct FileRecord {
    var mark: String
    var problem: String?
  }

  private static let interval = Duration.seconds(2)
  /// No pod starts without the pause image, so the first passes come faster.
  private static let startInterval = Duration.milliseconds(250)
  private static let startPeriod = Duration.seconds(60)
  /// The time after which the images are checked again, and failed files are imported again.
  private static let checkInterval = Duration.seconds(60)

  let condition = ConditionID.localImages
  let duty = "import images"
  let longestPass = Duration.seconds(3600)
  private let components: any ComponentAccess
  private var start: Instant?
  private var nextCheck: Instant?
  private var files: [String: FileRecord] = [:]

  init(components: any ComponentAccess) { self.components = components }

  func alert(about reason: String, on node: String) -> Alert {
    .trouble(condition, on: node, reason)
  }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let now = pass.clock.now
    start = start ?? now
    pass.again(after: Self.interval)
    guard let importer = await components.imageImporter else {
      if now - (start ?? now) < Self.startPeriod { pass.again(after: Self.startInterval) }
      return pass.skip()
    }
    if now >= nextCheck ?? now {
      try await ensurePauseImage(with: importer)
      try await importer.findLostImages()
      files = files.mapValues { FileRecord(mark: $0.mark) }
      nextCheck = pass.clock.now + Self.checkInterval
    }
    try await importFiles(with: importer)
    if let problem = files.values.compactMap(\.problem).min() {
      pass.report(alert(about: problem, on: pass.node))
    }
  }

  private func ensurePauseImage(with importer: any ImageImporter) async throws {
    do {
      if nextCheck == nil { try await importer.mendPauseImage() }
      try await importer.ensurePauseImage()
    } catch {
      // A containerd that has just started does not answer yet.
      throw Failure("the pause image cannot be imported: \(error)", .unreachable)
    }
    components.prerequisites.notePauseImage()
  }

  private mutating func importFiles(with importer: any ImageImporter) async throws {
    var seen: [String: FileRecord] = [:]
    for (name, mark) in try await importer.waiting {
      guard var file = files[name], file.mark == mark else {
        // A file that has changed since the last pass is still being copied.
        seen[name] = FileRecord(mark: mark)
        continue
      }
      if file.problem == nil {
        do { try await importer.add(name, mark: mark) } catch {
          file.problem = "images/\(escapedForDisplay(name)) cannot be imported: \(error)"
        }
      }
      seen[name] = file
    }
    files = seen
  }
}
