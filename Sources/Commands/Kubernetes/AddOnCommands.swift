// MicroK8s's enable, disable, start, stop and reset.

import ArgumentParser
import Basics
import Glibc
import Kubernetes
import Membership
import NodeKit
import Platform

struct AddOnOptions: ParsableArguments {
  private static let known = AddOn.allCases.map(\.rawValue) + [SettingKey.cniPlugins]
  /// MicroK8s's add-ons that every cluster has.
  static let alwaysOn: Set = ["rbac", "ha-cluster", "helm", "helm3"]

  /// Returns muster's name for one of MicroK8s, like `core/storage`.
  static func standardName(_ name: String) -> String {
    let short = String(name.trimmingPrefix("core/"))
    return short == "storage" ? AddOn.storage.rawValue : short
  }

  @OptionGroup var agent: LocalAgent
  @Argument(
    help: ArgumentHelp(joinedList(Self.known, "or") + ".", valueName: "addon"),
    completion: .list(Self.known))
  var names: [String]
  @OptionGroup var options: RolloutOptions

  func set(isOn: Bool) async throws {
    let asked = Set(names.map(Self.standardName))
    let keys = try Set(asked.subtracting(isOn ? Self.alwaysOn : []).sorted().map(Self.key))
    var changes = keys.subtracting([SettingKey.cniPlugins]).map { Setting($0, isOn: isOn) }
    if keys.contains(SettingKey.cniPlugins) {
      changes += isOn ? try await plugins() : [Setting(SettingKey.cniPlugins, nil)]
    } else if !isOn, keys.contains(AddOn.network.rawValue), agent.directory.runtimeSocket != nil {
      // Other networks, like flannel, expect them.
      do { changes += try await plugins() } catch  where error.exitStatus != .timedOut {
        Terminal.note("warning: the nodes do not get the standard CNI plugins: \(error)")
      }
    }
    try await options.begin(RolloutPlan(changing: changes), agent)
  }

  /// Fetches the standard CNI plugins, and returns the setting that gives them to all nodes.
  private func plugins() async throws -> [Setting] {
    try await agent.requireArchiveServer()
    let store = ProgramStore(agent.directory)
    guard let set = try store.current else {
      let command = PackageInstaller.current.command(installing: [.networkPlugins])
      throw Failure("this node has its own binaries. Run: \(command)")
    }
    guard !options.dryRun else {
      Terminal.note("note: the standard CNI plugins would be fetched for all nodes")
      return []
    }
    let source = try ProgramSource(set.source, into: store)
    let archives = TarballStore(agent.directory)
    let archive = try await FetchDisplay.run {
      try await source.fetchPlugins(like: set, into: archives, progress: $0)
    }
    return [Setting(SettingKey.cniPlugins, archive.description)]
  }

  private static func key(_ name: String) throws -> String {
    if known.contains(name) { return name }
    let advice =
      if alwaysOn.contains(name) {
        "\(name) is always on"
      } else if name == "registry" {
        "muster gives your images to all nodes without a registry: muster images import FILE"
      } else if name.hasPrefix("metallb") {
        "muster gives Services addresses itself: muster set load-balancer-pool=FIRST-LAST"
      } else if name.hasPrefix("dns:") {
        "DNS asks each machine's own resolver. For other servers: muster set dns.zones=FILE"
      } else {
        "muster has \(joinedList(known, "and")), but no \(quoted(name)). Install that as on any "
          + "Kubernetes: muster kubectl apply -f MANIFEST, or muster helm install NAME CHART"
      }
    throw Failure(advice, .usage)
  }
}

struct Enable: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "enable", abstract: "Turn on add-ons, like the ingress or metrics-server.",
    discussion: """
      For the whole cluster. muster init turns on network, dns, hostpath-storage and \
      network-policy. For ingress and metrics-server, the nodes pull an image, and the command \
      returns once the add-on answers. With --force, network-policy lets existing NetworkPolicies \
      take effect.

      Examples:

        muster enable network dns hostpath-storage
        muster enable ingress metrics-server
      """)

  @OptionGroup var addOns: AddOnOptions

  func run() async throws { try await addOns.set(isOn: true) }
}

struct Disable: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "disable", abstract: "Turn off add-ons, and remove what they have brought.",
    discussion: """
      Without the network, pods on different nodes lose contact until you install another plugin \
      and make them anew. For that plugin, the nodes get cni-plugins. Volumes stay.

      Examples:

        muster disable hostpath-storage
      """)

  @OptionGroup var addOns: AddOnOptions

  func run() async throws { try await addOns.set(isOn: false) }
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
      The pods are taken out of their Services. Those of Deployments start on other nodes if they \
      can. The command names the others. All get their preStop \
      hooks, SIGTERM and their grace period. To keep to disruption budgets, and to move \
      StatefulSets too, first run: muster maintenance enter NODE --drain. The agent goes on, and \
      the node keeps its vote.

      Examples:

        muster stop
      """)

  @OptionGroup var agent: LocalAgent
  @Flag(help: "Move no pod to another node, as before you switch all machines off.")
  var noMove = false
  /// `ShutdownUnit` gives this.
  @Flag(help: .private) var forShutdown = false

  func run() async throws {
    if forShutdown { return try await KubernetesCommand.endPodsIfShuttingDown(agent) }
    try await KubernetesCommand.stop(withPods: true, movesPods: !noMove, agent)
  }
}

struct Reset: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "reset", abstract: "Begin again with an empty cluster, on a node that is alone.",
    discussion: """
      All pods end, and the settings get their defaults. The old log and objects go to archive/; \
      volumes stay on the disk.

      Examples:

        muster reset
      """)

  @OptionGroup var agent: LocalAgent
  @Flag(name: [.long, .customShort("y")], help: "Skip the countdown.")
  var yes = false

  func run() async throws {
    try agent.directory.requireNode()
    if !yes, isatty(STDERR_FILENO) == 1 {
      try await ConfirmationOptions.countDown(
        "This ends all pods, and drops the settings of muster set. Ctrl-C keeps them")
    }
    var request = LocalLeave(local: true, timeoutSeconds: 60)
    request.reset = true
    try await ProgressStream.follow(
      API.leave(request), of: agent.client, timeout: .seconds(60),
      lost: "the agent ended meanwhile. It goes on by itself when it runs again",
      interrupted: "the agent goes on with it; see: muster status")
  }
}
