import Agent
import ArgumentParser
import NodeKit

struct Fence: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "fence", abstract: "Vouch that a machine is off, so that all its pods can move.",
    discussion: """
      Pods of StatefulSets, and those whose volume takes one writer, wait for this. If the machine \
      still runs, two pods may write the same data: switch it off first. It may be switched on \
      again afterwards. Exit code 3 if it is in contact, unless it reports a dead disk, and if \
      a pod has data in a hostPath there.

      Examples:

        muster fence n4 --reason "pulled its plug"
      """)

  @OptionGroup var agent: LocalAgent
  @Argument(help: "The node's name or address.", completion: .nodes)
  var node: String
  @Flag(help: "Let pods start elsewhere without the data in their hostPath.")
  var force = false
  @Option(help: .reason)
  var reason = ""

  func run() async throws {
    let request = FenceRequest(target: node, isForced: force, reason: reason)
    Terminal.out(try await agent.client.call(API.fence(request), timeout: .seconds(60)))
  }
}
