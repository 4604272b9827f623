import ArgumentParser
import EventHistory
import Reports

struct Show: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "show",
    abstract: "Show one event: what it changed, what caused it and what it caused.",
    discussion: """
      Examples:

        muster show 12
        muster show last:node.joined
      """)

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var output: OutputOptions
  @Argument(
    help: ArgumentHelp("Which: \(Selector.forms).", valueName: "moment"),
    transform: { try Selector(typed: $0) })
  var selector = Selector.head

  func run() async throws {
    let reader = try await origin.withReader { reader in
      let showing = try EventDetails(reader.history, index: reader.index(selector))
      output.print(showing.text, showing.document)
    }
    // Events that it caused may lie after the damage.
    if let cut = reader.truncation { throw cut }
  }
}
