// The promises to users of earlier releases: the program opens their data directories, backups and
// exports, and their scripts find each name of the manual, unless the changelog says that it left.

import Foundation
import Testing

extension Program {
  @Suite("Earlier releases")
  struct ReleaseTests {
    static let root = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
      .deletingLastPathComponent()
      .deletingLastPathComponent().deletingLastPathComponent()
    static let fixtures = root.appending(path: "Fixtures/releases")
    /// The releases that `tools/release/record-release` recorded.
    static let releases = (1...8).map { "0.\($0).0" }
    /// The releases that have a datastore, arbiters and backups.
    static let releasesWithDatastore = releases.filter { $0 != "0.1.0" }

    /// The addresses that `tools/release/record-release` gives to the nodes.
    private static let addresses = [
      "n1": "127.60.0.1", "n2": "127.60.0.2", "n3": "127.60.0.3", "n4": "127.60.0.4",
      "n5": "127.60.0.5", "w1": "127.60.0.6",
    ]

    @Test("Every recorded release is tested")
    func recordings() throws {
      let names = try FileManager.default.contentsOfDirectory(atPath: Self.fixtures.path)
      #expect(names.filter { !$0.hasSuffix(".txt") }.sorted() == Self.releases)
    }

    @Test(
      "A release's cluster starts whole and highly available",
      arguments: releases)
    func recordedCluster(release: String) async throws {
      try await withSandbox { sandbox in
        let directory = Self.fixtures.appending(path: release)
        for (name, address) in Self.addresses.sorted(by: { $0.key < $1.key }) {
          try await Self.unpack(name, of: release, into: sandbox.directory)
          try sandbox.addNode(name, (address, [])).launch()
        }
        let nodes = Dictionary(uniqueKeysWithValues: sandbox.nodes.map { ($0.name, $0) })
        let node = try #require(nodes["n1"])
        try await eventually("all nodes of release \(release) are there") {
          guard try await node.run("status", "--consistent", "--timeout", "1s").code == 0 else {
            return false
          }
          let status = try await node.status()
          // A node with the programs of `muster init` was recorded with Kubernetes stopped.
          let text = try await node.succeed("status")
          // Without its API servers, such a cluster has only its three votes.
          return status.highAvailability != text.contains("Kubernetes was stopped on n1")
            && text.contains(/datastore master nodes: \S+ \S+ \S+\n/)
            && status.nodes.count == Self.addresses.count
            && status.nodes.allSatisfy {
              $0.status.hasPrefix("Ready") || text.contains("Kubernetes was stopped on \($0.name)")
            }
        }
        try await checkState(node, nodes)
        // The list's keys and metrics are those of this cluster, whose Nodes are Ready.
        if release == "0.6.0" { try await checkNames(nodes) }
        guard Self.releasesWithDatastore.contains(release) else { return }
        try await checkArbiter(nodes)
        let recording = try ReleaseRecording(directory)
        try await checkDatastore(recording, nodes)
        guard Self.releasesWithSettings.contains(release) else { return }
        for name in ["n1", "n2"] {
          try await checkSettings(recording, on: try #require(nodes[name]), isRestored: false)
        }
        if Self.releasesWithArchive.contains(release) {
          try await checkArchiveGrows(recording, on: node)
        }
        try await checkComponents(recording, on: node, in: sandbox)
      }
    }

    @Test("A release's backup restores its objects and history", arguments: releasesWithDatastore)
    func backup(release: String) async throws {
      let recording = try ReleaseRecording(Self.fixtures.appending(path: release))
      try await withSandbox { sandbox in
        let node = sandbox.addNode("n1")
        let key = try recording.text("backup.key")
        try await node.succeed(
          "restore", recording.path("cluster.backup"), "--key-file", "-", "--address", node.address,
          input: key)
        try await node.start()
        let restored = try await node.objects()
        #expect(restored.objects == recording.objects && restored.revision > recording.revision)
        // The event of the backup is not in the backup.
        let taken = try #require(recording.events.firstIndex { $0.type == "backup.taken" })
        // An export hides the open invitations, which changes its hashes. That event has the real
        // hash of the last one before it, and so of all.
        let last = try #require(try await node.events().dropFirst(taken - 1).first)
        #expect(try recording.text("history.jsonl").contains(#""upToHash":"\#(last.hash)""#))
        try await node.succeed("verify")
        guard Self.releasesWithSettings.contains(release) else { return }
        try await checkSettings(recording, on: node, isRestored: true)
        try await checkComponents(recording, on: node, in: sandbox)
      }
    }

    @Test("A release's exports are read and imported whole", arguments: releasesWithDatastore)
    func exports(release: String) async throws {
      let recording = try ReleaseRecording(Self.fixtures.appending(path: release))
      try await withSandbox { sandbox in
        let node = sandbox.addNode("m1")
        let history = recording.path("history.muster")
        let hashes = recording.events.map(\.hash)
        try await node.succeed("verify", "--file", history)
        let read = try await node.succeed("events", "--file", history, "-o", "json")
        #expect(try ReleaseRecording.events(in: read).map(\.hash) == hashes)

        try await node.succeed(
          "import", history, "--seed", "--name", node.name, "--address", node.address)
        try await node.start()
        let imported = try await node.events().prefix { $0.type != "cluster.imported" }
        #expect(imported.map(\.hash) == hashes)
        try await node.succeed("datastore", "import", recording.path("objects.export"))
        let loaded = try await node.objects()
        #expect(loaded.objects == recording.objects && loaded.revision >= recording.revision)
      }
    }

    /// Unpacks the file NAME.tar.gz of a release.
    static func unpack(_ name: String, of release: String, into directory: URL) async throws {
      let archive = fixtures.appending(path: "\(release)/\(name).tar.gz").path
      let tar = try await Tool("tar", ["-xzpf", archive, "-C", directory.path], directory).result()
      try #require(tar.code == 0, "\(tar)")
    }

    /// Checks that n3 is still an arbiter: it votes, and is no API server.
    private func checkArbiter(_ nodes: [String: Node]) async throws {
      let node = try #require(nodes["n1"])
      let arbiter = try #require(nodes["n3"])
      #expect(try await node.status().masters.contains("\(arbiter.address):19001"))
      #expect(try await arbiter.run("kubernetes", "status").err.contains("n3 is an arbiter"))
      let servers = try await node.succeed("provider")
      #expect(servers.contains("\(node.address):") && !servers.contains("\(arbiter.address):"))
    }

    /// Checks that every control-plane node has the recorded objects, and gets a new one.
    private func checkDatastore(_ recording: ReleaseRecording, _ nodes: [String: Node]) async throws
    {
      let controlPlane = try ["n1", "n2", "n3", "n4"].map { try #require(nodes[$0]) }
      for node in controlPlane {
        let stored = try await node.objects()
        #expect(stored.objects == recording.objects, "on \(node.name)")
        #expect(stored.revision == recording.revision, "on \(node.name)")
      }
      try await controlPlane[1].putObject("/written", "after the upgrade")
      for node in controlPlane {
        let last = try await node.objects().objects.last
        #expect(last?.key == Data("/written".utf8), "on \(node.name)")
        #expect(last?.modRevision == recording.revision + 1, "on \(node.name)")
      }
    }

    /// Checks what `tools/release/record-release` did to the cluster.
    private func checkState(_ node: Node, _ nodes: [String: Node]) async throws {
      let status = try await node.status()
      #expect(status.masters.count == 3 && status.nodes.count == Self.addresses.count)
      let roles = Dictionary(uniqueKeysWithValues: status.nodes.map { ($0.name, $0.role) })
      #expect(roles["n4"] == "control-plane" && roles["n5"] == "worker" && roles["w1"] == "worker")
      #expect(status.nodes.first { $0.name == "n4" }?.state == "maintenance")
      let policy = try await node.succeed("policy")
      #expect(policy.contains("20s"), "\(policy)")
      let tokens = try await node.succeed("token", "list")
      #expect(tokens.contains("active"), "\(tokens)")
      try await node.succeed("verify", "--cluster")
      try await node.succeed("maintenance", "exit", "n4")
      let worker = try #require(nodes["w1"])
      let demoted = try #require(nodes["n5"])
      #expect(try await worker.succeed("nodes").contains("n5"))
      #expect(try await demoted.succeed("nodes").contains("w1"))
    }
  }
}

/// A release's own account of its recorded cluster.
struct ReleaseRecording {
  /// What `etcdctl get --write-out json` prints.
  private struct RangeAnswer: Decodable {
    struct Header: Decodable { var revision: UInt64 }
    var header: Header
    var kvs: [StoredObject]
  }

  private let directory: URL
  let objects: [StoredObject]
  let revision: UInt64
  /// The events of the exported history.
  let events: [EventAnswer]

  init(_ directory: URL) throws {
    self.directory = directory
    let decoder = JSONDecoder()
    decoder.keyDecodingStrategy = .convertFromSnakeCase
    let answer = try decoder.decode(
      RangeAnswer.self, from: Data(contentsOf: directory.appending(path: "objects.json")))
    objects = answer.kvs
    revision = answer.header.revision
    events = try Self.events(
      in: String(contentsOf: directory.appending(path: "history.jsonl"), encoding: .utf8))
  }

  func path(_ file: String) -> String { directory.appending(path: file).path }

  func text(_ file: String) throws -> String {
    try String(contentsOfFile: path(file), encoding: .utf8)
  }

  static func events(in lines: String) throws -> [EventAnswer] {
    try lines.split(separator: "\n").map {
      try JSONDecoder().decode(EventAnswer.self, from: Data($0.utf8))
    }
  }
}
