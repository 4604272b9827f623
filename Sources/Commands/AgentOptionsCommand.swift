import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform

struct AgentOptionsCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "agent-options",
    abstract: "Show the agent's options, and where each value comes from.",
    discussion: """
      Asks the running agent, and says what a restart would change. Without an agent, or with \
      --config, it reads the file and this shell's environment. Exits 2 if the agent would \
      not start with these options.

      Examples:

        muster agent-options
        muster agent-options --config new.yaml
      """)

  @OptionGroup var agent: LocalAgent
  @OptionGroup var file: ConfigFileOption
  @OptionGroup var output: OutputOptions

  func run() async throws {
    let report = try await report()
    Terminal.out(
      output.format == .pretty ? report.text : try report.rendered(yaml: output.format == .yaml))
    if let refusal = report.refusal { throw Failure(refusal, .usage) }
  }

  private func report() async throws -> OptionsReport {
    if file.config == nil {
      do {
        return try await agent.client.call(API.options)
      } catch let error as NotRunning where agent.directory.isFresh {
        Terminal.note("\(error)")
      } catch is NotRunning {
        Terminal.note("note: no agent runs, so its flags and its environment are not known")
      }
    }
    let options = try file.options(agent, flags: AgentOptions()).merged()
    let recorded = try NodeFile.load(agent.directory)
    try options.check(recorded: recorded, state: agent.directory.recordedState)
    return OptionsReport(options, recorded: recorded)
  }
}
