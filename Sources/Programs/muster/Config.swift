import AgentAPI
import ArgumentParser
import NodeFiles
import Platform

struct Config: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "config",
    abstract: "Print this node's kubeconfig.",
    usage: "muster config [--data-dir <dir>]",
    discussion: """
      On a control-plane node it holds the administrator's certificate and key and can be used \
      anywhere: keep it secret. On a worker it uses the worker's proxy and the node's own key, so \
      it works only on that machine.

      Examples:

        muster config > kubeconfig
      """)

  @OptionGroup var agent: LocalAgent

  func run() async throws {
    let directory = agent.directory
    try directory.requireReadable()
    guard let bytes = try directory.read(directory.kubeconfig) else {
      throw try Self.missing(directory)
    }
    // A worker has no such list, and the file serves without an agent.
    let list = try? await agent.client.call(API.apiServers, timeout: .seconds(2))
    let text = String(decoding: bytes, as: UTF8.self)
    try Terminal.makeOutputPrivate()
    Terminal.out(KubernetesFiles.kubeconfig(text, shared: list?.shared, nodes: list?.nodes ?? [:]))
  }

  /// Returns the error for a missing kubeconfig.
  static func missing(_ directory: DataDirectory) throws -> any Error {
    guard directory.exists(directory.socket) else { return NotRunning(directory: directory) }
    return Failure(
      "this node has no kubeconfig: \(directory.kubeconfig) is missing; the agent writes it when "
        + "it starts, on a worker if the control plane has a Kubernetes CA of muster's")
  }
}
