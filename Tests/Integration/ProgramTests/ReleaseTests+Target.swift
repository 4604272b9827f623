// The backups that a release has written to its target with restic.

import Foundation
import Testing

extension Program.ReleaseTests {
  private static let restic =
    ProcessInfo.processInfo.environment["RESTIC"] ?? root.path + "/.build/tools/restic"
  private static let apiServer =
    (ProcessInfo.processInfo.environment["KUBERNETES_BINARIES"]
      ?? root.path + "/.build/lab/kubernetes/bin") + "/kube-apiserver"
  /// Where `record-release` ran the cluster. A volume comes back only at its old path.
  private static let recordedDirectory = URL(filePath: "/tmp/muster-recorded")

  @Test(
    "A release's target restores the cluster's history and objects",
    .needs(restic, from: "tools/test"), arguments: releasesWithArchive)
  func target(release: String) async throws {
    let recording = try ReleaseRecording(Self.fixtures.appending(path: release))
    try await withSandbox { sandbox in
      let node = sandbox.addNode("n1")
      try await restoreTarget(of: release, on: node, from: try sandbox.standIns("1.34.0"))
      try await node.start()
      let round = try #require(recording.events.lastIndex { $0.type == "backup.begun" })
      let hashes = try await node.events().map(\.hash)
      #expect(hashes.starts(with: recording.events[...round].map(\.hash)))
      try await node.succeed("verify")
      let key = Data("/registry/example.com/widgets/shop/undone".utf8)
      let widget = try #require(try await node.objects().objects.first { $0.key == key })
      #expect(String(decoding: widget.value, as: UTF8.self).contains(#""colour":"blue""#))
      guard release != "0.4.0" else { return }
      // `ReleasedSiteTests` check what the controller makes of a site's objects.
      let restored = try await node.objects().objects
      for name in ["default/site-tls", "kube-system/muster-acme-account"] {
        let key = Data("/registry/secrets/\(name)".utf8)
        let secret = try #require(recording.objects.first { $0.key == key })
        #expect(restored.first { $0.key == key }?.value == secret.value, "\(name)")
      }
      let order = "/registry/configmaps/kube-system/muster-acme-"
      #expect(restored.contains { $0.key.starts(with: order.utf8) })
    }
  }

  @Test(
    "A cluster that is restored from a release's target brings the volume's files back",
    .needs(restic, from: "tools/test"), .needs(apiServer, from: "tools/lab/install"),
    arguments: releasesWithArchive)
  func volume(release: String) async throws {
    let files = FileManager.default
    try? files.removeItem(at: Self.recordedDirectory)
    try #require(
      mkdir(Self.recordedDirectory.path, 0o700) == 0, "delete \(Self.recordedDirectory.path)")
    defer { try? files.removeItem(at: Self.recordedDirectory) }
    try await withSandbox { sandbox in
      let node = Node("n1", Sandbox.makeAddress(), in: Self.recordedDirectory)
      defer {
        node.kill()
        node.killComponents()
      }
      let programs = try await standInsWithRealAPIServer(in: sandbox)
      try await restoreTarget(of: release, on: node, from: programs)
      node.flags = ["--kubernetes", programs]
      try node.setFlags("--container-runtime-endpoint=unix:///dev/null", of: "kubelet")
      try await node.start()
      try await node.readyComponents()
      try await eventually("n1 awaits no more volumes", within: .seconds(240)) {
        !files.fileExists(atPath: node.data + "/restored-volumes")
      }

      try await Self.unpack("volume", of: release, into: sandbox.directory)
      let names = try files.contentsOfDirectory(atPath: sandbox.directory.path)
      let volume = try #require(names.first { $0.hasPrefix("pvc-") })
      let restored = "\(node.data)-volumes/\(volume)"
      try #require(files.fileExists(atPath: restored + "/tables/orders"), "\(node.log)")
      #expect(try content(of: restored) == content(of: "\(sandbox.directory.path)/\(volume)"))
    }
  }

  /// - Parameter programs: A directory of stand-ins. It gets restic, so that muster downloads
  ///   nothing.
  private func restoreTarget(of release: String, on node: Node, from programs: String) async throws
  {
    try FileManager.default.createSymbolicLink(
      at: URL(filePath: programs + "/restic"),
      withDestinationURL: URL(filePath: Self.restic).absoluteURL)
    try await Self.unpack("target", of: release, into: node.directory)
    let key = try ReleaseRecording(Self.fixtures.appending(path: release)).text("backup.key")
    try await node.succeed(
      "restore", node.directory.path + "/target", "--from", programs, "--key-file", "-",
      "--name", node.name, "--address", node.address, input: key)
  }

  private func standInsWithRealAPIServer(in sandbox: Sandbox) async throws -> String {
    let said = try await Tool(Self.apiServer, ["--version"], sandbox.directory).result()
    let version = try #require(said.out.firstMatch(of: /v(\S+)/), "\(said)")
    let programs = try sandbox.standIns(String(version.1))
    let link = URL(filePath: programs + "/kube-apiserver")
    try FileManager.default.removeItem(at: link)
    try FileManager.default.createSymbolicLink(
      at: link, withDestinationURL: URL(filePath: Self.apiServer).absoluteURL)
    return programs
  }

  /// Returns the type and mode of each path below a directory, with its bytes or its link's target.
  private func content(of directory: String) throws -> [String: String] {
    let files = FileManager.default
    return try (files.subpathsOfDirectory(atPath: directory) + ["."]).reduce(into: [:]) {
      all, name in
      let path = "\(directory)/\(name)"
      var status = stat()
      try #require(lstat(path, &status) == 0)
      let link = try? files.destinationOfSymbolicLink(atPath: path)
      let value = link ?? files.contents(atPath: path)?.base64EncodedString() ?? ""
      all[name] = "\(String(status.st_mode, radix: 8)) \(value)"
    }
  }
}
