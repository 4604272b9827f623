// The archive of objects in a release's data directories.

import Foundation
import Testing

extension Program.ReleaseTests {
  /// The releases with event schema 4: they have an archive of objects, and backups at a target.
  static let releasesWithArchive = releasesWithSettings.filter { $0 != "0.3.0" }

  /// No agent runs here, because it would delete the changes once they are a week old.
  @Test(
    "A release's archive gives each change with its time, author and values",
    arguments: releasesWithArchive)
  func archive(release: String) async throws {
    let recording = try ReleaseRecording(Self.fixtures.appending(path: release))
    let recorded = try RecordedChanges(recording.text("changes.json"))
    try #require(recorded.changes.contains { $0.fields?.isEmpty == false })
    try await withSandbox { sandbox in
      let node = sandbox.addNode("n1")
      try await Self.unpack(node.name, of: release, into: sandbox.directory)
      try replacePrograms(of: node, by: try sandbox.standIns("1.34.0"))
      let text = try await node.succeed("history", "--namespace", "shop", "--diff", "-o", "json")
      #expect(try RecordedChanges(text) == recorded)
    }
  }

  /// `--diff` requires the node's programs of Kubernetes, though it runs none for a custom kind.
  private func replacePrograms(of node: Node, by standIns: String) throws {
    try FileManager.default.createSymbolicLink(
      atPath: standIns + "/kubectl", withDestinationPath: "/bin/false")
    let path = node.data + "/components/state.json"
    try String(contentsOfFile: path, encoding: .utf8)
      .replacing(/\/run\/kubernetes|\/tmp\/muster-recorded\/n1\/programs\/[^"]+/, with: standIns)
      .write(toFile: path, atomically: false, encoding: .utf8)
  }

  /// Checks that an agent continues the release's archive.
  func checkArchiveGrows(_ recording: ReleaseRecording, on node: Node) async throws {
    try await node.putConfigMap("upgraded")
    try await node.waitUntil("history", "--namespace", "shop", says: "configmaps/upgraded")
    let text = try await node.succeed("history", "--namespace", "shop", "-o", "json")
    // A recording has a gap if its compaction came before the archive had read the changes.
    let known = try RecordedChanges(recording.text("changes.json")).gaps
    #expect(try RecordedChanges(text).gaps.filter { !known.contains($0) } == [])
    #expect(!node.log.contains("was damaged"))
  }
}

/// The fields of `history -o json` that tests read.
private struct RecordedChanges: Decodable, Equatable {
  struct Row: Decodable, Equatable {
    var time: String
    var revision: UInt64
    var resource: String
    var name: String
    var change: String
    var by: String
    var fields: [[String: String]]?
  }
  var changes: [Row]
  var gaps: [[String: String]]

  init(_ json: String) throws { self = try JSONDecoder().decode(Self.self, from: Data(json.utf8)) }
}
