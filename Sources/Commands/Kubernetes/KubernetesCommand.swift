import ArgumentParser
import Basics
import Kubernetes
import Membership
import NodeKit
import Platform
import Projections

struct KubernetesCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "kubernetes",
    abstract: "Look at the Kubernetes that muster runs on this node, restart or upgrade it.",
    discussion: """
      muster runs Kubernetes after muster init or a join, or with the agent's option --kubernetes. \
      The components go on while the agent restarts.

      Examples:

        muster kubernetes status
        muster kubernetes upgrade --from /opt/kubernetes/1.37
      """,
    subcommands: [
      ShowComponents.self, ShowCertificates.self, Restart.self, Stop.self, Start.self, Upgrade.self,
      RotateCA.self, RotateSecretsKey.self, ShowFlags.self,
    ])

  static func request(_ change: ComponentsChange, of agent: LocalAgent) async throws {
    let held = await heldState(for: change, agent)
    try await ProgressStream.follow(
      API.changeComponents(change), of: agent.client, timeout: .seconds(600),
      lost: "the agent ended meanwhile. When it runs again, repeat the command",
      interrupted: "the agent goes on with it; see: muster kubernetes status")
    if let held { Terminal.noteUnchanged(held) }
  }

  /// Returns the state that a change asks for, if all components have it.
  private static func heldState(for change: ComponentsChange, _ agent: LocalAgent) async -> String?
  {
    let wanted: ComponentsAnswer.State
    switch change {
    case .start: wanted = .ready
    case .stop: wanted = .stopped
    default: return nil
    }
    // The change itself reports an agent that does not answer.
    let answer = try? await agent.client.call(API.components.with(.brief), timeout: .seconds(5))
    guard let rows = answer?.components, Set(rows.map(\.state)) == [wanted] else { return nil }
    return "Kubernetes is \(wanted.rawValue) on this node"
  }

  /// Says so if Kubernetes is stopped on this node, and returns whether it is.
  @discardableResult
  static func noteIfStopped(_ directory: DataDirectory) -> Bool {
    // `muster status` reports records that cannot be read.
    guard (try? directory.isKubernetesStopped) == true else { return false }
    Terminal.note(
      "note: Kubernetes is stopped on this node. To start it: muster start\(directory.option)")
    return true
  }

  /// Stops this node's components, with or without its agent.
  static func stop(withPods: Bool, movesPods: Bool = true, _ agent: LocalAgent) async throws {
    do {
      try await request(!withPods ? .stop : movesPods ? .stopPods : .stopPodsInPlace, of: agent)
    } catch let error as NotRunning {
      guard agent.directory.exists(agent.directory.components) else { throw error }
      let lock = try AgentLock(agent.directory, to: "stop Kubernetes in", orElse: "try again")
      defer { lock.release() }
      try await Supervisor.stop(agent.directory, withPods: withPods) {
        Terminal.note("warning: \($0)")
      }
      Terminal.out(
        withPods
          ? Supervisor.stoppedText(in: agent.directory) + "\n"
          : "Kubernetes is stopped; pods go on. To start it: muster kubernetes start\n")
    }
  }

  /// Ends this node's pods until the next boot, with or without its agent.
  static func endPodsIfShuttingDown(_ agent: LocalAgent) async throws {
    guard try await ShutdownUnit.isDue else { return }
    do { try await request(.shutDown, of: agent) } catch {
      Terminal.note("warning: the pods end without the agent: \(error)")
      try await Supervisor.endPods(of: agent.directory) { Terminal.note("warning: \($0)") }
    }
  }

  struct ShowComponents: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "status",
      abstract: "Show each component, and the last lines of one that fails.",
      discussion: """
        Exits 0 whenever the agent answers.

        Examples:

          muster kubernetes status -o json
        """)

    @OptionGroup var agent: LocalAgent
    @OptionGroup var output: OutputOptions

    func run() async throws {
      let answer = try await agent.client.call(API.components)
      Terminal.out(
        try AnswerRenderer.text(answer, pretty: answer.pretty, format: output.format.rawValue))
    }
  }

  struct ShowCertificates: ParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "certificates",
      abstract: "Show when this node's certificates expire, and when they are renewed.",
      discussion: """
        Works without the agent. JSON and YAML have subjects and names, too.

        Examples:

          muster kubernetes certificates
        """)

    @OptionGroup var agent: LocalAgent
    @OptionGroup var output: OutputOptions

    func run() throws {
      let list = try CertificateList(in: agent.directory)
      Terminal.out(
        try AnswerRenderer.text(list, pretty: list.pretty, format: output.format.rawValue))
    }
  }

  struct Restart: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "restart",
      abstract: "Restart components with the flags in DATA_DIR/args/COMPONENT.",
      discussion: """
        Waits until they are ready. One that does not come up gets its earlier flags back, and the \
        command exits 1.

        Examples:

          muster kubernetes restart kube-apiserver
        """)

    @OptionGroup var agent: LocalAgent
    @Argument(
      help: ArgumentHelp("Which ones (default: all).", valueName: "component"),
      completion: .list(Component.allCases.map(\.rawValue)))
    var components: [String] = []

    func run() async throws { try await request(.restart(components: components), of: agent) }
  }

  struct Stop: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "stop", abstract: "Stop this node's components until muster kubernetes start.",
      discussion: """
        Pods go on, and the node keeps its vote. Works without the agent, too.

        Examples:

          muster kubernetes stop
        """)

    @OptionGroup var agent: LocalAgent

    func run() async throws { try await stop(withPods: false, agent) }
  }

  struct Start: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "start",
      abstract: "Start this node's components, and wait until they are ready.",
      discussion: """
        Needed only after muster kubernetes stop. Exits 1 if a component fails.

        Examples:

          muster kubernetes start
        """)

    @OptionGroup var agent: LocalAgent

    func run() async throws { try await request(.start, of: agent) }
  }

  struct Upgrade: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "upgrade", abstract: "Run another release of Kubernetes on this node.",
      discussion: """
        muster upgrade does all nodes. With this command, the workers are last.

        It is refused (exit code 6) if Kubernetes's \
        version skew policy forbids the release. If a component does not come up, the earlier \
        binaries run again.

        Examples:

          muster kubernetes upgrade --from /opt/kubernetes/1.37
        """)

    @OptionGroup var agent: LocalAgent
    @Option(
      help: ArgumentHelp("The directory with the binaries. It must stay.", valueName: "directory"),
      completion: .directory)
    var from: String

    func run() async throws {
      try await request(
        .upgrade(folder: DataDirectory.absolute(DataDirectory(from).path)), of: agent)
    }
  }

  struct ShowFlags: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "flags", abstract: "Show a component's flags here, and where each comes from.",
      discussion: """
        Examples:

          muster kubernetes flags kube-apiserver
        """)

    @OptionGroup var agent: LocalAgent
    @OptionGroup var output: OutputOptions
    @Argument(help: "The component.")
    var component: Component

    func run() async throws {
      let list = try await agent.client.call(API.flags.with(.component, component.rawValue))
      let rows = list.flags.map { [$0.origin, escapedForDisplay($0.flag)] }
      let table = TextTable(header: ["ORIGIN", "FLAG"], rows: rows)
      Terminal.out(
        try AnswerRenderer.text(list, pretty: table.render(), format: output.format.rawValue))
    }
  }

  struct RotateSecretsKey: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "rotate-secrets-key", abstract: "Encrypt all Secrets with a new key.",
      discussion: """
        The API servers restart three times, one after another. The cluster goes on with it if the \
        command or a node ends. After a failure or an abort, the same command continues.

        Examples:

          muster kubernetes rotate-secrets-key
        """)

    @OptionGroup var agent: LocalAgent
    @Option(help: .reason)
    var reason = ""

    func run() async throws {
      try await agent.follow(RolloutRequest(.rotateSecretsKey, reason: reason))
    }
  }

  struct RotateCA: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "rotate-ca",
      abstract: "Replace the Kubernetes CA and the keys derived from it, on all nodes.",
      discussion: """
        The API servers restart one after another. Both authorities are trusted until you run the \
        command again with --finish, so old kubeconfigs and tokens work meanwhile. If it is \
        interrupted, the same command continues.

        Examples:

          muster kubernetes rotate-ca
          muster kubernetes rotate-ca --finish
        """)

    @OptionGroup var agent: LocalAgent
    @Flag(help: "Retire the previous CA: nothing that it signed is accepted any more.")
    var finish = false
    @Flag(help: "With --finish: although some workers cannot fetch the new CA.")
    var force = false
    @Option(help: ArgumentHelp("Why; it is recorded with the events.", valueName: "text"))
    var reason = ""

    func validate() throws {
      if force, !finish { throw ValidationError("--force needs --finish") }
    }

    func run() async throws {
      try await ProgressStream.follow(
        API.rotateCA(LocalRotation(finish: finish, force: force, reason: reason)),
        of: agent.client, timeout: .seconds(3600),
        lost: "the agent ended meanwhile. When it runs again, repeat the command",
        interrupted: "the agent goes on with it; see: muster events --type kubernetes-ca.rotated")
    }
  }
}
