// MicroK8s's enable, disable, start, stop and reset.

import AgentAPI
import ArgumentParser
import Components
import Glibc
import Membership
import NodeFiles
import Platform

struct AddOnOptions: ParsableArguments {
  @OptionGroup var agent: LocalAgent
  @Argument(
    help: ArgumentHelp("network, dns or hostpath-storage.", valueName: "addon"),
    completion: .list(AddOn.allCases.map(\.rawValue)))
  var names: [String]
  @OptionGroup var options: RolloutOptions

  func set(_ value: String) async throws {
    let addOns = try Set(names.map(Self.addOn))
    try await options.begin(
      RolloutPlan(changing: addOns.map { Setting($0.rawValue, value) }), agent)
  }

  private static func addOn(_ name: String) throws -> AddOn {
    if let addOn = AddOn(rawValue: name == "storage" ? AddOn.storage.rawValue : name) {
      return addOn
    }
    let advice =
      if ["rbac", "ha-cluster"].contains(name) {
        "\(name) is always on"
      } else if name.hasPrefix("metallb") {
        "muster gives Services addresses itself: muster set load-balancer-pool=FIRST-LAST"
      } else if name.hasPrefix("dns:") {
        "DNS asks each machine's own resolver. For other servers: muster set dns.zones=FILE"
      } else {
        "muster has network, dns and hostpath-storage, but no \(quoted(name)). Install that as on "
          + "any Kubernetes: muster kubectl apply -f MANIFEST, or with Helm and the kubeconfig of "
          + "muster config"
      }
    throw Failure(advice, .usage)
  }
}

struct Enable: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "enable", abstract: "Turn on the pods' network, DNS or the storage class.",
    discussion: """
      For the whole cluster, node by node. muster init turns all three on.

      Examples:

        muster enable network dns hostpath-storage
      """)

  @OptionGroup var addOns: AddOnOptions

  func run() async throws { try await addOns.set("on") }
}

struct Disable: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "disable", abstract: "Turn off the pods' network, DNS or the storage class.",
    discussion: """
      Without the network, pods on different nodes lose contact until you install another plugin \
      and make them anew. Volumes stay.

      Examples:

        muster disable hostpath-storage
      """)

  @OptionGroup var addOns: AddOnOptions

  func run() async throws { try await addOns.set("off") }
}

struct StartCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "start", abstract: "Start Kubernetes on this node after muster stop.",
    discussion: """
      It starts the agent, too, if systemd has it and it does not run.

      Examples:

        muster start
      """)

  @OptionGroup var agent: LocalAgent

  func run() async throws {
    let directory = agent.directory
    if directory.exists(directory.nodeFile), ProcFiles.process(holding: directory.lock) == nil {
      _ = try await AgentUnit(directory).start(anew: false)
    }
    try await agent.awaitStart()
    try await KubernetesCommand.request(.start, of: agent)
  }
}

struct StopCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "stop", abstract: "Stop Kubernetes and all pods on this node, until muster start.",
    discussion: """
      The pods get SIGTERM and their grace period. Then their mounts, routes and rules are \
      removed. To move them first: muster maintenance enter NODE --drain. The agent goes on, and \
      the node keeps its vote.

      Examples:

        muster stop
      """)

  @OptionGroup var agent: LocalAgent

  func run() async throws { try await KubernetesCommand.stop(withPods: true, agent) }
}

struct Reset: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "reset", abstract: "Begin again with an empty cluster, on a node that is alone.",
    discussion: """
      All pods end. The old log and objects go to archive/; volumes stay on the disk.

      Examples:

        muster reset
      """)

  @OptionGroup var agent: LocalAgent
  @Flag(name: [.long, .customShort("y")], help: "Skip the countdown.")
  var yes = false

  func run() async throws {
    try agent.directory.requireNode()
    if !yes, isatty(STDERR_FILENO) == 1 {
      try await ConfirmationOptions.countDown("This ends all pods. Ctrl-C keeps them")
    }
    var request = LocalLeave(local: true, timeoutSeconds: 60)
    request.reset = true
    try await ProgressStream.follow(
      API.leave(request), of: agent.client, timeout: 60,
      lost: "the agent ended meanwhile. It goes on by itself when it runs again",
      interrupted: "the agent goes on with it; see: muster status")
  }
}
