import ArgumentParser
import Basics
import Kubernetes
import Membership
import NodeKit
import Projections
import Replay

struct WhatIfCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "what-if",
    abstract: "Show what a change would lead to, without making it.",
    discussion: """
      Name one change: remove NODE, leave NODE, promote NODE, demote NODE, fail NODE,NODE, reboot \
      NODE, maintenance NODE, join 2 voters, join 3 workers, lose-zone DOMAIN, set KEY=VALUE, \
      unset KEY. The answer follows the same rules as the cluster. Exit code 3 if the quorum or \
      the last copy of the log or the objects is or would be lost.

      Examples:

        muster what-if remove n2
        muster what-if fail n1,n3
        muster what-if join 2 voters
      """)

  @OptionGroup var origin: HistoryOrigin
  @OptionGroup var moment: AtOption
  @OptionGroup var output: OutputOptions
  @Argument(
    help: ArgumentHelp("The change to simulate.", valueName: "change"), completion: .changes)
  var words: [String]

  private func simulate(_ change: WhatIfChange, onPast state: Cluster, _ reader: HistoryReader)
    async throws -> WhatIf
  {
    let past = try await reader.past(of: state, at: moment.at)
    let isAsRecorded = past.observation == Observation(recorded: state)
    return try WhatIf(
      change, on: state, observation: isAsRecorded ? nil : past.observation,
      basis: "as recorded at index \(state.lastIndex)"
        + (past.doubt.map { " (at best: \($0))" } ?? ""))
  }

  /// Returns what happens to the volumes of the lost nodes. It asks about several nodes at once.
  private static func volumeSteps(of finding: WhatIf, _ reader: HistoryReader) async -> [String] {
    await withTaskGroup(of: (Int, [String]).self) { group in
      var steps = [[String]](repeating: [], count: finding.lostNodes.count)
      for (place, node) in finding.lostNodes.enumerated() {
        // The client has eight connections, and a request that waits for one uses up its time.
        if place >= 8, let (done, found) = await group.next() { steps[done] = found }
        group.addTask { (place, await volumeSteps(on: node, of: finding, reader)) }
      }
      for await (done, found) in group { steps[done] = found }
      return steps.flatMap(\.self)
    }
  }

  private static func volumeSteps(on node: String, of finding: WhatIf, _ reader: HistoryReader)
    async -> [String]
  {
    var steps: [String] = []
    do {
      let claims = try await reader.claims(on: node)
      if !claims.isEmpty { steps.append(WhatIf.warning(of: shortList(claims), on: node)) }
    } catch {
      steps.append("WARNING: the agent does not say whether \(node) has volumes: \(error)")
    }
    guard let stake = await reader.stake(on: node) else { return steps }
    let isVoid = finding.losesQuorum && stake.contains("muster restores")
    return steps + [isVoid ? "\(stake), but only once there is a quorum again" : stake]
  }

  /// Simulates the change on what the running agent observes, or on what is recorded for a chosen
  /// moment.
  func run() async throws {
    let reader = try await origin.open()
    let change = try WhatIfChange(words)
    let state = try moment.state(reader)
    var finding =
      if moment.at == nil, let observed = try await reader.observation() {
        try WhatIf(
          change, on: state, observation: observed.observation,
          basis: "as \(observed.observer) sees it at index \(state.lastIndex)")
      } else {
        try await simulate(change, onPast: state, reader)
      }
    if moment.at == nil { finding.steps += await Self.volumeSteps(of: finding, reader) }
    if moment.at == nil, let (verb, nodes) = change.endsPods(losing: finding.lostNodes) {
      for node in nodes {
        finding.steps += await reader.drainWarnings(verb, of: node).map { "note: \($0)" }
      }
    }
    var exitCode = finding.exitCode
    if moment.at == nil, exitCode == .success, case .leave(let node) = change {
      do {
        if let refusal = try await reader.refusalToLeave(of: node) {
          finding.steps.insert("REFUSED without --force: \(refusal)", at: 0)
          exitCode = .dangerous
        }
      } catch {
        finding.steps.append("WARNING: the agent does not say whether \(node) may leave: \(error)")
      }
    }
    output.print(finding.text, finding.document)
    if exitCode != .success { throw ExitCode(exitCode) }
  }
}

extension WhatIfChange {
  /// Returns the verb of a change that ends the pods of some nodes, and their names.
  fileprivate func endsPods(losing lost: [String]) -> (verb: String, nodes: [String])? {
    switch self {
    case .fail, .loseZone: ("fail", lost)
    case .leave(let node): ("leave", [node])
    case .remove(let node), .removeNode(let node, _, _): ("remove", [node])
    case .reboot(let nodes): ("reboot", nodes)
    default: nil
    }
  }
}
