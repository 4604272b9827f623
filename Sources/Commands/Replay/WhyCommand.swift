import ArgumentParser
import Membership
import NetworkFeature
import NodeKit
import Platform
import Projections
import Replay
import Rules

struct WhyCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "why",
    abstract: "Explain the present state: the events that led to it, by index.",
    discussion: """
      Ask about ha, leader, endpoints, policy, a node by name (even one that is gone), or a \
      join token by its id, as token list shows it: who issued it, and who joined with it.

      With --to, it says which NetworkPolicies allow or block a connection from a pod or an \
      address.

      Examples:

        muster why ha
        muster why n2 --at -15m
        muster why shop/web --to shop/db:5432
      """)

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var moment: AtOption
  @OptionGroup var output: OutputOptions
  @Argument(
    help: ArgumentHelp(
      "ha, leader, endpoints, policy, a node's name, or a join token's id.",
      valueName: "question"), completion: .questions)
  var question: String
  @Option(
    name: .customLong("to"),
    help: ArgumentHelp(
      "What a pod connects to, like shop/db:5432 or 10.1.0.9:53/udp.", valueName: "pod:port"))
  var target: String?

  func validate() throws {
    if target == nil, question.contains("/") {
      throw ValidationError("for a pod, say what it connects to, like --to shop/db:5432")
    }
    if target != nil, moment.at != nil || origin.file != nil {
      throw ValidationError("NetworkPolicies are explained only as they are now, on a node")
    }
  }

  private func explainConnection(to target: String) async throws {
    let route = API.policyVerdict.with(.source, question).with(.destination, target)
    let verdict = try await origin.agent.client.call(route)
    let text = Terminal.screen.fitted(verdict.text)
    Terminal.out(try AnswerRenderer.text(verdict, pretty: text, format: output.format.rawValue))
  }

  func run() async throws {
    if let target { return try await explainConnection(to: target) }
    let reader = try await origin.open()
    let state = try moment.state(reader)
    var why = try Why(
      reader.history, question, at: state.lastIndex,
      past: state.isFormed ? try await reader.past(of: state, at: moment.at) : nil,
      now: moment.at == nil && origin.file == nil ? reader.now : nil, option: origin.optionText)
    if moment.at == nil {
      why.verdict = await reader.present(concerning: question, recorded: why) + why.verdict
    }
    output.print(Terminal.screen.text(of: why), why.document)
  }
}
