// Commands that go from node to node. The leader takes the steps, so they outlive the command.

import ArgumentParser
import Basics
import Membership
import NodeKit
import Platform
import Projections
import Replay

extension Component: ExpressibleByArgument {}

struct RolloutOptions: ParsableArguments {
  @Flag(help: "Only check it on all nodes, and show its steps.")
  var dryRun = false
  @Flag(help: "Leave out nodes that are down, and do not wait for other API servers or for pods.")
  var force = false
  @Option(help: .reason)
  var reason = ""

  func begin(
    _ plan: RolloutPlan, _ agent: LocalAgent, isDryRun: Bool? = nil,
    unchanged: (String) -> Void = Terminal.noteUnchanged
  ) async throws {
    var plan = plan
    plan.isForced = force
    let isDryRun = isDryRun ?? dryRun
    let request = RolloutRequest(.begin(plan, isDryRun: isDryRun), reason: reason)
    try await agent.follow(request, unchanged: unchanged)
  }
}

extension LocalAgent {
  func follow(
    _ request: RolloutRequest, progress: (String) -> Void = Terminal.note,
    unchanged: (String) -> Void = Terminal.noteUnchanged
  ) async throws {
    try await ProgressStream.follow(
      API.rollOut(request), of: client, timeout: .seconds(7 * 86_400),
      lost: "the agent here ended. A rollout that has begun goes on; see: muster rollout",
      interrupted: "the cluster goes on with it; see: muster rollout", progress: progress,
      unchanged: unchanged)
  }

  /// Returns the cluster's state, as this node knows it now.
  func state() async throws -> Cluster {
    let history = try await HistoryReader.open(directory).history
    return try history.state(at: history.head)
  }
}

struct RestartCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "restart", abstract: "Restart components of Kubernetes on this node, or on all.",
    discussion: """
      Pods go on. Like muster start and stop, it acts on this node, unless you add --all.

      Examples:

        muster restart kubelet
        muster restart --all kube-apiserver
      """)

  @OptionGroup var agent: LocalAgent
  @Flag(help: "On all nodes, one by one.")
  var all = false
  @Argument(help: ArgumentHelp("Which ones (default: all).", valueName: "component"))
  var components: [Component] = []
  @OptionGroup var options: RolloutOptions

  func validate() throws {
    if !all, options.dryRun || options.force || !options.reason.isEmpty {
      throw ValidationError("--dry-run, --force and --reason need --all")
    }
  }

  func run() async throws {
    guard all else {
      let names = components.map(\.rawValue)
      return try await KubernetesCommand.request(.restart(components: names), of: agent)
    }
    try await options.begin(
      RolloutPlan(.restart, of: components.isEmpty ? Component.allCases : components), agent)
  }
}

struct RebootCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "reboot", abstract: "Drain and reboot machines, one by one.",
    discussion: """
      Each has its turn once the one before it is back. The machine on which you type this comes \
      last, and the command ends with it.

      Examples:

        muster reboot n2
        muster reboot --all --if-required
      """)

  @OptionGroup var agent: LocalAgent
  @Argument(help: ArgumentHelp("Which machines.", valueName: "node"))
  var nodes: [String] = []
  @Flag(help: "All machines.")
  var all = false
  @Flag(help: "Only those whose operating system asks for a reboot.")
  var ifRequired = false
  @OptionGroup var options: RolloutOptions

  func validate() throws {
    guard all == nodes.isEmpty else {
      throw ValidationError("name the machines, as in muster reboot n2, or use --all instead")
    }
  }

  func run() async throws {
    let action = RolloutRequest.Action.reboot(
      nodes: all ? nil : nodes, ifRequired: ifRequired, isForced: options.force,
      isDryRun: options.dryRun)
    try await agent.follow(RolloutRequest(action, reason: options.reason))
  }
}

struct RolloutCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "rollout",
    abstract: "Show, follow, pause, resume or abort what goes from node to node.",
    discussion: """
      Without an action it shows the newest rollout. An abort takes settings back; an upgrade \
      stays where it is. No node stays cordoned. Exits with 1 if what it follows does not finish.

      Examples:

        muster rollout
        muster rollout resume
      """)

  enum Action: String, CaseIterable, ExpressibleByArgument {
    case status, follow, pause, resume, abort
  }

  @OptionGroup var origin: HistoryOrigin
  @Argument(help: "What to do.")
  var action = Action.status
  @Option(help: .reason)
  var reason = ""
  @OptionGroup var output: OutputOptions

  func validate() throws {
    if action != .status, output.format != .pretty {
      throw ValidationError("only the state has a format: muster rollout -o json")
    }
  }

  func run() async throws {
    let steered: RolloutRequest.Action
    switch action {
    case .follow: steered = .follow
    case .pause: steered = .pause
    case .resume: steered = .resume
    case .abort: steered = .abort
    case .status: return try await show()
    }
    let request = RolloutRequest(steered, reason: reason)
    if [.follow, .resume].contains(action), let version = await origin.agent.versionUnderWay() {
      return try await origin.agent.followUpgrade(to: version, beginningWith: request)
    }
    try await origin.agent.follow(request)
  }

  private func show() async throws {
    let history = try await origin.open().history
    let cluster = try history.state(at: history.head)
    guard let rollout = cluster.setup.rollout else {
      return output.print("there was no rollout yet\n", .answer([("rollout", .null)]))
    }
    let sentence = RolloutView(rollout, in: cluster, health: nil).sentence
    let position = rollout.position
    let fields: [(String, JSONValue)] = [
      ("index", .number(rollout.index)), ("task", .string(rollout.plan.task.rawValue)),
      ("stage", .string(position.stage.rawValue)),
      ("node", .string(position.step.map { cluster.name(of: $0.node) })),
      ("component", .string(position.step?.component?.rawValue)),
      ("problem", .string(position.problem)), ("summary", .string(sentence)),
    ]
    output.print(sentence + "\n", .answer([("rollout", .object(fields))]))
  }
}
