// The command line. Most commands ask the local agent over its admin socket, and print its answer.
// Some, like `init`, `restore` and `undo`, do much of their work themselves. Results go to standard
// output, everything else to standard error.
//
// Every command sets its `commandName`; without it the parser derives all names by reflection at
// each start.

import ArgumentParser
import Basics
import NodeKit
import PodNetwork

@main
struct Muster: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "muster",
    abstract:
      "Turn a few machines into a Kubernetes that survives the loss of one.",
    discussion: """
      On the first machine: muster init. There, muster add-node prints what to type on another \
      one: muster join. Three servers make it highly available.
      """,
    version: Version.program,
    // The parser appends "SUBCOMMANDS" to the name of each group.
    groupedSubcommands: [
      CommandGroup(
        name: "Cluster",
        subcommands: [
          Init.self, AddNode.self, Join.self, Leave.self, RemoveNode.self, Status.self,
          HealthCommand.self, Nodes.self, RoleCommand.self, Maintenance.self, WhatIfCommand.self,
          TokenCommand.self, UserCommand.self, DatastoreCommand.self,
        ]),
      CommandGroup(
        name: "Application",
        subcommands: [
          Kubectl.self, Config.self, Helm.self, HistoryCommand.self, UndoCommand.self, Images.self,
          VolumeCommand.self, Ctr.self,
        ]),
      CommandGroup(
        name: "Node",
        subcommands: [
          DoctorCommand.self, StartCommand.self, StopCommand.self, Reset.self,
          KubernetesCommand.self, AgentCommand.self, AgentOptionsCommand.self,
        ]),
      CommandGroup(
        name: "Configuration",
        subcommands: [
          GetCommand.self, SetCommand.self, UnsetCommand.self, Enable.self, Disable.self,
          PolicyCommand.self,
        ]),
      CommandGroup(
        name: "Rollout",
        subcommands: [
          UpgradeCommand.self, RestartCommand.self, RebootCommand.self, RolloutCommand.self,
        ]),
      CommandGroup(
        name: "Recovery",
        subcommands: [
          BackupCommand.self, RestoreCommand.self, RecoverCommand.self, Rejoin.self,
          RepairCommand.self, Fence.self, Bundle.self, ExamineLog.self, DigestDirectory.self,
          CopyDirectory.self,
        ]),
      CommandGroup(
        name: "Event log",
        subcommands: [
          Incidents.self, Events.self, Show.self, Diff.self, BlameCommand.self, WhyCommand.self,
          Bisect.self,
          Timeline.self, UI.self, ProviderCommand.self, ReplayCommand.self, Verify.self,
          Export.self,
          Import.self,
        ]),
      CommandGroup(
        name: "Other",
        subcommands: [APIServerProxy.self, CompletionCommand.self, VersionCommand.self]),
    ])

  /// The help that fits a screen of 24 lines.
  private static let overview = """
    OVERVIEW: \(configuration.abstract)

    USAGE: muster <subcommand>

      init          Make this machine a Kubernetes that runs pods.
      add-node      Print the command with which another machine joins.
      join          Join a cluster, as a server or with --worker.
      leave         Take this node out of its cluster.
      remove-node   Remove a node that left, or that is gone.
      status        Show the nodes, what is wrong, and what to type next.
      health        Exit with 0 only if everything works.

      kubectl       Run kubectl; muster config prints a kubeconfig.
      enable        Turn on add-ons, like the ingress.
      set           Change settings of the whole cluster.
      upgrade       Take every node to another Kubernetes, or another muster.
      backup        Save the cluster and its volumes; muster restore reads that.
      undo          Bring back what was deleted or changed.
      incidents     Show what went wrong, and why.
      doctor        Find the cause of a problem on this machine.

    All commands: muster help all      One command: muster help <subcommand>
    The manual:   /usr/share/doc/muster/manual

    """

  /// Puts a space before a time like `-15m`, or a range like `-15m..-5m`, so that the parser does
  /// not take it for an option.
  private static func escapedTime(_ argument: String) -> String {
    let isAgo =
      argument.hasPrefix("-") && argument.dropFirst().first?.isNumber == true
      && (argument.contains("..") || argument.last?.isLetter == true)
    return isAgo ? " " + argument : argument
  }

  /// Removes that space.
  static func unescapedTime(_ argument: String) -> String {
    argument.hasPrefix(" -") ? String(argument.dropFirst()) : argument
  }

  /// Returns the tree of commands that the parser needs. Building all of it, with the help of every
  /// command, takes a seventh of the time of `status`.
  private static func root(for name: String?) -> any AsyncParsableCommand.Type {
    let named = configuration.subcommands.first { $0.configuration.commandName == name }
    return named?.ownRoot ?? Muster.self
  }

  private static func run(_ command: any ParsableCommand) async throws {
    if (command as? any WaitsSilently)?.waitsSilently != true { Terminal.breakLongSilence() }
    do {
      if var command = command as? any AsyncParsableCommand { return try await command.run() }
      var command = command
      try command.run()
    } catch let refusal as APIError {
      guard let ending = command as? any AsksForAbsence, refusal.code == type(of: ending).absence,
        try await ending.wasThere()
      else { throw refusal }
      Terminal.noteUnchanged(escapedForDisplay(refusal.error))
    }
  }

  static func main() async {
    Terminal.prepare()
    if case let words = CommandLine.arguments, words.count == 3, words[1] == PolicyPlugin.argument {
      return await NetworkPluginCall(directory: words[2]).answer()
    }
    var warns = false
    do {
      var words = try CommandLineArguments.normalized(Array(CommandLine.arguments.dropFirst()))
      if [[], ["--help"], ["-h"], ["help"]].contains(words) { return Terminal.out(overview) }
      if words == ["help", "all"] { words = ["--help"] }
      if words == ["help", "settings"] { return Terminal.out(SetCommand.settingsHelp) }
      if words == ["--version"] { return Terminal.out(Version.program + "\n") }
      let command = try await root(for: words.first).asyncParseAsRoot(words.map(Self.escapedTime))
      warns = !(type(of: command) is any ReportsFaultTolerance.Type)
      try await run(command)
      if warns { Terminal.warn() }
      try Terminal.reportDamage()
    } catch {
      Terminal.exit(with: error, warns: warns)
    }
  }
}

/// `muster` with a single command.
private struct SingleCommandRoot<Command: ParsableCommand>: AsyncParsableCommand {
  static var configuration: CommandConfiguration {
    // `init` has a `--version` of its own.
    let version = Command.self == Init.self ? "" : Version.program
    return CommandConfiguration(
      commandName: "muster", version: version, subcommands: [Command.self])
  }
}

extension ParsableCommand {
  fileprivate static var ownRoot: any AsyncParsableCommand.Type { SingleCommandRoot<Self>.self }
}

/// A command that reports the fault tolerance itself. All others end with a warning while no node
/// can be lost.
protocol ReportsFaultTolerance {}
