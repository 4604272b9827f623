import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform
import Replay

struct Bundle: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "bundle",
    abstract: "Write a support archive that can be mailed.",
    discussion: """
      It holds the log's events, what the commands find in them and, if an agent runs, its present \
      state; the list of contents is printed first. No secret and no private key is in it; with \
      --redact no address, no reason and no value of a setting either.

      Examples:

        muster bundle support.tar
      """)

  @OptionGroup var origin: HistoryOrigin
  @Argument(
    file: "The archive to make, like support.tar; - for standard output.", valueName: "target")
  var target: String
  @Flag(help: "Replace addresses, and remove reasons and the values of settings.")
  var redact = false
  @Flag(help: "Only list what it would hold.")
  var dryRun = false

  func run() async throws {
    let file = dryRun ? nil : try NewFile(target)
    let reader = try await origin.open(first: .full)
    let bundle = try SupportBundle(
      reader.history, log: reader.log, damage: reader.damage,
      live: await reader.agentReports(redacted: redact), isRedacted: redact, made: reader.now,
      version: Version.program)
    Terminal.note(bundle.manifest)
    if let file {
      try bundle.write { try file.write($0) }
      try file.finish()
    }
    if let problem = bundle.problem {
      throw Failure(
        "the history is damaged: \(problem). The archive holds what could be read of it; see "
          + "muster verify\(origin.optionText)", .damaged)
    }
  }
}
