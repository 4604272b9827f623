// The command line. Every command asks the local agent over its admin socket and makes no decisions
// itself. Results go to standard output, everything else to standard error.
//
// Every command sets its `commandName`; without it the parser derives all names by reflection at
// each start.

import ArgumentParser
import NodeOptions

@main
struct Muster: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "muster",
    abstract:
      "A Kubernetes control plane that survives the loss of a node: members, votes, objects.",
    discussion: """
      On the first machine: muster init. There, muster add-node prints what to type on another \
      one: muster join. Three control-plane nodes make it highly available.
      """,
    version: Version.program,
    groupedSubcommands: [
      CommandGroup(
        name: "A node",
        subcommands: [
          Init.self, Join.self, Leave.self, StartCommand.self, StopCommand.self, Reset.self,
          AgentCommand.self, KubernetesCommand.self, Config.self,
        ]),
      CommandGroup(
        name: "The cluster",
        subcommands: [
          Status.self, HealthCommand.self, Nodes.self, AddNode.self, RemoveNode.self, Fence.self,
          RoleCommand.self, TokenCommand.self, Maintenance.self, UserCommand.self,
          DatastoreCommand.self,
        ]),
      CommandGroup(
        name: "All nodes at once",
        subcommands: [
          Enable.self, Disable.self, GetCommand.self, SetCommand.self, UnsetCommand.self,
          PolicyCommand.self,
          UpgradeCommand.self, RestartCommand.self, RebootCommand.self, RolloutCommand.self,
        ]),
      CommandGroup(
        name: "What happened",
        subcommands: [
          Events.self, Show.self, Diff.self, BlameCommand.self, WhyCommand.self, Bisect.self,
          Timeline.self, UI.self, ProviderCommand.self,
        ]),
      CommandGroup(
        name: "What if, and is it right",
        subcommands: [
          WhatIfCommand.self, Replay.self, Verify.self, Export.self, Import.self, Bundle.self,
        ]),
      CommandGroup(
        name: "Trouble",
        subcommands: [
          DoctorCommand.self, RecoverCommand.self, Rejoin.self, RepairCommand.self,
          BackupCommand.self, RestoreCommand.self, ExamineLog.self,
        ]),
      CommandGroup(
        name: "Other", subcommands: [Kubectl.self, APIServerProxy.self, VersionCommand.self]),
    ])

  /// Puts a space before a time like `-15m`, or a range like `-15m..-5m`, so that the parser does
  /// not take it for an option.
  private static func escapedTime(_ argument: String) -> String {
    let isAgo =
      argument.hasPrefix("-") && argument.dropFirst().first?.isNumber == true
      && (argument.contains("..") || "smhd".contains(argument.last ?? " "))
    return isAgo ? " " + argument : argument
  }

  /// Removes that space.
  static func unescapedTime(_ argument: String) -> String {
    argument.hasPrefix(" -") ? String(argument.dropFirst()) : argument
  }

  static func main() async {
    Terminal.prepare()
    var warns = false
    do {
      let words = try CommandLineArguments.normalized(Array(CommandLine.arguments.dropFirst()))
      var command = try await asyncParseAsRoot(words.map(Self.escapedTime))
      warns = !(type(of: command) is any ReportsFaultTolerance.Type)
      if var command = command as? any AsyncParsableCommand {
        try await command.run()
      } else {
        try command.run()
      }
      if warns { Terminal.warn() }
      try Terminal.reportDamage()
    } catch {
      Terminal.exit(with: error, warns: warns)
    }
  }
}

/// A command that reports the fault tolerance itself. All others end with a warning while no node
/// can be lost.
protocol ReportsFaultTolerance {}
