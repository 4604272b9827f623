import ArgumentParser
import Basics
import Lifecycle
import Membership
import NodeKit
import Platform

struct RepairCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "repair",
    abstract: "Report what is wrong with a node's log, and repair it.",
    discussion: """
      Without --yes nothing is changed. With it, a damaged log is set aside as log.damaged-TIME \
      and never deleted, and a new one begins with the events that can be proven. The agent then \
      has no vote until it has fetched the rest from the other servers.

      While the agent runs, the command says why the nodes find no leader although they are there, \
      as after disks were restored from older copies. With --accept-loss --yes they go on with the \
      newest log that one of them has: events that only missing nodes have are lost for good. \
      Unlike muster recover, that needs a majority, and all nodes stay members.

      Examples:

        muster repair
        muster repair --yes
      """)

  @OptionGroup var agent: LocalAgent
  @Flag(help: "Carry out the repair.") var yes = false
  @Flag(
    help: """
      Without another server: give up the events after the damage, for good.
      """)
  var keepPrefix = false
  @Flag(
    help: """
      While the agent runs and no leader can be found: go on with the newest log that is there, \
      and lose what only missing nodes have.
      """)
  var acceptLoss = false

  func run() async throws {
    try agent.directory.requireNode()
    // An agent that does not run is an error only with --accept-loss.
    let stalledElection =
      acceptLoss
      ? try await agent.client.stalledElection()
      : (try? await agent.client.stalledElection()) ?? nil
    if let (reason, remedy) = stalledElection {
      Terminal.out(reason + "\n")
      guard acceptLoss, yes else {
        Terminal.note(acceptLoss ? "With --yes it happens: \(remedy)" : remedy)
        throw ExitCode(.damaged)
      }
      return Terminal.out(try await agent.client.acceptLoss())
    }
    guard !acceptLoss else {
      throw Failure("nothing was given up: the nodes can elect a leader without that")
    }
    let repair = try Repair(of: agent.directory)
    Terminal.out(repair.text)
    guard yes else {
      Terminal.note(repair.advice)
      throw ExitCode(repair.exitCode)
    }
    if repair.isSound { return Terminal.note(repair.advice) }
    let aside = try repair.perform(keepsPrefix: keepPrefix)
    Terminal.note("the old log is in \(aside); start the agent: \(agent.directory.startCommand)")
  }
}
