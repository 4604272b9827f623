import ArgumentParser
import Membership
import NodeKit

struct RemoveNode: AsyncParsableCommand, AsksForAbsence {
  static let absence = ErrorCode.nodeUnknown
  static let configuration = CommandConfiguration(
    commandName: "remove-node",
    abstract: "Remove a node that left, or that is gone.",
    discussion: """
      A node that left or has been unreachable for 30 s needs no --force; one that is alive should \
      run muster leave itself. A node without which the quorum would be lost is not removed even \
      with --force (exit code 3), nor is one in contact that may have the only copy of some objects.

      Examples:

        muster remove-node n3
        muster remove-node n3 --force --reason "disk died"
      """)

  @OptionGroup var agent: LocalAgent
  @OptionGroup var timeout: TimeoutOption
  @Argument(help: .node, completion: .nodes)
  var node: String
  @Flag(help: "Remove it although it is alive; needs --reason.")
  var force = false
  @Option(help: .reason)
  var reason = ""
  @OptionGroup var budgets: BudgetOption
  @OptionGroup var confirmation: ConfirmationOptions

  func wasThere() async throws -> Bool {
    try await agent.state().departed.contains { $0.name == node || $0.node == NodeID(node) }
  }

  func run() async throws {
    // A forced removal without a reason is refused anyway, so no effects are shown.
    if !force || !reason.isEmpty || confirmation.dryRun {
      guard try await confirmation.shouldProceed("remove", node, force: force, agent) else {
        return
      }
    }
    var request = RemovalRequest(
      command: CommandID.generate().description, target: node, force: force, reason: reason)
    request.ignoresBudgets = budgets.ignoreBudgets
    let appended = try await agent.client.append(API.remove(request), timeout: timeout.duration)
    Terminal.out("\(node) was removed.\n")
    let notes = appended.notes ?? ["Workloads on \(node) run until the machine is stopped."]
    for note in notes { Terminal.out(note + "\n") }
  }
}
