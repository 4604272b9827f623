import AgentAPI
import ArgumentParser
import Basics
import EventHistory
import Membership
import PlainText
import Platform

struct PolicyCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "policy", abstract: "Show how many nodes vote and stand by.",
    discussion: "To change that: muster set voters=5",
    subcommands: [ShowPolicy.self, SetPolicy.self], defaultSubcommand: ShowPolicy.self)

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

  struct SettingName: ExpressibleByArgument {
    static var allValueStrings: [String] { SettingTable.policy.map(\.definition.name) }
    static var defaultCompletionKind: CompletionKind { .list(allValueStrings) }

    let row: PolicyRow
    /// What follows an equals sign.
    let value: String?

    init?(argument: String) {
      let setting = Setting(typed: argument)
      guard let row = PolicyRow(named: setting?.key ?? argument) else { return nil }
      self.row = row
      value = setting?.value
    }
  }

  /// Also an older spelling of `muster set`, which the help does not show.
  struct SetPolicy: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "set",
      abstract: "Change a setting of the policy, as muster set does.", shouldDisplay: false)

    @OptionGroup var agent: LocalAgent
    @OptionGroup var timeout: TimeoutOption
    @Argument(help: "The setting.")
    var setting: SettingName
    @Argument(help: ArgumentHelp("Its new value.", valueName: "value"))
    var separateValue: String?
    @Option(help: .reason)
    var reason = ""
    @OptionGroup var confirmation: ConfirmationOptions

    private var value: String { setting.value ?? separateValue ?? "" }

    func validate() throws {
      guard (setting.value == nil) == (separateValue == nil) else { return }
      throw ValidationError("give one value, like: muster set voters=5")
    }

    func run() async throws {
      guard let proposal = PolicyProposal(setting.row, typed: value) else {
        let definition = setting.row.definition
        let typed = quoted(definition.syntax.normalized(value))
        throw ValidationError("\(definition.name) is \(definition.syntax.summary), not \(typed)")
      }
      let parsed = proposal.change
      var change = PolicySettings(command: CommandID.generate().description, reason: reason)
      change.voters = parsed.voters
      change.standbys = parsed.standbys
      change.spread = parsed.spread
      change.suspectAfterMilliseconds = parsed.suspectAfter
      change.recoverAfterMilliseconds = parsed.recoverAfter
      change.datastoreLimitMebibytes = parsed.datastoreLimit
      let warning = await warning(about: change.datastoreLimitMebibytes)
      guard
        try await confirmation.shouldProceed(
          "policy", proposal.previewTarget, keeping: "the policy", warning: warning, agent)
      else { return }
      let appended = try await agent.client.append(
        API.changePolicy(change), timeout: timeout.duration)
      if let size = change.datastoreLimitMebibytes { try await requireLimit(size) }
      Terminal.out("\(proposal.name) is \(proposal.value) since index \(appended.last).\n")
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

    /// An agent or a leader of release 0.2.0 drops the setting, and reports success.
    private func requireLimit(_ size: UInt32) async throws {
      let policy = try await agent.client.call(API.policy.with(.format, "json"))
      guard policy.datastoreLimitMebibytes != size else { return }
      throw Failure(
        "the limit is not \(value) on this node. The agents of all control-plane nodes must run "
          + "muster 0.3.0 or later: see muster nodes -o wide, then run the same command again",
        .refused)
    }
  }
}
