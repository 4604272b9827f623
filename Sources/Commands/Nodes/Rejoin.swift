import ArgumentParser
import Basics
import NodeKit

struct Rejoin: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "rejoin",
    abstract: "Bring this node back into its cluster, which was recovered without it.",
    discussion: """
      It needs no join token, unless the node was removed or replaced since. The node keeps its \
      name and gets a new key. What only this node has is lost to the cluster: the command says \
      what that is, and keeps the old log and objects in archive/.

      Examples:

        muster rejoin
      """)

  @OptionGroup var agent: LocalAgent
  @Flag(help: "Rejoin although this node still runs a control plane. Its own changes are lost.")
  var force = false
  @Option(duration: TimeoutOption.help)
  var timeout: Duration = .seconds(120)

  func run() async throws {
    try await ProgressStream.follow(
      API.rejoin(LocalRejoin(force: force, timeoutSeconds: Double(timeout.wholeSeconds))),
      of: agent.client,
      timeout: timeout + .seconds(60),
      lost: "the agent ended meanwhile. Start it; muster status then tells what this node is",
      interrupted: "the agent goes on with it; see: muster status")
  }
}
