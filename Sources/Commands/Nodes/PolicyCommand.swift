import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform
import Replay

struct PolicyCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "policy", abstract: "Show how many nodes vote and stand by.",
    discussion: "To change that: muster set voters=5",
    subcommands: [ShowPolicy.self], defaultSubcommand: ShowPolicy.self)

  struct ShowPolicy: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "show",
      abstract: "Show how many nodes vote and stand by, and when an unreachable voter is replaced.",
      discussion: """
        Examples:

          muster policy show -o yaml
        """)

    @OptionGroup var agent: LocalAgent
    @OptionGroup var output: OutputOptions

    func run() async throws {
      Terminal.out(
        try await agent.client.call(
          API.policy.with(.format, output.format.rawValue), as: String.self))
    }
  }
}

/// What `muster set` does with a setting of the policy.
struct PolicySetter {
  private static let timeout = Duration.seconds(10)

  let agent: LocalAgent
  let reason: String
  private var confirmation = ConfirmationOptions()

  init(_ agent: LocalAgent, _ options: SettingOptions) {
    self.agent = agent
    reason = options.rollout.reason
    confirmation.yes = options.yes
    confirmation.dryRun = options.rollout.dryRun
  }

  /// Returns whether the value is new, or in a dry run would be.
  func set(_ row: PolicyRow, to value: String) async throws -> Bool {
    guard let proposal = PolicyProposal(row, typed: value) else {
      let definition = row.definition
      let typed = quoted(definition.syntax.normalized(value))
      throw ValidationError("\(definition.name) is \(definition.syntax.summary), not \(typed)")
    }
    let parsed = proposal.change
    var isPreviewed = true
    // Without the log, as on a worker, the agent gives the answer.
    if let policy = try? await agent.state().policy {
      let changed = policy.changed(by: parsed)
      if confirmation.dryRun {
        guard changed != policy else { return false }
        Terminal.out("\(proposal.name): \(row.value(policy)) → \(row.value(changed))\n")
      }
      // The leader confirms it, and there are no effects to show.
      isPreviewed = changed != policy
    }
    var change = PolicySettings(command: CommandID.generate().description, reason: reason)
    change.voters = parsed.voters
    change.standbys = parsed.standbys
    change.spread = parsed.spread
    change.suspectAfterMilliseconds = parsed.suspectAfter
    change.recoverAfterMilliseconds = parsed.recoverAfter
    change.datastoreLimitMebibytes = parsed.datastoreLimit
    if isPreviewed {
      let warning = await warning(about: change.datastoreLimitMebibytes)
      guard
        try await confirmation.shouldProceed(
          "policy", proposal.previewTarget, keeping: "the policy", warning: warning, agent)
      else { return true }
    }
    let appended = try await agent.client.append(API.changePolicy(change), timeout: Self.timeout)
    Terminal.out("\(proposal.name) is \(proposal.value) now.\n")
    return appended.isUnchanged != true
  }

  /// Returns nil unless the datastore is larger than a new limit.
  private func warning(about limit: UInt32?) async -> String? {
    // The warning is only advice, so an unknown size does not fail the command.
    guard let limit,
      let own = try? await agent.client.call(API.datastore.with(.own)),
      let used = own.usedBytes, used > Int(limit) << 20
    else { return nil }
    return "the datastore has \(used >> 20) MiB, so with this limit it takes no writes"
  }
}
