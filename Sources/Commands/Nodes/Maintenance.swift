import ArgumentParser
import Basics
import Membership
import NodeKit

struct Maintenance: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "maintenance",
    abstract: "Announce that a node will be away for a while, or that it is back.",
    discussion: """
      A node in maintenance does not lead, and lends its vote to another server that \
      is fit, if there is one. Afterwards it gets the vote back.
      """,
    subcommands: [Enter.self, Exit.self])

  struct Enter: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "enter",
      abstract: "Take leadership and vote from a node before it is switched off.",
      discussion: """
        Exit code 3 if the other servers cannot go on without the node, and 7 if its \
        vote is still moving when the time is over. It is in maintenance in both cases.

        Examples:

          muster maintenance enter n2 --for 30m --reason "new disk"
          muster maintenance enter n2 --dry-run
        """)

    @OptionGroup var agent: LocalAgent
    @OptionGroup var timeout: TimeoutOption
    @Argument(help: .node, completion: .nodes)
    var node: String
    @Option(
      name: .customLong("for"),
      help: ArgumentHelp("How long maintenance lasts, like 30m.", valueName: "duration"),
      transform: { try DurationText.parse($0) })
    var duration: Duration?
    @Option(help: .reason)
    var reason = ""
    @Flag(help: "Only show the effects of its absence.")
    var dryRun = false
    @Flag(
      help: """
        Also move its pods away, which may take five minutes beyond --timeout. It takes new ones \
        again when the maintenance ends.
        """)
    var drain = false
    @Flag(help: "Let the drain delete pods that have no controller, or have data in a hostPath.")
    var force = false
    @Flag(
      name: .customLong("delete-emptydir-data"),
      help: "Let the drain delete pods that have an emptyDir on disk. Its files are lost.")
    var deletesEmptyDirs = false

    func validate() throws {
      if !drain, force || deletesEmptyDirs {
        throw ValidationError("--force and --delete-emptydir-data need --drain")
      }
    }

    func run() async throws {
      if dryRun {
        return try await ConfirmationOptions.printPreview(
          drain ? "drain" : "maintenance", node, agent)
      }
      if drain, !force || !deletesEmptyDirs { try await requireNoLosses() }
      let shortfall = try await submit(
        node, enter: true, duration: duration, reason: reason, agent, timeout)
      if drain { try await drainNode() }
      if let shortfall { throw ExitCode(shortfall) }
    }

    /// Refuses what `kubectl drain` refuses, with the same flags, and to part a pod from its data.
    private func requireNoLosses() async throws {
      let preview = try await ConfirmationOptions.preview(
        "drain", node, nil, agent, timeout: .seconds(30))
      if preview.isUncertain == true {
        throw ConfirmationOptions.unknownEffects(
          "no API server answers", flag: "--force --delete-emptydir-data")
      }
      var losses = Losses()
      var flags: [String] = []
      if !force {
        losses.pods = preview.losses?.pods ?? []
        losses.hostPaths = preview.losses?.hostPaths
        if !losses.isEmpty { flags.append("--force") }
      }
      if !deletesEmptyDirs {
        losses.emptyDirs = preview.losses?.emptyDirs ?? []
        if !losses.emptyDirs.isEmpty { flags.append("--delete-emptydir-data") }
      }
      try losses.requireNone(orAdd: flags.joined(separator: " "))
    }

    private func drainNode() async throws {
      let request = MaintenanceRequest(
        command: "", target: node, enter: true, seconds: nil, reason: "")
      try await ProgressStream.follow(
        API.drain(request), of: agent.client, timeout: .seconds(330),
        lost: "the agent ended meanwhile. When it runs again, repeat the command",
        interrupted: "the drain goes on until the maintenance ends: muster maintenance exit \(node)"
      )
    }
  }

  struct Exit: AsyncParsableCommand, AsksForAbsence {
    static let absence = ErrorCode.notInMaintenance
    static let configuration = CommandConfiguration(
      commandName: "exit",
      abstract: "End a node's maintenance and return its vote.",
      discussion: """
        Examples:

          muster maintenance exit n2
        """)

    @OptionGroup var agent: LocalAgent
    @OptionGroup var timeout: TimeoutOption
    @Argument(help: .node, completion: .nodes)
    var node: String
    @Option(help: .reason)
    var reason = ""

    func run() async throws {
      let shortfall = try await submit(
        node, enter: false, duration: nil, reason: reason, agent, timeout)
      if let shortfall { throw ExitCode(shortfall) }
    }
  }

  /// Returns the exit code if the vote has not moved as it should; nil if it has.
  private static func submit(
    _ node: String, enter: Bool, duration: Duration?, reason: String, _ agent: LocalAgent,
    _ timeout: TimeoutOption
  ) async throws -> ExitStatus? {
    let request = MaintenanceRequest(
      command: CommandID.generate().description, target: node, enter: enter,
      seconds: duration?.wholeSeconds,
      reason: reason)
    let notice = Task {
      try await Task.sleep(for: .milliseconds(500))
      Terminal.note(
        enter
          ? "waiting a few seconds for another node to lead and to vote in its place"
          : "waiting a few seconds until it has its vote back")
    }
    defer { notice.cancel() }
    let appended = try await agent.client.append(
      API.maintenance(request), timeout: timeout.duration)
    let state = enter ? "in maintenance" : "not in maintenance any more"
    Terminal.report(appended, "\(node) is \(state)")
    for note in appended.notes ?? [] { Terminal.out(note + "\n") }
    return appended.exitCode
  }
}
