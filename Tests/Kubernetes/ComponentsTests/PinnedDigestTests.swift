import Basics
import Fakes
import Membership
import NodeKit
import Platform
import Projections
import Testing

@testable import Kubernetes

@Suite("Pinned digests, with a stand-in for curl", .timeLimit(.minutes(5)))
final class PinnedDigestTests: Sendable {
  private let directory = ComponentNode.temporary().directory
  private let file = Download.all(of: .runc, "1.4.4", for: "amd64")[0]
  private let served = SettingFiles.digest(of: Array("served".utf8))
  private let other = SettingFiles.digest(of: Array("tried".utf8))

  deinit { try? directory.removeTree(directory.path) }

  /// Fetches runc from a source that publishes the right checksum of what it serves.
  private func fetch(from given: String, pinned digest: Digest?) async throws -> Digest {
    var source = try ProgramSource(given, into: ProgramStore(directory))
    source.pinned.digests = digest.map { [file.address: "\($0)"] } ?? [:]
    try directory.makeDirectory(source.staging)
    let machine = FakeMachine { [file, served] words, options in
      #expect(!given.isEmpty || words.contains("=https") && words.last?.hasPrefix("https:") == true)
      let text = words.last?.hasSuffix(file.checksum) == true ? "\(served)" : "served"
      return await SystemAccess().run(["printf", text], options)
    }
    return try await machine.use { [source, file] in try await source.verified(file) { _ in } }
      .digest
  }

  @Test("A public file that is not the pinned one is refused, whatever is published beside it")
  func changedFile() async throws {
    let words = await failure { _ = try await fetch(from: "", pinned: other) }
    #expect(words.contains("has pinned"))
    #expect(try PathReader.names(in: directory.programs + "/incoming").isEmpty)
    #expect(try await fetch(from: "", pinned: served) == served)
  }

  @Test("The published checksum counts for a file without a pin, and for a named mirror")
  func publishedChecksum() async throws {
    #expect(try await fetch(from: "", pinned: nil) == served)
    #expect(try await fetch(from: "http://mirror.invalid", pinned: other) == served)
  }

  @Test("The public servers are asked for the default Kubernetes, and for no older one")
  func missingRelease() async throws {
    for patch in [nil, Download.defaultRelease + ".2"] {
      var source = try ProgramSource("", into: ProgramStore(directory))
      source.pinned.patch = patch
      let asked = Shared<[String]>([])
      let machine = FakeMachine { words, _ in
        asked.withLock { $0.append(words.last ?? "") }
        return ProgramOutput(
          .exited(22), errors: "curl: (22) The requested URL returned error: 404")
      }
      _ = await failure {
        _ = try await machine.use { [source] in try await source.fetch(nil, after: nil) { _ in } }
      }
      let releases = asked.value.filter { $0.contains("dl.k8s.io") }
      #expect(!releases.isEmpty)
      #expect(releases.allSatisfy { $0.contains(patch ?? Download.defaultRelease) })
    }
  }

  @Test("An image goes by its digest only if it comes from its public registry")
  func images() {
    let name = Pin.traefik.image(Pin.traefik.versions[0])
    let programs = "1.36.2 amd64 kubelet=\(served)"
    func image(_ settings: [String: String]) -> String {
      var setup = KubernetesSetup()
      setup.settings = ["programs": programs].merging(settings) { $1 }.mapValues {
        .init($0, at: 1)
      }
      return Pin.traefik.image(in: setup, digests: [name: "\(other)"])
    }
    #expect(image([:]) == "\(name)@sha256:\(other)")
    let mirrored = ProgramSet(programs).map {
      ProgramSet($0.release, for: "amd64", from: "/mirror", digests: $0.digests).description
    }
    #expect(image(["programs": mirrored ?? ""]) == name)
    #expect(image(["registry.docker.io": "https://mirror.invalid"]) == name)
    #expect(image(["image.\(name)": "an archive"]) == name)
    #expect(image(["version.traefik": "3.7.99"]) == Pin.traefik.image("3.7.99"))
  }
}
