import Foundation
import Raft
import Testing

/// Compares this core with the recorded behaviour of etcd-io/raft.
///
/// Every file in the directory `RAFT_TESTDATA` is one case. The default is `shared/raft-testdata`
/// beside the package. The core writes no log messages, so those of the recorded core are left out
/// on both sides. Everything else is compared byte for byte.
@Suite struct PeerDataTests {
  static let directory: URL = {
    if let path = ProcessInfo.processInfo.environment["RAFT_TESTDATA"], !path.isEmpty {
      return URL(fileURLWithPath: path).resolvingSymlinksInPath()
    }
    // Tests/Core/PeerDataTests/PeerDataTests.swift
    let root = URL(fileURLWithPath: #filePath).resolvingSymlinksInPath()
      .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
      .deletingLastPathComponent()
    return root.deletingLastPathComponent().appendingPathComponent("shared/raft-testdata")
  }()

  /// The paths in the directory, sorted.
  static let files: [String] = {
    let all = FileManager.default.enumerator(atPath: directory.path) ?? .init()
    return all.compactMap { $0 as? String }.filter { $0.hasSuffix(".txt") }.sorted()
  }()

  @Test(
    "the core does what etcd-io/raft does, as recorded",
    .enabled(if: !files.isEmpty, "no recorded data in \(directory.path)"),
    arguments: files)
  func agrees(file: String) throws {
    _ = try play(file) { start, _ in MemoryLog(start) }
  }

  @Test(
    "it does the same with the log on the disk, which is intact afterwards",
    .enabled(if: !files.isEmpty, "no recorded data in \(directory.path)"),
    arguments: files)
  func agreesOnDisk(file: String) throws {
    let player = try play(file) { start, node in try DiskLog(start, node: node) }
    for node in player.cluster.nodes {
      let problem = try (node.log as? DiskLog)?.problem()
      #expect(problem == nil, "\(file): the log of node \(node.machine.id)")
    }
  }

  /// Runs one file, up to the first output that differs.
  private func play(
    _ file: String, makeLog: @escaping TracePlayer.MakeLog
  ) throws -> TracePlayer {
    let url = Self.directory.appendingPathComponent(file)
    let recorded = DataDrivenFile(try String(contentsOf: url, encoding: .utf8))
    #expect(!recorded.cases.isEmpty, "\(file) has no directives")
    var player = TracePlayer(makeLog: makeLog)
    for item in recorded.cases {
      let output: String
      do {
        output = try player.play(item.directive, input: item.input)
      } catch {
        throw TraceError("\(url.path):\(item.line): \(item.directive.command): \(error)")
      }
      let actual = Self.withoutLog(Self.lines(output))
      let expected = Self.withoutLog(item.expected)
      guard actual == expected else {
        // The following cases depend on this one.
        Issue.record(
          """
          \(url.path):\(item.line): \(item.directive.command)
          \(UnifiedDiff.text(expected: expected, actual: actual))
          """)
        break
      }
    }
    return player
  }

  private static func lines(_ text: String) -> [String] {
    var lines = text.split(separator: "\n", omittingEmptySubsequences: false).map(String.init)
    if lines.last == "" { lines.removeLast() }
    return lines
  }

  /// Removes the recorded core's log messages.
  private static func withoutLog(_ lines: [String]) -> [String] {
    let levels: Set<Substring> = ["DEBUG", "INFO", "WARN", "ERROR", "FATAL"]
    let kept = lines.filter { line in
      guard let word = line.split(separator: " ", maxSplits: 1).first else { return true }
      return !levels.contains(word)
    }
    return kept.isEmpty ? ["ok"] : kept
  }
}
