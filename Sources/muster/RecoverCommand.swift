import Agent
import ArgumentParser
import LocalNode

struct RecoverCommand: AsyncParsableCommand, ReportsFaultTolerance {
  static let configuration = CommandConfiguration(
    commandName: "recover",
    abstract: "Go on without a majority that is gone for good: this node decides alone.",
    discussion: """
      Shows what each node has and what would be lost, and asks. The cluster keeps its id, CA, \
      keys and names. Workers and the control-plane nodes that answer follow by themselves. The \
      others are turned away until muster rejoin is run there.

      It also ends a standstill after disks were restored from older copies. It is refused (exit \
      code 3) while a quorum answers.

      Examples:

        muster recover --dry-run
        muster recover --reason "rack 2 burnt down"
      """)

  @OptionGroup var agent: LocalAgent
  @Flag(name: [.long, .customShort("y")], help: "Do not ask.")
  var yes = false
  @Flag(help: "Only show what would happen.")
  var dryRun = false
  @Flag(help: "Recover here although another node has newer events or objects.")
  var acceptLoss = false
  @Option(help: ArgumentHelp("Why; it is recorded with the event.", valueName: "text"))
  var reason = ""
  @OptionGroup var output: OutputOptions

  func validate() throws {
    if output.format != .pretty, !dryRun { throw ValidationError("--format needs --dry-run") }
  }

  func run() async throws {
    // Unlike `agent.client`, it does not report that there is no leader.
    let client = LocalClient(agent.directory)
    let plan: RecoveryAnswer = try await client.call(
      "GET", "/v1/node/recovery", timeout: .seconds(120))
    // A plan that cannot be carried out would only alarm.
    let text = plan.obstacle == nil ? plan.text : ""
    Terminal.out(try Rendering.text(plan, pretty: text, format: output.format.rawValue))
    try plan.requireAllowed(acceptsLoss: acceptLoss)
    guard !dryRun else { return }
    if !yes {
      Terminal.note("\nGo on only if the nodes without an answer stay down. Type yes to recover:")
      guard readLine()?.lowercased().filter({ !$0.isWhitespace }) == "yes" else {
        throw Failure("nothing was changed. To recover without the question: muster recover --yes")
      }
    }
    try await ProgressStream.follow(
      "/v1/node/recovery",
      LocalRecovery(nodes: plan.nodes, acceptsLoss: acceptLoss, reason: reason), of: client,
      timeout: 3600,
      lost:
        "the agent ended meanwhile. Start it; if muster status then names no leader, run muster "
        + "recover again",
      interrupted: "the agent goes on with the recovery; see: muster status")
  }
}
