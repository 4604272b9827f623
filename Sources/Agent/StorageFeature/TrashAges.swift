import NodeFiles
import Platform
import Volumes

/// For how long the agent has seen each folder in the trash, by the monotonic clock. The date in a
/// folder's name is not enough, since the wall clock may have been wrong then, or may be now.
struct TrashAges: Sendable {
  /// How long a deleted volume stays in the trash.
  private static let keptSeconds: Int64 = 7 * 86_400

  private let directory: DataDirectory
  /// In seconds, by path.
  private var ages: [String: Int64] = [:]
  private var saved: [String: Int64] = [:]
  private var lastCount: Duration?

  init(_ directory: DataDirectory) { self.directory = directory }

  private var file: String { directory.path + "/trash-ages.json" }

  /// Adds the time since the last call, and forgets the folders that have gone.
  mutating func count(_ entries: [VolumeDirectories.TrashEntry], at now: Duration) async throws {
    if lastCount == nil, let text = try await LocalMachine.text(of: file) {
      // With a damaged file, the folders only stay longer.
      saved = (try? JSON.decode([String: Int64].self, Array(text.utf8))) ?? [:]
      // An hour is left, in which a restored cluster can take a volume back.
      ages = saved.mapValues { min($0, Self.keptSeconds - 3600) }
    }
    let passed = now.components.seconds - (lastCount ?? now).components.seconds
    lastCount = now
    ages = entries.reduce(into: [:]) { [ages] new, entry in
      new[entry.path] = ages[entry.path].map { min($0 + passed, Self.keptSeconds) } ?? 0
    }
  }

  /// Returns whether a folder has been there for a week.
  func hasExpired(_ entry: VolumeDirectories.TrashEntry) -> Bool {
    ages[entry.path] == Self.keptSeconds
  }

  /// Stores the ages for the next start, if their hours have changed.
  mutating func save() async throws {
    guard ages.mapValues({ $0 / 3600 }) != saved.mapValues({ $0 / 3600 }) else { return }
    try await LocalMachine.change(file) { [directory, ages] in
      try directory.write(try JSON.encode(ages), to: $0)
    }
    saved = ages
  }
}
