// Commands that go from node to node. The leader takes the steps, so they outlive the command.

import AgentAPI
import ArgumentParser
import Basics
import Distribution
import EventHistory
import Membership
import NodeFiles
import PlainText
import Platform
import Projections
import Reports

extension Component: ExpressibleByArgument {}

struct RolloutOptions: ParsableArguments {
  @Flag(help: "Only check it on all nodes, and show its steps.")
  var dryRun = false
  @Flag(help: "Leave out nodes that are down, and do not wait for other API servers or for pods.")
  var force = false
  @Option(help: .reason)
  var reason = ""

  func begin(
    _ plan: RolloutPlan, _ agent: LocalAgent, isDryRun: Bool? = nil, deletesEmptyDirs: Bool = false,
    unchanged: (String) -> Void = Terminal.noteUnchanged
  ) async throws {
    var plan = plan
    plan.isForced = force
    let isDryRun = isDryRun ?? dryRun
    var request = RolloutRequest(.begin(plan, isDryRun: isDryRun), reason: reason)
    // A dry run names those pods.
    request.deletesEmptyDirs = deletesEmptyDirs || isDryRun
    try await agent.follow(request, unchanged: unchanged)
  }
}

/// The flag of `kubectl drain`, for the commands that drain a node which comes back.
struct EmptyDirOption: ParsableArguments {
  @Flag(
    name: .customLong("delete-emptydir-data"),
    help: "Let the drain evict pods that have an emptyDir on disk. Its files are lost.")
  var deletes = false
}

extension LocalAgent {
  func follow(_ request: RolloutRequest, unchanged: (String) -> Void = Terminal.noteUnchanged)
    async throws
  {
    try await ProgressStream.follow(
      API.rollOut(request), of: client, timeout: .seconds(7 * 86_400),
      lost: "the agent here ended. A rollout that has begun goes on; see: muster rollout",
      interrupted: "the cluster goes on with it; see: muster rollout", unchanged: unchanged)
  }

  /// Returns the cluster's state, as this node knows it now.
  func state() async throws -> Cluster {
    let history = try await HistoryReader.open(directory).history
    return try history.state(at: history.head)
  }
}

struct UpgradeCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "upgrade", abstract: "Take every node to another release of Kubernetes.",
    discussion: """
      After muster init, this node gets the programs as init does, and the others get them from \
      it. Otherwise, first unpack them into the same folder on all nodes.

      After checks and a backup come \
      the API servers, controllers, schedulers, kube-proxy and kubelets, node by node. For a new \
      minor version, each node is drained. If a component does not come up, it gets its earlier \
      program back, and the upgrade pauses: see muster rollout.

      Examples:

        muster upgrade 1.37
        muster upgrade 1.36 --with runc=1.4.4
        muster upgrade /opt/kubernetes/1.37
      """)

  @OptionGroup var agent: LocalAgent
  @Argument(
    help: ArgumentHelp(
      "A release, or the folder with its programs. With --kubernetes, 1.37 is the folder 1.37 "
        + "beside the one in use.",
      valueName: "version-or-folder"), completion: .directory)
  var target: String
  @OptionGroup var source: SourceOption
  @Option(file: "The file or folder for the backup (default: archive/ in the data directory).")
  var backup: String?
  @Flag(help: "Take no backup.")
  var noBackup = false
  @OptionGroup var secret: BackupSecretOptions
  @OptionGroup var options: RolloutOptions
  @OptionGroup var emptyDirs: EmptyDirOption

  /// The release that the argument names; nil for a directory, even if that is called `v1.37`.
  private var release: String? {
    guard let number = TypedValue.release(target) else { return nil }
    let isDirectory = number != target && FileStatus(target, followingLinks: true) != nil
    return isDirectory ? nil : number
  }

  func run() async throws {
    var plan = RolloutPlan(.upgrade)
    plan.directory = release ?? DataDirectory.absolute(DataDirectory(target).path)
    let store = ProgramStore(agent.directory)
    if let current = try store.current {
      var source = source
      if release == nil { source.from = plan.directory }
      guard try NodeFile.load(agent.directory)?.role == .controlPlane else {
        throw Failure("this node is a worker; run the command on a control-plane node", .refused)
      }
      let set = try await source.fetch(release, into: store, after: current)
      if set == current, !options.force, try await runsEverywhere(set) {
        return Terminal.noteUnchanged("all nodes have \(set.summary)")
      }
      plan.directory = "\(set.release)"
      plan.changes = [Setting(SettingKey.programs, "\(set)")]
      Terminal.note("the other nodes fetch \(set.summary)")
    } else if source.from != nil || !source.choices.isEmpty {
      let option = source.from == nil ? "--with" : "--from"
      throw ValidationError(
        "\(option) is for programs that muster init has fetched; name the folder")
    }
    if !options.dryRun, !noBackup {
      plan.isForced = options.force
      var check = RolloutRequest(.check(plan))
      check.deletesEmptyDirs = emptyDirs.deletes
      try await agent.follow(check)
      if backup == nil { try agent.directory.makeDirectory(agent.directory.retiredData) }
      var command = try BackupCommand.parse([
        "--data-dir", agent.directory.path, "--", backup ?? agent.directory.retiredData,
      ])
      command.secret = secret
      try await command.run()
    }
    try await options.begin(plan, agent, deletesEmptyDirs: emptyDirs.deletes)
    if !options.dryRun, PublicKubectl.exists {
      await PublicKubectl.update(from: agent.directory)
    }
  }

  /// The state has only the newest rollout, so the log says how the last upgrade has ended.
  private func runsEverywhere(_ programs: ProgramSet) async throws -> Bool {
    let history = try await HistoryReader.open(agent.directory).history
    var end = history.head
    var isUpgrade = false
    try history.forEachEvent(from: history.first, through: history.head) { recorded in
      if case .setup(.rolloutBegun(let plan)) = recorded.envelope.event {
        isUpgrade = plan.task == .upgrade && !plan.components.isEmpty
      }
      if isUpgrade { end = recorded.index }
      return true
    }
    return try [end, history.head].allSatisfy { try history.state(at: $0).runsEverywhere(programs) }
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
    commandName: "reboot", abstract: "Drain and reboot all machines, one by one.",
    discussion: """
      Each has its turn once the one before it is back. The command ends with its own machine; the \
      others go on.

      Examples:

        muster reboot --all
      """)

  @OptionGroup var agent: LocalAgent
  @Flag(help: "All machines.")
  var all = false
  @OptionGroup var options: RolloutOptions
  @OptionGroup var emptyDirs: EmptyDirOption

  func validate() throws {
    guard all else {
      throw ValidationError("add --all; for one machine: muster maintenance enter NODE --drain")
    }
  }

  func run() async throws {
    try await options.begin(RolloutPlan(.reboot), agent, deletesEmptyDirs: emptyDirs.deletes)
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
    try await origin.agent.follow(RolloutRequest(steered, reason: reason))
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
