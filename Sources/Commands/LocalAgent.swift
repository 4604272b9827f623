// Options that many commands share.

import ArgumentParser
import Basics
import NodeKit
import Platform

/// Selects one of this machine's agents.
struct LocalAgent: ParsableArguments {
  @Option(
    name: .customLong("data-dir"),
    help: ArgumentHelp(
      "The node's data directory, which selects its agent (MUSTER_DATA_DIR).",
      valueName: "dir"), completion: .directory)
  var path = Self.defaultPath

  static let defaultPath = environment("MUSTER_DATA_DIR") ?? DataDirectory.defaultPath

  var directory: DataDirectory { DataDirectory(path) }
  var client: LocalClient { LocalClient(directory) { Terminal.note($0) } }

  /// Returns whether anything exists at `path`.
  static func exists(_ path: String) -> Bool { DataDirectory(path).exists(path) }

  /// Gives an agent that is starting some seconds to listen. An interrupted command may have
  /// started it a moment ago.
  func awaitStart() async throws {
    let deadline = Deadline(after: .seconds(10))
    while ProcFiles.process(holding: directory.lock) != nil, !deadline.hasPassed {
      do {
        _ = try await client.call(API.version)
        return
      } catch is NotRunning {
        try await Task.sleep(for: .milliseconds(100))
      }
    }
  }
}

/// How long a command that changes the cluster waits for a leader and for the commit.
struct TimeoutOption: ParsableArguments {
  static let help = "How long to try; then exit code 7. Like 90s or 5m."

  @Option(name: .customLong("timeout"), duration: TimeoutOption.help)
  var duration: Duration = .seconds(10)

}

/// `--format` and `-o` are one option.
func formatNames() -> NameSpecification {
  [.customLong("format"), .customShort("o"), .customLong("output")]
}

extension ArgumentHelp {
  static var node: Self { Self("The node's name or one of its addresses.", valueName: "node") }
  static var reason: Self { Self("Why, for the log.", valueName: "text") }
}

extension Option<Duration> {
  /// An option that takes a duration like `90s` or `5m`.
  init(wrappedValue: Duration, name: NameSpecification = .long, duration help: String) {
    let text = "\(help) (default: \(wrappedValue.wholeSeconds)s)"
    self.init(
      wrappedValue: wrappedValue, name: name, help: ArgumentHelp(text, valueName: "duration"),
      transform: { try DurationText.parse($0) })
  }
}

extension Option<String?> {
  init(file help: String) {
    self.init(help: ArgumentHelp(help, valueName: "file"), completion: .file())
  }
}

extension Argument {
  init(file help: String, valueName: String = "file") where Value == String {
    self.init(help: ArgumentHelp(help, valueName: valueName), completion: .file())
  }

  init(file help: String, valueName: String = "file") where Value == String? {
    self.init(help: ArgumentHelp(help, valueName: valueName), completion: .file())
  }
}
