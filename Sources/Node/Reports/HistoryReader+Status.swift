// `muster status` for a moment in the past, and what a running agent adds to the history: it knows
// of the time after the last event.

import Basics
package import Membership
package import Projections
package import Replay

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
    var facts = StatusFacts(state, now: state.lastTime, observedHealth: nil, basis: .replayed)
    facts.suspicions = log.map { Suspicion.all(state, in: $0) } ?? [:]
    facts.past = try await past(of: state, at: selector)
    let text = try AnswerRenderer.status(StatusReport(facts), format: format, on: screen)
    guard format == "pretty" || format == "wide" else { return text }
    // The header already names the moment.
    let headerStart = text.firstRange(of: "\nas of ")
    return screen.wrapped(header(state)) + text[..<(headerStart?.lowerBound ?? text.endIndex)]
  }

  /// Returns what held at a moment, by the history and by the running agent.
  /// - Parameters:
  ///   - state: the state in the log at that moment.
  ///   - selector: how the moment was specified. With a running agent, `HEAD` is the present.
  package func past(of state: Cluster, at selector: Selector?) async throws -> PastAvailability {
    let now = now
    let isPresent =
      if case .head? = selector { state.lastIndex == history.head && position != nil } else {
        false
      }
    guard let moment = isPresent ? now : selector?.moment(now: now) else {
      return try history.past(of: state)
    }
    var later = try history.laterEvidence(for: state.lastIndex...state.lastIndex)
    let lastEvent = try history.event(at: history.head).envelope.time
    if moment >= lastEvent - LaterEvidence.blindTime {
      if let live = await status() {
        live.add(to: &later, in: state, after: lastEvent, now: self.now)
      } else {
        later.add(LaterEvidence.Gap(from: lastEvent + Trouble.delay, to: .endOfTime))
      }
    }
    return PastAvailability(state, at: max(moment, state.lastTime), later)
  }

  /// Returns what the running agent sees now that a question's answer from the log may lack.
  /// - Parameter question: as `muster why` takes it.
  package func present(concerning question: String, recorded: Why) async -> [String] {
    guard let live = await status() else { return [] }
    let view = "as \(live.agentName) sees it"
    let isStale = "no quorum is in its reach, so nothing newer is recorded here"
    guard !Why.isAboutAvailability(question) else {
      let answer = live.highAvailability ? "yes" : "no"
      guard recorded.verdict.first != "high-availability: \(answer)" || !live.quorumHeld else {
        return []
      }
      return [
        "high-availability now: \(answer), \(view)" + (live.quorumHeld ? "" : "; \(isStale)")
          + ". The log, which does not know of that yet, says:"
      ]
    }
    guard live.quorumHeld else { return ["now, \(view): \(isStale)"] }
    return live.problems(ofNode: question.lowercased()).map { "now, \(view): \($0)" }
  }
}

extension Timestamp {
  fileprivate static let endOfTime = Timestamp(milliseconds: .max)
}

extension StatusAnswer {
  var agentName: String { answeredBy ?? "the agent" }

  /// Adds what the agent knows of the time that the log does not cover yet.
  fileprivate func add(
    to later: inout LaterEvidence, in state: Cluster, after lastEvent: Timestamp, now: Timestamp
  ) {
    guard leader != nil else {
      let loss = sinceLeaderMilliseconds.map { now - .milliseconds($0) }
      return later.add(
        LaterEvidence.Gap(from: loss ?? lastEvent, to: .endOfTime, isOutage: loss != nil))
    }
    for node in nodes where uncounted.contains(node.name) {
      let silence = node.contactMilliseconds.map { Duration.milliseconds($0) }
      guard let id = NodeID(node.id), silence.map({ $0 >= .seconds(1) }) != false else { continue }
      let since = silence.map { now - $0 } ?? lastEvent
      later.add(observed: Trouble(of: id, in: state, .silent, since: since))
    }
  }

  /// Returns what is wrong with the node of that name or id, in sentences.
  fileprivate func problems(ofNode name: String) -> [String] {
    guard let node = nodes.first(where: { $0.name == name || $0.id == name }),
      node.state != "left"
    else { return [] }
    var sentences = (datastore?.problems ?? []).filter { $0.node == node.name }.map(\.text)
    sentences += troubles.filter { $0.node == node.name }.compactMap(\.observed).map {
      "\(node.name): \($0)"
    }
    if node.status == NodeRow.Status.notReady.rawValue {
      sentences.append("\(node.name) is not ready" + (node.reason.map { ": \($0)" } ?? ""))
    }
    return sentences
      + (alerts ?? []).filter { $0.node == node.id || $0.subject == node.name }.map(\.text)
  }
}
