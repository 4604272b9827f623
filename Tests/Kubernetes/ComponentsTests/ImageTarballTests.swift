import Foundation
import Membership
import NodeKit
import Platform
import Testing

@testable import Kubernetes

@Suite final class ImageTarballTests {
  private let directory = DataDirectory(FileManager.default.temporaryDirectory.path + "/\(UUID())")
  private var store: TarballStore { TarballStore(directory) }

  private static let docker = [
    "manifest.json": #"[{"Config": "c", "RepoTags": ["web:1", "x.example/b"], "Layers": ["z"]}]"#,
    "c": #"{"os": "linux", "architecture": "arm64"}"#, "z": String(repeating: "x", count: 50_000),
  ]

  deinit { try? directory.removeTree(directory.path) }

  private func pack(_ files: [String: String], _ options: String = "-cf") async throws -> String {
    let root = "\(directory.path)/\(UUID())"
    for (name, text) in files { try directory.write(Array(text.utf8), to: "\(root)/\(name)") }
    try await LocalMachine.run(["tar", options, root + ".tar", "--sort=name", "-C", root, "."])
    return root + ".tar"
  }

  private func read(_ path: String) async throws -> ImageTarball {
    let descriptor = open(path, O_RDONLY | O_CLOEXEC)
    defer { close(descriptor) }
    return try await ImageTarball(at: try store.takeIn(from: descriptor))
  }

  @Test(
    "An archive of Docker is read, also compressed, unless it is cut", arguments: ["-cf", "-czf"])
  func dockerArchive(options: String) async throws {
    let path = try await pack(Self.docker, options)
    let archive = try await read(path)
    #expect(archive.names.map(\.description) == ["docker.io/library/web:1", "x.example/b:latest"])
    #expect(archive.architectures == ["arm64"])
    let size = try #require(FileStatus(path)?.size)
    for length in [size / 2, 0] {
      try #require(truncate(path, off_t(length)) == 0)
      await #expect(throws: Failure.self) { try await self.read(path) }
    }
  }

  @Test("An image is refused that lacks a layer, or a name that it may have")
  func unfit() async throws {
    let tags = ["null", #"["Web:1"]"#, #"["a:1", "a:1"]"#, #"["localhost/muster/pause:1"]"#]
    let misnamed = tags.map { tags in
      let manifest = #"[{"Config": "c", "RepoTags": \#(tags), "Layers": []}]"#
      return Self.docker.merging(["manifest.json": manifest]) { $1 }
    }
    for files in misnamed + [Self.docker.filter { $0.key != "z" }] {
      await #expect(throws: Failure.self) { try await self.read(try await self.pack(files)) }
    }
  }

  @Test("An archive in the OCI layout counts only for the processors whose files it has")
  func layout() async throws {
    let name = #"{"io.containerd.image.name": "x.example/a:1"}"#
    let path = try await pack([
      "oci-layout": "{}",
      "index.json": #"{"manifests": [{"digest": "sha256:i", "annotations": \#(name)}]}"#,
      "blobs/sha256/i": #"{"manifests": [{"digest": "sha256:m"}, {"digest": "sha256:absent"}]}"#,
      "blobs/sha256/m": #"{"config": {"digest": "sha256:c"}, "layers": []}"#,
      "blobs/sha256/c": #"{"os": "linux", "architecture": "amd64"}"#,
    ])
    #expect(try await read(path).architectures == ["amd64"])
  }

  @Test("A node takes only a copy with the right digest, and none that would fill its disk")
  func transfer() async throws {
    let bytes = Array("whole".utf8)
    let archive = Tarball(digest: SettingFiles.digest(of: bytes), size: 5, architectures: [])
    let damaged: TarballStore.Reader = { _ in Array("wrong".utf8) }
    try directory.makeDirectory(directory.path)
    let disk = try #require(DiskSpace(at: directory.path))
    #expect(throws: Failure.self) { try self.store.requireRoom(for: Int64(disk.size)) }
    await #expect(throws: Failure.self) { try await self.store.fetch(archive, from: [damaged]) }
    try await store.fetch(archive, from: [damaged, { _ in bytes }])
    #expect(try store.chunk(of: archive.digest, at: 0) == bytes)
  }

  @Test("A mirror has its CA and its path, and no digest in the log gives a password away")
  func registries() throws {
    let files = SettingFiles(directory, as: .controlPlane)
    let logins = try [1, 2].map {
      try files.store(RegistryFiles.file(ofLogin: "ann:se:cret", salt: [$0]))
    }
    #expect(logins[0] != logins[1])
    let registries = RegistryFiles(
      settings: [
        "registry.docker.io": "https://hub.example/v2/cache",
        "registry-login.hub.example": logins[0],
        "registry-ca.hub.example": try files.store([1]),
      ], files: files)
    #expect(registries.hostFiles["docker.io"]?.contains("override_path = true\nca = ") == true)
    #expect(registries.hostFiles["hub.example"]?.hasPrefix("ca = ") == true)
    #expect(try registries.logins().contains(Data("ann:se:cret".utf8).base64EncodedString() + "\""))
  }
}
