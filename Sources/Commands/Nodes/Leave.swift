import ArgumentParser
import Basics
import Lifecycle
import NodeKit

struct Leave: AsyncParsableCommand, AsksForAbsence {
  static let absence = ErrorCode.alone
  static let configuration = CommandConfiguration(
    commandName: "leave",
    abstract: "Take this node out of its cluster; it goes on as a fresh cluster of its own.",
    discussion: """
      Refused (exit code 3) if the other nodes could not stay available, and without --force while \
      an API server on this machine uses the datastore. A node that was removed by others runs \
      this to become a fresh cluster. The old cluster's log and objects stay in archive/. After \
      --local, so does the Kubernetes CA.

      Examples:

        muster leave --dry-run
        muster leave
      """)

  @OptionGroup var agent: LocalAgent
  @Flag(help: "Leave without asking the cluster, when it cannot be reached or has no quorum.")
  var local = false
  @Option(duration: TimeoutOption.help)
  var timeout: Duration = .seconds(60)

  @Flag(
    help: ArgumentHelp(
      "Leave although an API server on this machine uses the datastore. It loses it.",
      discussion: "It also gives up the images and the history that only this node has."))
  var force = false
  @Flag(help: "Cancel a leave that is under way or timed out, unless the cluster has recorded it.")
  var cancel = false
  @OptionGroup var budgets: BudgetOption
  @OptionGroup var confirmation: ConfirmationOptions

  func validate() throws {
    if local, cancel { throw ValidationError("--local and --cancel exclude one another") }
    if cancel, confirmation.dryRun {
      throw ValidationError("--cancel and --dry-run exclude one another")
    }
  }

  func run() async throws {
    if local, let message = try OfflineLeave.prepare(agent.directory, dryRun: confirmation.dryRun) {
      return print(message)
    }
    // The others are not asked: to them it looks as if this node failed.
    if !cancel {
      let verb = local ? "fail" : "leave"
      let warning = local ? await lastNodeWarning() : nil
      guard try await confirmation.shouldProceed(verb, nil, force: force, warning: warning, agent)
      else { return }
    }
    var leave = LocalLeave(
      local: local, cancel: cancel, force: force, timeoutSeconds: Double(timeout.wholeSeconds))
    leave.ignoresBudgets = budgets.ignoreBudgets
    try await ProgressStream.follow(
      API.leave(leave),
      of: agent.client, timeout: timeout + .seconds(timeout.wholeSeconds / 2),
      lost: "the agent ended while the node was leaving. It goes on by itself when it runs again "
        + "(see muster status) if the cluster took it in; else this node stays a member",
      interrupted: "the agent goes on leaving for up to \(timeout.wholeSeconds) s. "
        + "muster leave --cancel ends "
        + "it; muster status tells what this node is")
  }

  /// Returns a warning if this is a control-plane node without a leader.
  private func lastNodeWarning() async -> String? {
    // Without a readable node.json, the role is unknown and there is no warning.
    guard let file = try? NodeFile.load(agent.directory), file.role == .controlPlane,
      await LocalClient(agent.directory).hasLeader() == false
    else { return nil }
    return "\(file.name) has no leader. If it is the last server, the cluster ends "
      + "with it, and only archive/ keeps its objects and the key of its CA. To keep the cluster "
      + "instead: muster recover\(agent.directory.option)"
  }
}
