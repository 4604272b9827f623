import ArgumentParser
import NodeKit

struct ProviderCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "provider",
    abstract: "Print the provider.yaml that workers get.",
    discussion: """
      Examples:

        muster provider --at -15m
      """)

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var moment: AtOption

  func run() async throws {
    let reader = try await origin.open()
    Terminal.out(try reader.provider(try moment.state(reader)))
  }
}
