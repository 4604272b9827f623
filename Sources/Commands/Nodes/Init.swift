import ArgumentParser
import Basics
import Glibc
import Kubernetes
import Membership
import NodeKit
import Platform
import PodNetwork
import Projections
import Replay

struct Init: AsyncParsableCommand, TakesAgentOptions {
  static let configuration = CommandConfiguration(
    commandName: "init", abstract: "Make this machine a Kubernetes that runs pods.",
    discussion: """
      It downloads Kubernetes, containerd, runc, the CNI plugins and CoreDNS, verifies them, \
      starts the agent, and waits until a pod has worked. The cluster has a network, DNS and a \
      storage class. Other machines need only muster join. After an interruption, repeat it.

      The name, the address, the CIDRs and the domain are kept in agent.yaml. The CIDRs cannot \
      be changed later. An unusable value ends it before the download (exit code 2). An existing \
      node refuses other values than it has (exit code 6), except for --listen.

      Examples:

        muster init
        muster init --name n1 --address 10.0.0.1 --pod-range 172.20.0.0/16
        muster init --address 203.0.113.1 --listen 10.0.0.1
        muster init --version 1.35 --from https://mirror.example/public
      """)

  static let definitions = InitialOptions.definitions
  /// How long it waits after the last component that got ready.
  private static let stepLimit = Duration.seconds(300)

  @OptionGroup var agent: LocalAgent
  @OptionGroup var node: AgentFlags<Self>
  @Option(
    help: ArgumentHelp(
      "The release, like 1.35, 1.35.2 or 1.35/stable (default: \(Download.defaultRelease)).",
      valueName: "release"))
  var version: String?
  @OptionGroup var source: SourceOption
  @Option(file: "Admit the machines that have this secret of 32 hex digits, for an hour.")
  var tokenFile: String?
  @Flag(help: "Keep applications off all servers, also off later ones.")
  var dedicatedServers = false
  @Flag(help: "Only get the binaries, with restic, lego and Helm, and print their directory.")
  var fetchOnly = false

  func validate() throws {
    if fetchOnly, node.given != AgentOptions() || tokenFile != nil || dedicatedServers {
      throw ValidationError(
        "--fetch-only starts no node, so it takes only --version, --from and --with")
    }
  }

  func run() async throws {
    let directory = agent.directory
    let store = ProgramStore(agent.directory)
    try directory.requireReadable()
    guard directory.path != DataDirectory.defaultPath || geteuid() == 0 else {
      let words = CommandLine.arguments.dropFirst().map(shellQuoted)
      throw Failure("run it as root: sudo muster \(words.joined(separator: " "))")
    }
    let token = try tokenFile.map(SharedToken.init(file:))
    let optionsFile = try await checkedOptionsFile()
    let beginsEarly = directory.isFresh && directory.hasService && geteuid() == 0
    try directory.prepare()
    if fetchOnly {
      return Terminal.out(try await source.fetchWithTools(version, into: store) + "\n")
    }
    let options = try optionsWithoutPrograms()
    let current = try store.current
    let hasRun = try directory.hasRunKubernetes
    if !hasRun, let ranges = PodRanges(options.firstSettings[SettingKey.podRange]) {
      Terminal.note(
        "note: this pod-range has room for \(counted(ranges.count, "node")) with "
          + "\(ranges.podsPerNode) pods each, and cannot be changed later")
    }
    // An agent has been started with a set that is not whole, and may be about to run it.
    let hasBegunBefore = try hasRun || current.map { try !store.missing(of: $0).isEmpty } == true
    let isNew = current == nil || !hasBegunBefore && version ?? source.from != nil
    var programs: String?
    let hasBegun = Shared(false)
    if isNew {
      // A node on loopback shares its machine, and gets no network.
      if options.address.flatMap({ try? Host(parsing: $0) })?.isLoopback != true {
        try await requireFittingMachine()
      }
      let restored = directory.inheritedRelease?.description
      let begin: @Sendable (ProgramSet) async throws -> Void = { set in
        Terminal.showStatus("")
        _ = try await start(with: store.path(of: set), optionsFile)
        hasBegun.replace(by: true)
      }
      programs = store.path(
        of: try await source.fetch(
          version ?? restored, into: store, begin: beginsEarly ? begin : nil))
    } else if let current, try await asksForOtherPrograms(than: current, in: store) {
      throw Failure(
        "this node has its binaries; run: muster upgrade \(current.release) --with ...", .refused)
    } else if let version, let release = current?.release,
      !["1.\(release.minor)", "\(release)"].contains(TypedValue.release(version) ?? version)
    {
      throw Failure("this node has Kubernetes \(release); run: muster upgrade \(version)", .refused)
    }
    if !isNew, let current { programs = try await complete(current, in: store) }
    let wasRunning =
      try hasRun && programs == nil && optionsFile == nil
      && ProcFiles.process(holding: directory.lock) != nil && !directory.isKubernetesStopped
    guard try await hasBegun.value ? true : start(with: programs, optionsFile) else {
      return Terminal.out(
        "The binaries are here. Start or restart the agent: muster agent\(directory.option)\n"
          + (token != nil || dedicatedServers ? "Then repeat this command.\n" : ""))
    }
    let release = try await waitUntilReady()
    let isChanged = try await configureCluster(inviting: token)
    Terminal.out(Self.advice(release))
    if wasRunning, !isChanged { Terminal.noteUnchanged("Kubernetes \(release) runs here") }
  }

  /// Carries out the options for the whole cluster, and returns whether that changed it.
  private func configureCluster(inviting token: SharedToken?) async throws -> Bool {
    var isChanged = dedicatedServers
    if dedicatedServers {
      let change = Setting(SettingTable.rows.dedicatedServers.name, isOn: true)
      let plan = RolloutPlan(changing: [change])
      let request = RolloutRequest(.begin(plan, isDryRun: false))
      try await agent.follow(request) { _ in isChanged = false }
    }
    return try await token?.invite(by: agent) == true || isChanged
  }

  /// Starts the agent, or starts it anew if its programs or options change.
  /// - Returns: false if the operator has to do that.
  private func start(with programs: String?, _ optionsFile: [UInt8]?) async throws -> Bool {
    let directory = agent.directory
    // The options come first: an agent that finds programs begins Kubernetes with its ranges.
    if let optionsFile { try directory.write(optionsFile, to: directory.configFile) }
    if let programs { try directory.usePrograms(programs) }
    let isChanged = programs != nil || optionsFile != nil
    return try await AgentUnit(directory).start(anew: isChanged) || !isChanged
  }

  /// Returns whether other programs are asked for. An unchanged `--with` repeats an interrupted
  /// command.
  private func asksForOtherPrograms(than set: ProgramSet, in store: ProgramStore) async throws
    -> Bool
  {
    for choice in try source.choices.map(CompanionChoice.init(parsing:))
    where try await !choice.isMet(in: store.path(of: set)) {
      return true
    }
    return false
  }

  /// Fetches what a server lacks of its set, as after an interruption, or as a former worker.
  /// - Returns: the directory with the programs if the source now has others.
  private func complete(_ set: ProgramSet, in store: ProgramStore) async throws -> String? {
    guard try NodeFile.load(agent.directory)?.role != .worker, try !store.missing(of: set).isEmpty
    else { return nil }
    if try store.isFetching { Terminal.note("wait for the agent, which is fetching binaries") }
    let fetched = try await source.fetch("\(set.release)", into: store, after: set, isCopy: true)
    guard fetched.name != set.name else { return nil }
    let from = source.from.map { " --from \(shellQuoted($0))" } ?? ""
    Terminal.note(
      "warning: the source now has other binaries than the cluster has recorded, so no machine can "
        + "join. Afterwards, run: muster upgrade \(set.release)\(from) --no-backup"
        + agent.directory.option)
    return store.path(of: fetched)
  }

  /// Returns the new content of `agent.yaml`; nil if the flags change nothing.
  private func checkedOptionsFile() async throws -> [UInt8]? {
    guard node.given != AgentOptions() else { return nil }
    let file = try NodeFile.load(agent.directory)
    let options = InitialOptions(node.given, in: agent.directory, node: file)
    if try agent.directory.hasRunKubernetes { try options.requireSameMarks() }
    guard let file, options.concernsNetwork else { return try options.checkedFile() }
    guard file.role == .controlPlane else { return try options.checkedFile(network: .unknown) }
    let history = try await HistoryReader.open(agent.directory).history
    return try options.checkedFile(network: .init(of: history.state(at: history.head)))
  }

  private func optionsWithoutPrograms() throws -> AgentOptions {
    var given = node.given
    given.dataDirectory = agent.directory.path
    let options = try given.merged()
    guard options.kubernetes ?? options.apiserverEndpoint != nil else { return options }
    throw Failure(
      "\(agent.directory.configFile) names a Kubernetes already, and nothing was changed. For "
        + "muster's network, DNS and storage: muster enable", .refused)
  }

  private func requireFittingMachine() async throws {
    if let why = MemoryCgroup.obstacle { throw Failure("nothing was changed: \(why)", .refused) }
    var plugins = NetworkPlugins()
    plugins.source = ""
    if let rival = try await plugins.rival() {
      return Terminal.note("note: muster's network stays off, since another plugin has \(rival)")
    }
    if let why = try await NodeNetwork.obstacle(plugins, needsIptables: false, in: agent.directory)
    {
      throw Failure("nothing was changed: \(why)", .refused)
    }
    if try await IptablesSupport.obstacle() != nil {
      Terminal.note("note: the kernel lacks modules for iptables, so kube-proxy will use nftables")
    }
  }

  private struct NodeList: Decodable {
    struct Row: Decodable {
      var name, status: String
      var reason: String?
    }
    var nodes: [Row]
  }

  /// - Returns: the release of Kubernetes.
  private func waitUntilReady() async throws -> String {
    let name = try NodeFile.load(agent.directory)?.name
    var deadline = Deadline(after: Self.stepLimit)
    var said: Set<String> = []
    var alertDeadline: Deadline?
    var state = ""
    while !deadline.hasPassed {
      let answer = try await agent.client.call(API.components.with(.brief))
      if answer.components.contains(where: { $0.state == .stopped }) {
        try await KubernetesCommand.request(.start, of: agent)
        continue
      }
      for row in answer.components where row.state == .ready && said.insert(row.name).inserted {
        Terminal.note("\(row.name) is ready")
        deadline = Deadline(after: Self.stepLimit)
      }
      let alert = answer.alerts(on: name ?? "this node").first
      let isStarting = answer.components.contains { $0.state == .starting }
      alertDeadline =
        alert == nil || isStarting ? nil : alertDeadline ?? Deadline(after: .seconds(10))
      if let alert, alertDeadline?.hasPassed == true {
        throw Failure("\(alert.text)\nnext: \(alert.fix)")
      }
      state = answer.components.first { $0.state != .ready }.map { "\($0.name) is not ready" } ?? ""
      if state.isEmpty, answer.version != nil {
        let list = try await agent.client.call(API.nodes.with(.format, "json"), as: NodeList.self)
        let own = list.nodes.first { $0.name == name }
        if own?.status != "Ready" {
          state = own?.reason ?? "the Node is not Ready"
        } else if await admitsPods() {
          if let why = try await ProbeWait(agent: agent, limit: Self.stepLimit).obstacle() {
            throw Failure("Kubernetes runs, but \(why)")
          }
          return answer.version ?? ""
        } else {
          state = "the namespace default has no ServiceAccount"
        }
      }
      try await Task.sleep(for: .milliseconds(100))
    }
    throw Failure("timed out: \(state). The agent goes on; see: muster doctor", .timedOut)
  }

  /// Kubernetes refuses pods until its controller manager has made their ServiceAccount.
  private func admitsPods() async -> Bool {
    let account = "/api/v1/namespaces/default/serviceaccounts/default"
    let command = ["/proc/self/exe", "kubectl", "--data-dir", agent.directory.path]
    do { try await LocalMachine.run(command + ["get", "--raw", account]) } catch {
      return !"\(error)".contains("(NotFound)")
    }
    return true
  }

  private static func advice(_ release: String) -> String {
    """
    Kubernetes \(release) runs here.
    Use it:         muster kubectl get nodes
    Add a machine:  muster add-node

    """
  }
}

/// The package's unit of systemd, which runs the agent of the default data directory.
struct AgentUnit {
  private let directory: DataDirectory

  init(_ directory: DataDirectory) { self.directory = directory }

  /// Enables and starts it.
  /// - Returns: false if systemd does not run this node's agent.
  func start(anew: Bool) async throws -> Bool {
    guard directory.hasService, geteuid() == 0 else { return false }
    Terminal.note("start the agent")
    do {
      try await LocalMachine.run(["systemctl", "enable", "muster"], .longTimeout)
      try await LocalMachine.run(["systemctl", anew ? "restart" : "start", "muster"], .longTimeout)
    } catch {
      throw Failure("the agent does not start: \(error). See: journalctl -eu muster")
    }
    return true
  }
}
