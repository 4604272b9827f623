import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform
import Projections
import Replay
import UndoFeature

struct Timeline: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "timeline",
    abstract: "Draw history as a page for any browser, which loads nothing from the network.",
    discussion: """
      Examples:

        muster timeline history.html
        muster timeline incident.html --range 100..200
      """)

  @OptionGroup var origin: HistoryOrigin
  @Argument(
    file: "The file to create (default: standard output, unless that is a terminal).",
    valueName: "target")
  var target: String?
  @Option(
    help: ArgumentHelp("Only these events, like 100..200 (at most 5,000).", valueName: "range"),
    transform: { try SelectorRange(typed: $0) })
  var range: SelectorRange?

  func validate() throws {
    let pictures = [".png", ".jpg", ".jpeg", ".gif", ".svg", ".webp", ".pdf"]
    if let target, pictures.contains(where: target.lowercased().hasSuffix) {
      throw ValidationError(
        "the timeline is a page for a browser, not a picture:\n"
          + "  muster timeline history.html\(origin.optionText)")
    }
  }

  func run() async throws {
    if target == nil, Terminal.screen.isTerminal {
      throw Failure(
        "the timeline is a page for a browser, so it needs a file:\n"
          + "  muster timeline history.html\(origin.optionText)\n"
          + "For this terminal:\n  muster events --graph\(origin.optionText)", .usage)
    }
    let reader = try await origin.open()
    let indexes = try reader.occupiedIndexes(range)
    let file = try NewFile(target ?? "-")
    let page = try TimelinePage(
      reader.history, indexes, option: origin.optionText, objects: objects())
    try file.write(Array(page.html.utf8))
    try file.finish()
  }

  /// Only a node has the changes of objects. The page is of use without them, too.
  private func objects() -> JSONValue {
    guard origin.file == nil else { return .null }
    do {
      return try ArchiveReader.of(origin.agent.directory)?.timeline() ?? .null
    } catch {
      Terminal.note("warning: the page lacks the changes of objects: \(error)")
      return .null
    }
  }
}
