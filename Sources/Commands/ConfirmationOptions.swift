// Before a command changes the cluster, it shows the effects. If availability would be lost, a
// person has ten seconds to notice that this is the wrong machine. If data or pods would be lost,
// the command needs --yes.

import ArgumentParser
import Basics
import Glibc
import Membership
import NodeKit
import Platform
import Projections

struct ConfirmationOptions: ParsableArguments {
  @Flag(
    name: [.long, .customShort("y")],
    help: "Accept a loss of data or pods, and skip the countdown before one of availability.")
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
  ///   Otherwise the refusal of a loss, or of a departure with unknown effects.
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
    let mustKnow = !yes && Self.departures.contains(verb)
    let preview: Preview
    do {
      let limit = Duration.seconds(mayPause || mustKnow ? 15 : 5)
      preview = try await Self.retrying(for: .seconds(mustKnow ? 10 : 0)) {
        try await Self.preview(verb, target, force, agent, timeout: limit)
      }
    } catch  where mustKnow && !Self.isForCommand(error, agent) {
      let way = verb == "leave" ? ". To leave without the others: muster leave --local" : ""
      throw Self.unknownEffects(Self.reason(for: error) + way)
    } catch {
      try await Self.warnOfUnknownEffects(
        error, keeping: subject ?? target ?? "this node", mayPause: mayPause, agent)
      return true
    }
    let effects = preview.text.replacing("; nothing is changed)", with: ")")
    for line in effects.split(separator: "\n") { Terminal.note(String(line)) }
    if !yes { try preview.losses?.requireNone(orAdd: "--yes") }
    if mustKnow, preview.isUncertain == true {
      throw Self.unknownEffects("no API server answers")
    }
    if mayPause, preview.costsAvailability || warning != nil {
      try await Self.countDown(
        "This costs availability. Ctrl-C keeps \(subject ?? preview.subject)")
    }
    return true
  }

  /// The verbs after which a node has neither pods nor volumes in the cluster.
  private static let departures = ["leave", "fail", "remove", "arbiter"]

  /// Returns the refusal of a command whose losses are not known.
  static func unknownEffects(_ reason: String, flag: String = "--yes") -> Failure {
    Failure(
      "nothing was changed, since the effects are unknown: \(reason).\nnext: repeat "
        + "the command, or add \(flag) to accept any loss of data or pods", .timedOut)
  }

  /// Asks again while the agent says that it cannot tell yet, as after its start.
  private static func retrying(for limit: Duration, _ ask: () async throws -> Preview) async throws
    -> Preview
  {
    let clock = ContinuousClock()
    let deadline = clock.now + limit
    while true {
      do { return try await ask() } catch let error as APIError {
        guard error.exitStatus.mayPass, clock.now < deadline else { throw error }
        try await clock.sleep(for: .milliseconds(250))
      }
    }
  }

  private static func reason(for error: any Error) -> String {
    (error as? Failure)?.exitCode == .timedOut ? "the agent did not answer in time" : "\(error)"
  }

  private static func lacksAgent(_ error: any Error, _ agent: LocalAgent) -> Bool {
    error is NotRunning || access(agent.directory.socket, R_OK | W_OK) != 0
  }

  /// Returns whether the command itself meets the preview's error, and reports it in its own words.
  private static func isForCommand(_ error: any Error, _ agent: LocalAgent) -> Bool {
    lacksAgent(error, agent) || error is APIError && !error.exitStatus.mayPass
  }

  /// Says why there is no preview, and counts down if it may.
  /// - Throws: `error` in place of a countdown, if the command could not reach the agent either.
  private static func warnOfUnknownEffects(
    _ error: any Error, keeping subject: String, mayPause: Bool, _ agent: LocalAgent
  ) async throws {
    if mayPause, lacksAgent(error, agent) { throw error }
    if !mayPause, isForCommand(error, agent) { return }
    Terminal.note("warning: the effects are unknown: \(reason(for: error))")
    if mayPause {
      try await countDown("This may cost availability or data. Ctrl-C keeps \(subject)")
    }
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

  static func preview(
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

/// For the commands that drain a node for good.
struct BudgetOption: ParsableArguments {
  @Flag(help: "End its pods after half of --timeout, although a disruption budget forbids it.")
  var ignoreBudgets = false
}
