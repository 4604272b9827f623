import ArgumentParser
import Basics
import Membership
import NodeKit

struct RoleCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "role",
    abstract: "Make a node a worker, a server or an arbiter.",
    discussion: """
      Run it on a server. The node keeps its name, its key and its place in the \
      cluster. A worker that is promoted must be reachable; it fetches the log and gets a vote if \
      one is needed. A demotion is refused (exit code 3) if the others could not stay available. \
      To remove a node that is gone, use muster remove-node.

      Examples:

        muster role w1 control-plane
        muster role n3 worker
      """)

  @OptionGroup var agent: LocalAgent
  @Argument(help: .node, completion: .nodes)
  var node: String
  @Argument(
    help: ArgumentHelp(
      "Its new role, or arbiter: a voter without Kubernetes.", valueName: "worker|control-plane"))
  var role: TargetRole
  @Option(help: .reason)
  var reason = ""
  @Option(duration: TimeoutOption.help)
  var timeout: Duration = .seconds(60)
  @OptionGroup var budgets: BudgetOption
  @OptionGroup var confirmation: ConfirmationOptions

  enum TargetRole: String, ExpressibleByArgument, CaseIterable {
    case worker
    case controlPlane = "control-plane"
    case arbiter

    init?(argument: String) { self.init(rawValue: argument.lowercased()) }
  }

  func run() async throws {
    let verb = role == .worker ? "demote" : role == .arbiter ? "arbiter" : "promote"
    guard try await confirmation.shouldProceed(verb, node, agent) else { return }
    var body = LocalRoleChange(
      command: CommandID.generate().description, target: node, role: role.rawValue, reason: reason,
      timeoutSeconds: Double(timeout.wholeSeconds))
    body.ignoresBudgets = budgets.ignoreBudgets
    try await ProgressStream.follow(
      API.changeRole(body), of: agent.client, timeout: timeout,
      lost:
        "the agent ended before the node served in its new role. If the change was recorded, it "
        + "goes on by itself (see muster status), and the same command again is safe",
      interrupted: "if the change was recorded, it goes on by itself (see muster status), and the "
        + "same command again is safe")
  }
}
