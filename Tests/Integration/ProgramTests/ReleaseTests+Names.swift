// Fixtures/releases/names.txt has the names that the manual of release 0.8.0 shows. The program has
// each of them, or the changelog says that it has left.

import Foundation
import Testing

extension Program.ReleaseTests {
  func checkNames(_ nodes: [String: Node]) async throws {
    let interface = try await PublicInterface(of: nodes, source: Self.root)
    let released = try String(
      contentsOf: Self.fixtures.appending(path: "names.txt"), encoding: .utf8)
    let changelog = try String(
      contentsOf: Self.root.appending(path: "Sources/Manual/Changelog.md"), encoding: .utf8)
    let gone = released.split(separator: "\n").filter { !interface.lines.contains(String($0)) }
    let commands = gone.filter { $0.hasPrefix("command ") }.map { $0.trimmingPrefix("command") }
    let unsaid = gone.filter { line in
      // A command takes its options with it.
      let words = line.drop { $0 != " " }
      return !commands.contains { words.hasPrefix($0 + " ") }
        && !changelog.contains("`\(Self.spelling(of: line))`")
    }
    #expect(unsaid == [], "scripts rely on these. Keep them, or name them in the changelog")
  }

  /// Returns how the changelog writes a name, like `muster stop --no-move`, or `.quorumHeld`.
  private static func spelling(of line: Substring) -> String {
    let words = line.split(separator: " ")
    return switch words[0] {
    case "command", "flag", "option", "value": words.dropFirst().joined(separator: " ")
    default: String(words.last ?? "")
    }
  }
}
