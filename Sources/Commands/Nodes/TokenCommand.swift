import ArgumentParser
import Membership
import NodeKit

struct TokenCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "token", abstract: "List and revoke join tokens.",
    subcommands: [ListTokens.self, RevokeToken.self], defaultSubcommand: ListTokens.self)

  struct ListTokens: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "list", abstract: "List join tokens, without their secrets.",
      discussion: """
        Examples:

          muster token list -o json
        """)

    @OptionGroup var origin: HistoryOrigin
    @OptionGroup var moment: AtOption
    @Option(name: formatNames(), help: "How to print them.")
    var format = OutputOptions.Format.pretty

    func run() async throws {
      if moment.at != nil || origin.file != nil {
        let reader = try await origin.open()
        return Terminal.out(try reader.tokens(moment.state(reader), format: format.rawValue))
      }
      Terminal.out(
        try await origin.agent.client.call(API.tokens.with(.format, format.rawValue)))
    }
  }

  struct RevokeToken: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "revoke", abstract: "Revoke a join token: it admits nobody any more.",
      discussion: """
        Examples:

          muster token revoke 3f9a1c07be
        """)

    @OptionGroup var agent: LocalAgent
    @OptionGroup var timeout: TimeoutOption
    @Argument(
      help: ArgumentHelp("The join token's id, as token list shows it.", valueName: "id"),
      completion: .invitations)
    var id: String

    func run() async throws {
      let appended = try await agent.client.append(
        API.revoke.of(id).with(.command, CommandID.generate()), timeout: timeout.duration)
      Terminal.report(appended, "token \(id) was revoked")
    }
  }
}
