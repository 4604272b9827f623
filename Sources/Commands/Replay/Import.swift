import ArgumentParser
import Lifecycle
import Membership
import NodeKit

struct Import: AsyncParsableCommand, TakesAgentOptions {
  static let configuration = CommandConfiguration(
    commandName: "import",
    abstract: "Create a log from an exported file, to read it or to start a new cluster.",
    discussion: """
      With a directory: makes a copy to read with --file DIRECTORY. No agent runs on it, and an \
      existing directory is not touched.

      With --seed: replaces a cluster that has no node left, and is refused while one answers. The \
      new cluster has the old one's whole history, and this node as its only member, with the name \
      and address that the options give (as for muster agent). The old cluster's nodes and \
      join tokens become invalid. A server of it that still runs somewhere cannot mix \
      with the new cluster; it is told, and joins like any other after muster leave --local. FILE \
      may also be a dead node's data directory: then the new node takes over its name, its objects \
      and its keys, and the old cluster's workers move to the new cluster by themselves (so \
      rehearse this where they cannot be reached). The data directory must be new, or belong to a \
      node that was always alone in its cluster. Then start the agent.

      Examples:

        muster import cluster.muster old-history
        muster import /var/lib/muster.old --seed
      """)

  static let definitions = OptionDefinition.node

  @OptionGroup var agent: LocalAgent
  @Argument(file: "What muster export wrote.")
  var file: String
  @Argument(
    help: ArgumentHelp("The directory to create; none with --seed.", valueName: "directory"),
    completion: .directory)
  var destination: String?
  @Flag(help: "Start a new cluster in the data directory.")
  var seed = false
  @Flag(help: "Start it although a server of the old cluster still answers.")
  var force = false
  @Option(help: ArgumentHelp("Why, for the event that records it.", valueName: "text"))
  var reason: String?
  @OptionGroup var optionsFile: ConfigFileOption
  @OptionGroup var node: AgentFlags<Self>

  func validate() throws {
    if seed == (destination != nil) {
      throw ValidationError("give a directory to create, or --seed to start a new cluster")
    }
    if !seed, node.given != AgentOptions() || optionsFile.config != nil || reason != nil || force {
      throw ValidationError("--reason, --force and the options about the node need --seed")
    }
  }

  func run() async throws {
    if let destination {
      let count = try HistoryReader.restore(file: file, to: destination)
      return Terminal.out(
        "imported \(count) events into \(destination); look at them with --file \(destination)\n")
    }
    let options = try optionsFile.options(agent, flags: node.given)
    let result = try await ClusterSeeder(options, from: file).createCluster(
      reason: reason ?? "", isForced: force, report: Terminal.note)
    if result.uncommitted > 0 {
      Terminal.note(
        "note: \(result.uncommitted) more events in that log are not known to be committed, and "
          + "were left out")
    }
    Terminal.out(
      """
      Cluster \(result.cluster) begins with \(result.node), and with the history of cluster \
      \(result.source) up to index \(result.index) (\(result.time)).
      Start it: \(agent.directory.startCommand)

      """)
  }
}
