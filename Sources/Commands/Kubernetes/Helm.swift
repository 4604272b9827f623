import ArgumentParser
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections

struct Helm: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "helm", abstract: "Run Helm with this node's kubeconfig.",
    discussion: """
      All arguments go to Helm, except --data-dir. If there is no helm in PATH, the first call \
      fetches it from where the cluster's binaries came, and verifies it.

      Examples:

        muster helm list
      """)

  @Argument(
    parsing: .captureForPassthrough, help: "Arguments for Helm.", completion: .words(of: "helm"))
  var arguments: [String] = []

  func run() async throws {
    let program = try ClientProgram(arguments)
    try await program.passKubeconfig(mayUseProxy: true)
    let store = ProgramStore(program.directory)
    if let path = program.find("helm"), try store.chosenVersion(of: Pin.helm.rawValue) == nil {
      try program.run(path, as: "helm")
    }
    try program.run(
      try await FetchDisplay.tool(.helm, from: store.current?.source, into: store), as: "helm")
  }
}
