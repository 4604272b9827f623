import Basics
import NodeKit
import Platform

/// For how long the agent has seen each directory in the trash, by the monotonic clock. The date in
/// a directory's name is not enough, since the wall clock may have been wrong then, or may be now.
struct TrashAges: Sendable {
  /// How long a deleted volume stays in the trash.
  private static let retention = Duration.seconds(7 * 86_400)

  private let directory: DataDirectory
  /// The ages by path.
  private var ages: [String: Duration] = [:]
  /// The content of the file: the ages in seconds.
  private var saved: [String: Int64] = [:]
  private var lastCount: Instant?

  init(_ directory: DataDirectory) { self.directory = directory }

  private var file: String { directory.path + "/trash-ages.json" }

  /// Adds the time since the last call, and forgets the directories that have gone.
  mutating func count(_ entries: [VolumeDirectories.TrashEntry], at now: Instant) async throws {
    if lastCount == nil, let text = try await LocalMachine.text(of: file) {
      // With a damaged file, the directories only stay longer.
      saved = (try? JSON.decode([String: Int64].self, Array(text.utf8))) ?? [:]
      // An hour is left, in which a restored cluster can take a volume back.
      ages = saved.mapValues { min(.seconds($0), Self.retention - .seconds(3600)) }
    }
    let passed = now - (lastCount ?? now)
    lastCount = now
    ages = entries.reduce(into: [:]) { [ages] new, entry in
      new[entry.path] = ages[entry.path].map { min($0 + passed, Self.retention) } ?? .zero
    }
  }

  /// Returns whether a directory has been there for a week.
  func hasExpired(_ entry: VolumeDirectories.TrashEntry) -> Bool {
    ages[entry.path] == Self.retention
  }

  /// Returns whether a directory is on its first day there. One that is not counted yet is new.
  func isNew(_ entry: VolumeDirectories.TrashEntry) -> Bool {
    ages[entry.path] ?? .zero < .seconds(86_400)
  }

  /// Stores the ages for the next start, if their hours have changed.
  mutating func save() async throws {
    let seconds = ages.mapValues(\.wholeSeconds)
    guard seconds.mapValues({ $0 / 3600 }) != saved.mapValues({ $0 / 3600 }) else { return }
    try await LocalMachine.change(file) { [directory] in
      try directory.write(try JSON.encode(seconds), to: $0)
    }
    saved = seconds
  }
}
