import ArgumentParser
import History
import Reports

struct WhyCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "why",
    abstract: "Explain the present state: the events that led to it, by index.",
    discussion: """
      Ask about ha, leader, endpoints, policy, a node by name (even one that is gone), or an \
      invitation by its id, as token list shows it: who issued it, and who joined with it.

      Examples:

        muster why ha
        muster why n2 --at -15m
      """)

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var moment: AtOption
  @OptionGroup var output: OutputOptions
  @Argument(
    help: ArgumentHelp(
      "ha, leader, endpoints, policy, a node's name, or an invitation's id.",
      valueName: "question"), completion: .questions)
  var question: String

  func run() async throws {
    let reader = try await origin.open()
    let index = try moment.index(reader)
    var why = try Why(
      reader.history, question, at: index,
      now: moment.at == nil && origin.file == nil ? reader.now : nil, option: origin.optionText)
    if moment.at == nil, Why.isAboutAvailability(question),
      let observed = await reader.availability()
    {
      why.add(
        isHighlyAvailable: observed.isHigh, isQuorumHeld: observed.isQuorumHeld, by: observed.by)
    }
    output.print(why.text, why.document)
  }
}
