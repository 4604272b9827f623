import AgentAPI
import ArgumentParser
import Membership
import NodeOptions
import Platform

struct PolicyCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "policy", abstract: "Show and change how many nodes vote and stand by.",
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
      Terminal.out(try await agent.client.call(API.policy.query(output.query), as: String.self))
    }
  }

  enum SettingName: String, ExpressibleByArgument, CaseIterable {
    case voters, standbys, spread
    case suspectAfter = "suspect-after"
    case recoverAfter = "recover-after"
    case datastoreLimit = "datastore-limit"
  }

  struct SetPolicy: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "set",
      abstract: "Change a setting, for the whole cluster.",
      discussion: """
        voters 1, 3, 5 or 7 (3): how many nodes vote, if there are enough.
        standbys 0 to 7 (3): how many more keep a copy of the log, ready to vote.
        suspect-after 3s to 1h (10s): how long a voter is unreachable before it is replaced.
        recover-after 3s to 1h (10s): how long it is back in contact before it is trusted again.
        spread on or off (on): whether votes move to failure domains that have none.
        datastore-limit 16MiB to 8GiB (2GiB): the size above which the datastore takes no writes.

        Examples:

          muster policy set voters 5
          muster policy set suspect-after 20s --reason "slow network"
        """)

    @OptionGroup var agent: LocalAgent
    @OptionGroup var patience: TimeoutOption
    @Argument(help: "The setting.")
    var setting: SettingName
    @Argument(help: "Its new value.")
    var value: String
    @Option(help: .reason)
    var reason = ""
    @OptionGroup var confirmation: ConfirmationOptions

    func run() async throws {
      var change = PolicySettings(command: CommandID.generate().description, reason: reason)
      switch setting {
      case .voters: change.voters = try number()
      case .standbys: change.standbys = try number()
      case .suspectAfter: change.suspectAfterMilliseconds = try milliseconds()
      case .recoverAfter: change.recoverAfterMilliseconds = try milliseconds()
      case .datastoreLimit:
        guard let size = SizeText.mebibytes(value) else {
          throw ValidationError(
            "datastore-limit is a whole number of MiB or GiB, like 1536MiB or 8GiB, not "
              + "\(quoted(value))")
        }
        change.datastoreLimitMebibytes = size
      case .spread:
        guard value == "on" || value == "off" else {
          throw ValidationError("spread is on or off, not \(quoted(value))")
        }
        change.spread = value == "on"
      }
      let time = change.suspectAfterMilliseconds ?? change.recoverAfterMilliseconds
      let target = "\(setting.rawValue),\(time.map(String.init) ?? value)"
      let warning = await warning(about: change.datastoreLimitMebibytes)
      guard
        try await confirmation.shouldProceed(
          "policy", target, keeping: "the policy", warning: warning, agent)
      else { return }
      let appended = try await agent.client.append(
        API.changePolicy(change), timeout: patience.duration)
      if let size = change.datastoreLimitMebibytes { try await requireLimit(size) }
      Terminal.out("\(setting.rawValue) is \(value) since index \(appended.last).\n")
    }

    /// Returns nil unless the datastore is larger than a new limit.
    private func warning(about limit: UInt32?) async -> String? {
      guard let limit,
        let own = try? await agent.client.call(API.datastore.query("own=1")),
        let used = own.usedBytes, used > Int(limit) << 20
      else { return nil }
      return "the datastore has \(used >> 20) MiB, so with this limit it takes no writes"
    }

    /// An agent or a leader of release 0.2.0 drops the setting, and reports success.
    private func requireLimit(_ size: UInt32) async throws {
      let policy = try await agent.client.call(API.policy.query("format=json"))
      guard policy.datastoreLimitMebibytes != size else { return }
      throw Failure(
        "the limit is not \(value) on this node. The agents of all control-plane nodes must run "
          + "muster 0.3.0 or later: see muster nodes -o wide, then run the same command again",
        .refused)
    }

    private func number() throws -> UInt32 {
      guard value.utf8.allSatisfy({ (0x30...0x39).contains($0) }), let number = UInt32(value)
      else { throw ValidationError("\(setting.rawValue) is a number, not \(quoted(value))") }
      return number
    }

    private func milliseconds() throws -> UInt32 {
      UInt32(clamping: try DurationText.seconds(value) * 1000)
    }
  }
}
