import Membership
import NodeKit

/// A command, and the laws that it must keep whichever of its calls goes wrong:
///
/// 1. It ends wholly done or wholly undone, and reports success only if it is done.
/// 2. The same command again finishes it.
/// 3. A call that keeps failing lets it succeed only if the call is listed as dispensable.
/// 4. Its error says what to type: the same command, or commands and flags that muster has. Where
///    only another command goes on, it names that one.
///
/// The laws know nothing of the command. They compare with what an undisturbed run leaves.
struct ActLaws: Sendable, CustomStringConvertible {
  typealias Command = @Sendable () async throws -> Void

  let description: String
  var servers = 3
  var workers = 0
  /// Parts of the names of calls that the command does without.
  var dispensable: [String] = []
  /// Returns whether the command has stopped at a place from which `advised` goes on.
  var isHalfway: @Sendable (FakeAgents) -> Bool = { _ in false }
  /// The command that its error has to name there, and what that command does.
  var advisedCommand: String?
  var advised: @Sendable (FakeAgents) async throws -> Void = { _ in }
  /// Checks the result beyond what the picture of the site shows.
  var isSafe: @Sendable (FakeAgents) -> Bool = { _ in true }
  /// Prepares the machines, and returns the command.
  let prepare: @Sendable (FakeAgents) async throws -> Command

  private struct Run {
    let agents: FakeAgents
    let command: Command
    let before: [String]
    let error: APIError?
  }

  private func run(disturbing disturbance: (call: Calls.Call, fault: Calls.Fault)?) async throws
    -> Run
  {
    let agents = FakeAgents(servers: servers, workers: workers)
    let command = try await prepare(agents)
    let before = agents.picture
    agents.calls.begin(disturbing: disturbance)
    defer { agents.calls.end() }
    do { try await command() } catch {
      return Run(
        agents: agents, command: command, before: before, error: APIError(describing: error))
    }
    return Run(agents: agents, command: command, before: before, error: nil)
  }

  /// Returns the broken laws, and the number of disturbances.
  func check() async throws -> (violations: [String], disturbances: Int) {
    let reference = try await run(disturbing: nil)
    let goal = reference.agents.picture
    if let error = reference.error { return (["fails undisturbed: \(error)"], 0) }
    guard goal != reference.before, isSafe(reference.agents) else { return (["has no effect"], 0) }

    var violations: [String] = []
    var disturbances = 0
    for call in reference.agents.calls.made {
      for fault in call.faults {
        let found = try await check(call, fault, goal: goal)
        violations += found.map { "\($0), if \(call) \(fault)" }
        disturbances += 1
      }
    }
    return (violations, disturbances)
  }

  private func check(_ call: Calls.Call, _ fault: Calls.Fault, goal: [String]) async throws
    -> [String]
  {
    let left = try await run(disturbing: (call, fault))
    guard let error = left.error else {
      let isNeeded = fault == .keepsFailing && !dispensable.contains { call.name.contains($0) }
      if isNeeded { return ["succeeds without a call that it needs"] }
      return isDone(left.agents, goal) ? [] : ["claims success with \(left.agents.picture)"]
    }

    var violations: [String] = []
    let needed = isHalfway(left.agents) ? advisedCommand : nil
    if let fault = Advice(in: error.error).fault(needing: needed) {
      violations.append("\(fault): \(error)")
    }
    try await left.agents.settle()
    if left.agents.picture != left.before, !isDone(left.agents, goal), !isHalfway(left.agents) {
      violations.append("stops halfway with \(left.agents.picture)")
    }

    // The operator may be quicker than the agents, so this needs a run that has not settled.
    let repeated = try await run(disturbing: (call, fault))
    var answer = "success"
    do {
      try await isHalfway(repeated.agents) ? advised(repeated.agents) : repeated.command()
    } catch {
      answer = "\(error)"
    }
    try await repeated.agents.settle()
    if !isDone(repeated.agents, goal) {
      violations.append("is not finished by a repetition: \(answer)")
    }
    return violations
  }

  private func isDone(_ agents: FakeAgents, _ goal: [String]) -> Bool {
    agents.picture == goal && isSafe(agents)
  }
}
