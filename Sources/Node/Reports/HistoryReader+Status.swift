// `muster status` for a moment in the past. It adds what the log did not contain yet: later events
// record nodes that were already out of contact, and a running agent knows of nodes that no event
// records yet.

import AgentAPI
import Basics
package import EventHistory
package import Membership
package import Projections

extension HistoryReader {
  /// Returns the text of `status` for a moment.
  /// - Parameters:
  ///   - state: the state in the log at that moment.
  ///   - selector: how the moment was specified; the newest state stands for the present.
  ///   - format: a format of `muster status`.
  ///   - screen: where the text is shown.
  package func status(
    _ state: Cluster, at selector: Selector?, format: String, on screen: Screen = .pipe
  ) async throws -> String {
    let isPresent = if case .head? = selector { state.lastIndex == history.head } else { false }
    let moment = isPresent ? now : selector?.moment(now: now)
    var facts = StatusFacts(state, now: state.lastTime, observedHealth: nil, basis: .replayed)
    facts.suspicions = log.map { Suspicion.all(state, in: $0) } ?? [:]
    let instant = max(moment ?? state.lastTime, state.lastTime)
    let laterEvidence = try history.laterEvidence(of: state, at: instant)
    var problems = laterEvidence.unreachableVoters.map { node, event in
      NodeProblem(
        name: state.name(of: node), recorded: nil,
        observed: "already out of contact, as recorded at index \(event.index) "
          + "(\(event.envelope.time.rfc3339))")
    }
    var hasLeader = true
    if state.lastIndex == history.head, moment != nil, let live = await status() {
      hasLeader = live.hadLeader(at: instant, now: now)
      problems += live.problems(at: instant, now: now, hasLeader: hasLeader)
    }
    if !problems.isEmpty {
      facts.laterFindings = StatusFacts.LaterFindings(problems: problems, hasLeader: hasLeader)
    }
    let text = try AnswerRenderer.status(StatusReport(facts), format: format, on: screen)
    guard format == "pretty" else { return text }
    // The header already names the moment.
    let headerStart = text.firstRange(of: "\nas of index ")
    return screen.wrapped(header(state)) + text[..<(headerStart?.lowerBound ?? text.endIndex)]
      + (laterEvidence.leaderGap.map { screen.wrapped("\n\($0)\n") } ?? "")
  }
}

extension StatusAnswer {
  var agentName: String { answeredBy ?? "the agent" }

  /// Returns whether the agent was in contact with a leader at that moment.
  fileprivate func hadLeader(at moment: Timestamp, now: Timestamp) -> Bool {
    leader != nil
      || sinceLeaderMilliseconds.map { now - .milliseconds($0) >= moment } ?? false
  }

  /// Returns the nodes that were out of contact at that moment, according to the agent.
  fileprivate func problems(
    at moment: Timestamp, now: Timestamp, hasLeader: Bool
  ) -> [NodeProblem] {
    guard hasLeader else {
      return [
        NodeProblem(name: agentName, recorded: nil, observed: "it was not in contact with a leader")
      ]
    }
    guard leader != nil else { return [] }
    return nodes.filter { uncounted.contains($0.name) }.compactMap { node in
      let contactAge = Duration.milliseconds(node.contactMilliseconds ?? .max)
      guard now - moment < contactAge else { return nil }
      return NodeProblem(
        name: node.name, recorded: nil,
        observed: "already out of contact, according to \(agentName)")
    }
  }
}
