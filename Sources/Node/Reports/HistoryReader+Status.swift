// `muster status` for a moment in the past. It adds what the log did not contain yet: later events
// record nodes that were already out of contact, and a running agent knows of nodes that no event
// records yet.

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
    let moment = selector == .head(back: 0) ? now : selector?.moment(now: now)
    var report = StatusReport(
      state, now: state.lastTime, observedHealth: nil, basis: .replayed,
      suspicions: log.map { Suspicion.all(state, in: $0) } ?? [:])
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
      report.addProblems(state, problems, hasLeader: hasLeader)
    }
    let text = try AnswerRenderer.status(report, format: format, on: screen)
    guard format == "pretty" else { return text }
    // The header already names the moment.
    let headerStart = text.firstRange(of: "\nas of index ")
    return screen.wrapped(header(state)) + text[..<(headerStart?.lowerBound ?? text.endIndex)]
      + (laterEvidence.leaderGap.map { screen.wrapped("\n\($0)\n") } ?? "")
  }
}

extension StatusReport {
  /// Adds problems that the log had not recorded yet.
  fileprivate mutating func addProblems(
    _ state: Cluster, _ newProblems: [NodeProblem], hasLeader: Bool
  ) {
    let unreachable = Set(newProblems.map(\.name))
    guard let leader = state.leader else { return }
    let silent = state.controlPlane.filter {
      unreachable.contains($0.name) || !hasLeader && $0.id != leader
    }
    var observation = Observation(recorded: state).without(silent.map(\.id))
    observation.hasLeader = hasLeader
    highAvailability = HighAvailability(
      state, observedHealth: ObservedHealth(observer: leader, observation: observation))
    highAvailability.observed = nil
    problems += newProblems
  }
}

extension HistoryReader.AgentStatus {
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
