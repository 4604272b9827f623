import ArgumentParser
import Basics
import NodeKit
import Platform
import Replay

struct Export: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "export",
    abstract: "Write history into one file that can be mailed and read anywhere.",
    discussion: """
      The file holds the events with their hashes: readers detect every changed byte. It leaves \
      out secrets: the digests of open join tokens, and the values of flags that may be \
      passwords. With --redact it has no address, no reason and no value of a setting either.

      Examples:

        muster export cluster.muster
        muster export redacted.muster --redact
      """)

  @OptionGroup var origin: HistoryOrigin
  @Argument(file: "The file to create; - for standard output.", valueName: "target")
  var target: String
  @Option(
    help: ArgumentHelp("Only these events, like 100..200.", valueName: "range"),
    transform: { try SelectorRange(typed: $0) })
  var range: SelectorRange?
  @Flag(help: "Replace addresses, and remove reasons and the values of settings.")
  var redact = false

  func run() async throws {
    let reader = try await origin.open()
    let indexes = try reader.occupiedIndexes(range)
    let file = try NewFile(target)
    let header: ExportHeader
    do {
      let history = reader.history
      let last = indexes.upperBound
      let redaction =
        redact ? Redaction() : try Redaction(ofSecretsIn: history, through: last, at: .now)
      header = try history.export(indexes, redaction: redaction) { try file.write($0) }
    } catch {
      throw reader.explained(error)
    }
    try file.finish()
    Terminal.note(
      "exported \(header.last - header.first + 1) events, \(header.first)..\(header.last), of "
        + "cluster \(header.cluster)" + (target == "-" ? "" : " to \(target)")
        + (header.redaction.map { "; taken out: \($0)" } ?? ""))
    if header.first > 1 {
      Terminal.note(
        "note: the state before index \(header.first) is not in it, so that events, show, diff and "
          + "verify can read it, and no command can tell from it what was so: status, nodes, why, "
          + "blame, timeline. For those: an export without --range")
    }
  }
}
