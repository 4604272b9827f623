import ArgumentParser
import Glibc
import Kubernetes
import NodeKit
import Platform

struct Ctr: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "ctr", abstract: "Run ctr for the images and containers of this node's pods.",
    discussion: """
      All arguments go to ctr, except --data-dir. It acts on this node alone. To give an image to \
      all nodes: muster images import.

      Examples:

        muster ctr images list
      """)

  @Argument(parsing: .captureForPassthrough, help: "Arguments for ctr.")
  var arguments: [String] = []

  func run() async throws {
    let program = try ClientProgram(arguments)
    try program.directory.requireNode()
    guard let path = program.find("ctr") else {
      throw Failure("this node has no ctr, which comes with containerd. See: muster status")
    }
    if let socket = program.directory.runtimeSocket {
      setenv("CONTAINERD_ADDRESS", socket, 1)
      // They would be about the configuration that muster writes.
      setenv("CONTAINERD_SUPPRESS_DEPRECATION_WARNINGS", "true", 0)
    }
    setenv("CONTAINERD_NAMESPACE", "k8s.io", 0)
    try program.run(path, as: "ctr")
  }
}
