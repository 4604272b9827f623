import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform
import Replay

struct Diff: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "diff",
    abstract: "Compare two moments, or two histories.",
    discussion: """
      Each side is a moment (\(Selector.forms)), or the path of another node's data directory or \
      of an exported file, which stands for its last event. Two histories are also compared by \
      their hashes, all of them recomputed, to find where they fork. Moments are of this node's \
      history, or of --file.

      Examples:

        muster diff -15m HEAD
        muster diff 12 40 --exit-code
        muster diff /var/lib/muster backup.muster
      """)

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var output: OutputOptions
  @Argument(file: "The first side.", valueName: "a")
  var one: String
  @Argument(
    help: ArgumentHelp("The other side (default: HEAD).", valueName: "b"), completion: .file())
  var other = "HEAD"
  @Flag(help: "Exit with 1 if they differ.")
  var exitCode = false

  func run() async throws {
    let difference: HistoryDifference
    let oneIsPath = Self.isPath(one)
    let otherIsPath = Self.isPath(other)
    if !oneIsPath, !otherIsPath {
      let reader = try await origin.open()
      difference = try HistoryDifference(
        reader.history, reader.index(Selector(typed: one)), reader.index(Selector(typed: other)),
        option: origin.optionText)
    } else {
      let paths = (a: oneIsPath ? one : origin.file, b: otherIsPath ? other : origin.file)
      let a = try await whole(paths.a)
      let b = try await whole(paths.b)
      difference = try HistoryDifference(
        a.history, oneIsPath ? a.history.head : a.index(Selector(typed: one)),
        b.history, otherIsPath ? b.history.head : b.index(Selector(typed: other)),
        options: (origin.optionText(for: paths.a), origin.optionText(for: paths.b)))
    }
    output.print(difference.text, difference.document)
    if exitCode, !difference.isEmpty { throw ExitCode(.failed) }
  }

  /// Returns whether an argument is a path rather than a moment.
  private static func isPath(_ text: String) -> Bool {
    text.contains("/") || ((try? Selector(text)) == nil && LocalAgent.exists(text))
  }

  /// Opens a history and recomputes every hash: hashes that are only read from disk prove nothing
  /// about the events beside them.
  private func whole(_ path: String?) async throws -> HistoryReader {
    let reader = try await HistoryReader.open(origin.agent.directory, file: path, precheck: .full)
    if let cut = reader.truncation { throw cut }
    return reader
  }
}
