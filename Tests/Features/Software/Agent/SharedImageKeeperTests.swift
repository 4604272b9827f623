import Basics
import FeatureKit
import Membership
import Platform
import Projections
import Testing

@testable import Kubernetes
@testable import SoftwareFeature

/// A tarball's size is its number, and its path lists its images.
private final class FakeTarballs: TarballSource {
  static let contents: [Int64: String] = [1: "a b c", 2: "a", 3: "lost"]

  let architecture = "amd64"
  let servesOthers = true
  let stored = Shared<Set<String>>([])

  var files: [String] { Array(stored.value) }

  func path(of tarball: Tarball) -> String { Self.contents[tarball.size] ?? "" }
  func delete(_ file: String) { _ = stored.withLock { $0.remove(file) } }

  func fetch(_ tarball: Tarball) throws {
    guard path(of: tarball) != "lost" else { throw Failure("no node has it") }
    _ = stored.withLock { $0.insert(path(of: tarball)) }
  }

  func images(in tarball: Tarball) -> [String] {
    path(of: tarball).split(separator: " ").map(String.init)
  }
}

@Suite(.timeLimit(.minutes(5)))
struct SharedImageKeeperTests {
  private let importer = FakeImporter()
  private let source = FakeTarballs()
  private let components: FakeComponents
  private let bench: KeeperBench
  private var prerequisites: Prerequisites { components.prerequisites }

  init() {
    components = FakeComponents(importer: importer)
    bench = KeeperBench([SharedImageKeeper(components: components, source: source)])
  }

  /// Names the tarball of each image by its number, and waits until the keeper has seen that.
  private func set(_ images: [String: Int64], for processor: String = "amd64") async throws {
    let tarballs = images.reduce(into: [String: Tarball]()) {
      $0[SettingKey.image + $1.key] = Tarball(
        digest: Digest(words: [UInt64($1.value), 0, 0, 0]), size: $1.value,
        architectures: [processor])
    }
    components.set(tarballs.mapValues(\.description))
    await bench.pass(.seconds(0))
    #expect(prerequisites.tarballs.applied == tarballs)
  }

  @Test("A new node gets each image from its own tarball, and none that was removed")
  func overlappingTarballs() async throws {

    try await set(["a": 2, "b": 1])
    #expect(importer.images.value == ["a": "a", "b": "a b c"] && bench.board.alerts.first == nil)
    importer.remove("a")
    await bench.pass(.seconds(60))
    #expect(importer.images.value["a"] == "a")
    try await set([:])
    #expect(importer.images.value == [:] && source.files.count == 2)
    await bench.pass(.seconds(3600))
    #expect(source.files.isEmpty)
  }

  @Test("A lost tarball fails its own rollout, and after that only health")
  func lostTarball() async throws {

    try await set(["a": 2])
    try await set(["a": 2, "lost": 3])
    #expect(prerequisites.tarballs.problem == "n1 lacks the image lost: no node has it")
    try await set(["lost": 3])
    #expect(prerequisites.tarballs.problem == nil)
    #expect(bench.board.alerts.first?.fix.hasSuffix("muster images remove lost") == true)
  }

  @Test("An image for another processor is handed on, but not imported")
  func otherProcessor() async throws {

    try await set(["a": 2], for: "arm64")
    #expect(
      importer.images.value == [:] && source.files == ["a"] && bench.board.alerts.first == nil)
  }
}
