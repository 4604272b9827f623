import ArgumentParser
import Basics
import NodeKit
import Projections
import Replay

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
  @Flag(help: "On a terminal, also show the status and the other views before and after it.")
  var all = false

  func run() async throws {
    let reader = try await origin.withReader { reader in
      let showing = try EventDetails(reader.history, index: reader.index(selector))
      output.print(text(of: showing), showing.document)
    }
    // Events that it caused may lie after the damage.
    if let cut = reader.truncation { throw cut }
  }

  private func text(of details: EventDetails) -> String {
    guard Terminal.screen.isTerminal, !all, !details.views.isEmpty else { return details.text }
    var short = details
    short.views = []
    let names = joinedList(details.views.map(\.name), "and")
    return short.text + "It also changed \(names); --all shows how.\n"
  }
}
