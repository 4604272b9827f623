import FakeKubernetes
import Membership
import NodeCommands
import Platform
import Projections
import Testing

@testable import Components
@testable import NodeServices

/// An archive's size is its number, and its path lists its images.
private final class FakeArchives: ArchiveSource {
  static let contents: [Int64: String] = [1: "a b c", 2: "a", 3: "lost"]

  let architecture = "amd64"
  let servesOthers = true
  let stored = Shared<Set<String>>([])

  var files: [String] { Array(stored.value) }

  func path(of archive: StoredArchive) -> String { Self.contents[archive.size] ?? "" }
  func delete(_ file: String) { _ = stored.withLock { $0.remove(file) } }

  func fetch(_ archive: StoredArchive) throws {
    guard path(of: archive) != "lost" else { throw Failure("no node has it") }
    _ = stored.withLock { $0.insert(path(of: archive)) }
  }

  func images(in archive: StoredArchive) -> [String] {
    path(of: archive).split(separator: " ").map(String.init)
  }
}

@Suite(.timeLimit(.minutes(5)))
struct ArchiveKeeperTests {
  private let clock = ManualClock()
  private let conditions = LocalConditions(logger: quietLogger)
  private let changes = VersionSignal()
  private let importer = FakeImporter()
  private let source = FakeArchives()
  private let wanted = Shared<[String: StoredArchive]>([:])
  private let alert = Shared<Alert?>(nil)

  private func start() -> Task<Void, Never> {
    let keeper = ArchiveKeeper(
      name: "n1", changes: changes, wanted: { wanted.value }, importer: { importer },
      source: source, conditions: conditions, alert: alert, clock: clock, logger: quietLogger)
    return Task { await keeper.run() }
  }

  /// Names the archive of each image by its number, and waits until the keeper has seen that.
  private func set(_ images: [String: Int64], for processor: String = "amd64") async throws {
    let archives = images.reduce(into: [String: StoredArchive]()) {
      $0[SettingKey.image + $1.key] = StoredArchive(
        digest: Digest(words: [UInt64($1.value), 0, 0, 0]), size: $1.value,
        architectures: [processor])
    }
    wanted.replace(by: archives)
    changes.raise()
    try await clock.wait(for: "the keeper", moving: false) {
      conditions.archives.applied == archives
    }
  }

  @Test("A new node gets each image from its own archive, and none that was removed")
  func overlappingArchives() async throws {
    let task = start()
    defer { task.cancel() }
    try await set(["a": 2, "b": 1])
    #expect(importer.images.value == ["a": "a", "b": "a b c"] && alert.value == nil)
    importer.remove("a")
    try await clock.wait(for: "the lost image") { importer.images.value["a"] == "a" }
    try await set([:])
    #expect(importer.images.value == [:] && source.files.count == 2)
    try await clock.wait(for: "the sweep") {
      clock.advance(by: .seconds(600))
      return source.files.isEmpty
    }
  }

  @Test("A lost archive fails its own rollout, and after that only health")
  func lostArchive() async throws {
    let task = start()
    defer { task.cancel() }
    try await set(["a": 2])
    try await set(["a": 2, "lost": 3])
    #expect(conditions.archives.problem == "n1 lacks the image lost: no node has it")
    try await set(["lost": 3])
    #expect(conditions.archives.problem == nil)
    #expect(alert.value?.fix.hasSuffix("muster images remove lost") == true)
  }

  @Test("An image for another processor is handed on, but not imported")
  func otherProcessor() async throws {
    let task = start()
    defer { task.cancel() }
    try await set(["a": 2], for: "arm64")
    #expect(importer.images.value == [:] && source.files == ["a"] && alert.value == nil)
  }
}
