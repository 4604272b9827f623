import ArgumentParser
import Lifecycle
import NodeKit
import Platform
import Projections

struct RecoverCommand: AsyncParsableCommand, ReportsFaultTolerance {
  static let configuration = CommandConfiguration(
    commandName: "recover",
    abstract: "In a disaster: say what is wrong, what would be lost, and what to type.",
    discussion: """
      Run it on any node, with or without its agent. It changes something only if a majority is \
      gone for good, or elects no leader after disks were restored, and it asks first. This node \
      then decides alone. The cluster keeps its id, CA, keys and names. Workers and the \
      servers that answer follow by themselves. The others are turned away until \
      muster rejoin is run there.

      While a quorum answers, it changes nothing and exits with 3. If only the datastore has lost \
      its quorum, it needs --accept-loss. It exits with 6 on a worker, and with 1 without an \
      agent, on a node that is not a member, and unless you answer yes.

      In JSON, its advice is guide, with the keys found, lost, command, place and note.

      Examples:

        muster recover --dry-run
        muster recover --reason "rack 2 burnt down"
      """)

  @OptionGroup var agent: LocalAgent
  @Flag(name: [.long, .customShort("y")], help: "Do not ask.")
  var yes = false
  @Flag(help: "Only show what would happen.")
  var dryRun = false
  @Flag(
    help: "Recover here although another node has newer events or objects, or a leader is known.")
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
    let plan: RecoveryAnswer
    do {
      plan = try await client.call(API.recoveryPlan, timeout: .seconds(120))
    } catch {
      let guide = RecoveryGuide(try await RecoveryFacts.gather(agent.directory, after: error))
      try show(RecoveryAnswer(obstacle: "\(error)", guide: guide))
      try agent.directory.requireNode()
      // Its advice to start the agent may contradict the guide.
      throw error is NotRunning ? Failure("no agent answers here, and nothing was changed") : error
    }
    try show(plan)
    try plan.requireAllowed(acceptsLoss: acceptLoss)
    guard !dryRun else { return }
    if !yes {
      Terminal.note("\nGo on only if the nodes without an answer stay down. Type yes to recover:")
      guard readLine()?.lowercased().filter({ !$0.isWhitespace }) == "yes" else {
        throw Failure("nothing was changed. To recover without the question: muster recover --yes")
      }
    }
    try await ProgressStream.follow(
      API.recover(LocalRecovery(nodes: plan.nodes, acceptsLoss: acceptLoss, reason: reason)),
      of: client,
      timeout: .seconds(3600),
      lost:
        "the agent ended meanwhile. Start it; if muster status then names no leader, run muster "
        + "recover again",
      interrupted: "the agent goes on with the recovery; see: muster status")
  }

  private func show(_ plan: RecoveryAnswer) throws {
    let isAllowed = plan.obstacle == nil && (plan.avoidableLoss == nil || acceptLoss)
    // A plan that cannot be carried out would only alarm.
    var text = plan.obstacle == nil ? plan.text : ""
    if let guide = plan.guide {
      text = guide.foundText + (plan.obstacle == nil ? "\n" + text : guide.lostText)
      if dryRun || !isAllowed { text += guide.nextText }
    }
    Terminal.out(try AnswerRenderer.text(plan, pretty: text, format: output.format.rawValue))
  }
}
