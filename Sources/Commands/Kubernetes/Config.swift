import ArgumentParser
import Basics
import NodeKit
import Platform

struct Config: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "config",
    abstract: "Print an administrator's kubeconfig.",
    usage: "muster config [--data-dir <dir>]",
    discussion: """
      It has a key, and works anywhere for a year: keep it secret. muster user revoke \
      muster-config ends all that this command has printed. While the cluster cannot confirm that \
      user, as without a quorum, the kubeconfig lasts a day and cannot be revoked.

      On a worker it uses the worker's proxy and the node's own key, so it works only on that \
      machine.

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
    try Terminal.makeOutputPrivate()
    var text = String(decoding: bytes, as: UTF8.self)
    let files = KubernetesFiles(directory)
    if try files.caPEM()?.key != nil {
      let (user, end) = await administrator()
      text = try files.reissued(text, for: user, until: end)
    }
    Terminal.out(
      KubernetesFiles.kubeconfig(
        text, shared: list?.shared, nodes: list?.nodes ?? [:], name: list?.name))
    await PublicKubectl.update(from: directory)
  }

  /// Returns whose certificate to print, as `KubernetesFiles.reissued` takes it.
  private func administrator() async -> (user: String?, end: Timestamp) {
    do {
      let user = try await agent.client.call(API.configUser, timeout: .seconds(30))
      guard let user else { return (nil, .now + ConfigUser.lifetime) }
      return (user.commonName, Timestamp(seconds: user.expires))
    } catch {
      // The owner of a broken cluster needs a way in.
      Terminal.note(
        "warning: this kubeconfig lasts only a day, and cannot be revoked: \(error)\n"
          + "Once the cluster is well, get one for a year: muster config\(agent.directory.option)")
      return (nil, .now + .seconds(86_400))
    }
  }

  /// Returns the error for a missing kubeconfig.
  static func missing(_ directory: DataDirectory) throws -> any Error {
    guard directory.exists(directory.socket) else { return NotRunning(directory: directory) }
    return Failure(
      "this node has no kubeconfig: \(directory.kubeconfig) is missing; the agent writes it when "
        + "it starts, on a worker if the control plane has a Kubernetes CA of muster's")
  }
}
