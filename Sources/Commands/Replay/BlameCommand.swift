import ArgumentParser
import NodeKit
import Replay

struct BlameCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "blame",
    abstract: "Show which event set each fact, when, and by whom.",
    discussion: """
      Paths are like nodes.n2, nodes.n2.datastoreRole, tokens or ha.canLose.

      Examples:

        muster blame nodes.n2
        muster blame ha.canLose --at -15m
      """)

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var moment: AtOption
  @OptionGroup var output: OutputOptions
  @Argument(help: ArgumentHelp("Only facts at or below this path.", valueName: "path"))
  var path = ""

  func run() async throws {
    let reader = try await origin.open()
    let lines = try Blame.lines(
      reader.history, at: moment.index(reader), path: path, effects: output.format != .pretty)
    output.print(Blame.text(lines), Blame.document(lines))
  }
}
