// Before a command changes the cluster, it shows the effects. If availability would be lost, a
// person has ten seconds to notice that this is the wrong machine.

import AgentAPI
import ArgumentParser
import Basics
import Glibc
import Membership
import NodeFiles
import Platform
import Projections

struct ConfirmationOptions: ParsableArguments {
  @Flag(
    name: [.long, .customShort("y")],
    help: "Skip the countdown before a change that costs availability.")
  var yes = false
  @Flag(help: "Only show what would happen.")
  var dryRun = false

  /// Shows the effects of a command on standard error, or why they are unknown.
  ///
  /// The countdown runs only if standard error is a terminal, where somebody can read it. A script
  /// started from a terminal goes on after ten seconds without any input.
  /// - Parameters:
  ///   - verb: the change, as in `muster what-if`.
  ///   - target: what it changes; nil for this node.
  ///   - force: for `leave` and `remove-node`, whether it is forced.
  ///   - subject: what Ctrl-C preserves; nil for the target.
  ///   - warning: a danger that the effects do not show. It starts the countdown, too.
  /// - Returns: whether the command should go on; false after a dry run.
  /// - Throws: in a dry run, why the effects are unknown, or the exit code of `muster what-if`.
  func shouldProceed(
    _ verb: String, _ target: String?, force: Bool? = nil, keeping subject: String? = nil,
    warning: String? = nil, _ agent: LocalAgent
  ) async throws -> Bool {
    if let warning { Terminal.note("warning: \(warning)") }
    if dryRun {
      try await Self.printPreview(verb, target, force: force, agent)
      return false
    }
    let mayPause = !yes && isatty(STDERR_FILENO) == 1
    let preview: Preview
    do {
      let limit = Duration.seconds(mayPause ? 15 : 5)
      preview = try await Self.preview(verb, target, force, agent, timeout: limit)
    } catch {
      try await Self.warnOfUnknownEffects(
        error, keeping: subject ?? target ?? "this node", mayPause: mayPause, agent)
      return true
    }
    let effects = preview.text.replacing("; nothing is changed)", with: ")")
    for line in effects.split(separator: "\n") { Terminal.note(String(line)) }
    let costs = preview.costsAvailability || warning != nil
    if mayPause, costs || preview.isUncertain == true {
      let risk = costs ? "This costs availability" : Self.unknownRisk
      try await Self.countDown("\(risk). Ctrl-C keeps \(subject ?? preview.subject)")
    }
    return true
  }

  private static let unknownRisk = "This may cost availability or data"

  /// Says why there is no preview, and counts down if it may.
  /// - Throws: `error` in place of a countdown, if the command could not reach the agent either.
  private static func warnOfUnknownEffects(
    _ error: any Error, keeping subject: String, mayPause: Bool, _ agent: LocalAgent
  ) async throws {
    let lacksAgent = error is NotRunning || access(agent.directory.socket, R_OK | W_OK) != 0
    if lacksAgent, mayPause { throw error }
    // The command itself follows at once, and reports these two in its own words.
    let isRefusal = error is APIError && !error.exitStatus.mayPass
    if !mayPause, lacksAgent || isRefusal { return }
    let isLate = (error as? Failure)?.exitCode == .timedOut
    let reason = isLate ? "the agent did not answer in time" : "\(error)"
    Terminal.note("warning: the effects are unknown: \(reason)")
    if mayPause { try await countDown("\(unknownRisk). Ctrl-C keeps \(subject)") }
  }

  /// Prints the effects for a dry run.
  /// - Throws: why they are unknown, or the exit code of `muster what-if`.
  static func printPreview(
    _ verb: String, _ target: String?, force: Bool? = nil, _ agent: LocalAgent
  ) async throws {
    let preview = try await preview(verb, target, force, agent, timeout: .seconds(30))
    Terminal.out(preview.text)
    if preview.exitCode != .success { throw ExitCode(preview.exitCode) }
  }

  private static func preview(
    _ verb: String, _ target: String?, _ force: Bool?, _ agent: LocalAgent, timeout: Duration
  ) async throws -> Preview {
    let route = API.whatIf.with(.suppose, verb).with(.node, target).with(.force, force)
    return try await agent.client.call(route.with(.format, "json"), timeout: timeout)
  }

  /// Ctrl-C ends this process, and a script around it, before anything was requested.
  static func countDown(_ reason: String) async throws {
    let warning = "\(reason); --yes does not wait."
    Terminal.note(Terminal.coloured(warning, .yellow, on: STDERR_FILENO))
    for left in (1...10).reversed() {
      Terminal.showStatus("going on in \(left) s")
      try await ContinuousClock().sleep(for: .seconds(1))
    }
    Terminal.showStatus("")
  }
}
