import Agent
import ArgumentParser
import NodeKit

struct AgentCommand: AsyncParsableCommand, TakesAgentOptions {
  static let configuration = CommandConfiguration(
    commandName: "agent", abstract: "Run a node in the foreground.",
    discussion: """
      On its first start a node forms a cluster of its own and can be used at once. A service \
      manager starts it; the agent reports when it is ready (NOTIFY_SOCKET) and ends on SIGTERM. \
      Each option can also be given as MUSTER_ and its name in upper case (MUSTER_CLUSTER_PORT), \
      or in DATA_DIR/agent.yaml under its name (cluster-port: 25000). Flags take precedence over \
      the environment, and the environment over the file.

      Examples:

        muster agent
        muster agent --name n1 --address 10.0.0.1 --failure-domain rack-7
      """)

  static let definitions = OptionDefinition.all

  @OptionGroup var agent: LocalAgent
  @OptionGroup var file: ConfigFileOption
  @OptionGroup var flags: AgentFlags<Self>

  func run() async throws { try await Daemon.run(file.options(agent, flags: flags.given)) }
}

extension AgentCommand: WaitsSilently {
  var waitsSilently: Bool { true }
}
