// Explains why the cluster is or is not highly available: the last change, and who votes.

import Basics
import Membership
import Projections

extension Why {
  static func availability(
    _ history: EventHistory, _ state: Cluster, _ past: PastAvailability, _ option: String
  ) throws -> Why {
    let available = HighAvailability(state)
    let then = HighAvailability(state, past: past)
    var verdict = ["high-availability: \(then.answer)", then.sentence]
    verdict += past.troubles.map(\.trouble).filter(\.limitsAvailability).map(\.sentence)
    let change = try history.lastChange(ofAvailabilityAtOrBefore: state.lastIndex)
    if let change {
      verdict.append(
        "what can be lost has been so since index \(change.index) "
          + "(\(change.envelope.time.rfc3339)), as recorded")
    }
    if state.voters.count < 3 {
      let more = 3 - state.controlPlane.count
      verdict.append(
        "\(counted(state.voters.count, "node")) of \(state.controlPlane.count) in the control plane"
          + (state.voters.count == 1 ? " votes" : " vote")
          + (more > 0
            ? "; three must: join \(counted(more, "more server"))"
            : "; three must vote"))
    }
    var citations: [Citation] = [(change?.index, "the last change of what can be lost")]
    // The loss that has a sentence of its own.
    var describedLoss: UInt64?
    if available.isHighlyAvailable, let change,
      let gap = try history.outage(endedBy: change)
    {
      verdict.append(gap.words)
      verdict += try history.detectionDelay(loss: gap.loss, back: change)
      describedLoss = gap.loss.index
      citations.append((gap.loss.index, "high availability ended here"))
      citations.append((change.index, "high availability was back here"))
    }
    if !available.isHighlyAvailable {
      // How many nodes may fail can change again after high availability is lost.
      let loss = try history.lastChange(ofAvailabilityAtOrBefore: state.lastIndex) {
        $0.isHighlyAvailable && !$1.isHighlyAvailable
      }
      if let loss {
        verdict.append(
          "the cluster was highly available until index \(loss.index) "
            + "(\(loss.envelope.time.rfc3339)), as recorded")
        verdict += try history.detectionDelay(loss: loss)
        describedLoss = loss.index
        citations.append((loss.index, "high availability ended here"))
      } else if history.first == 1 {
        verdict.append("the cluster has never been highly available, as recorded")
      }
    }
    verdict += try history.lossSummary(before: describedLoss, through: state.lastIndex, option)
    if let gap = try history.lastGap(through: state) {
      verdict.append(gap.sentence)
      citations.append((gap.index, "the first event after a silence"))
    }
    citations += try votes(history, state, available)
    return try Why(history, verdict: verdict, citing: citations, depth: 1)
  }

  /// Returns since when each voter votes and, if it matters, what last changed the set of voters.
  private static func votes(
    _ history: EventHistory, _ state: Cluster, _ available: HighAvailability
  ) throws -> [Citation] {
    var citations: [Citation] = []
    if !available.isHighlyAvailable {
      let vote = try history.last(
        atOrBefore: state.lastIndex,
        types: EventType.changing(.datastoreRoles)
      ) { $0.changesVoters }
      citations.append((vote?.index, "the last change of who votes"))
    }
    let roles = try history.roleOrigins(of: state.voters, atOrBefore: state.lastIndex)
    for voter in state.nodes(.voter) {
      citations.append((roles[voter.id] ?? voter.joinIndex, "\(voter.name) votes from here on"))
      let trouble = state.troubles[Trouble.Key(Trouble.server, of: voter.name)]
      citations.append((trouble?.index, "the trouble of \(voter.name) is recorded here"))
      if voter.isSuspected {
        let suspected = try history.lastSuspicion(of: voter.id, before: state.lastIndex + 1)
        citations.append((suspected, "\(voter.name) does not count from here on"))
      }
    }
    return citations
  }
}

extension EventHistory {
  /// Returns when high availability was lost and for how long, if `change` restored it.
  fileprivate func outage(
    endedBy change: RecordedEvent,
  ) throws -> (loss: RecordedEvent, words: String)? {
    guard change.index > first, try knowsState(at: change.index - 1),
      !HighAvailability(try state(at: change.index - 1)).isHighlyAvailable,
      let loss = try lastChange(
        ofAvailabilityAtOrBefore: change.index - 1,
        where: { $0.isHighlyAvailable && !$1.isHighlyAvailable })
    else { return nil }
    let lost = loss.envelope.time
    let back = change.envelope.time
    let begin = try beginning(of: loss)
    return (
      loss,
      "high availability was lost at \(Why.position(loss.index, lost)) and was back at "
        + "\(Why.position(change.index, back)): for "
        + "\(roundedDuration(back - begin)), "
        + (begin == lost ? "as recorded" : "counted from \(begin.rfc3339)")
    )
  }

  /// Returns when a loss began that an event records.
  private func beginning(of loss: RecordedEvent) throws -> Timestamp {
    switch loss.envelope.event {
    case .trouble(.began(let trouble)): trouble.since
    case .nodeSuspected where try knowsState(at: loss.index):
      loss.envelope.time - (try state(at: loss.index).policy.suspectDelay)
    default: loss.envelope.time
    }
  }

  /// Describes the delay between a loss of contact and its record, since a node is judged only
  /// after a while. Empty if the loss has another cause.
  fileprivate func detectionDelay(loss: RecordedEvent, back: RecordedEvent? = nil) throws
    -> [String]
  {
    if case .trouble(.began(let trouble)) = loss.envelope.event {
      return ["the loss at index \(loss.index) began earlier, at \(trouble.since.rfc3339)"]
    }
    guard case .nodeSuspected(let suspected) = loss.envelope.event,
      try knowsState(at: loss.index)
    else { return [] }
    let state = try state(at: loss.index)
    let name = state.name(of: suspected.node)
    let silence = formattedDuration(state.policy.suspectDelay)
    var words =
      "the loss at index \(loss.index) was recorded after \(silence) of silence or more: "
      + "\(name) was out of contact that much earlier"
    if let back, case .nodeRecovered(let recovered) = back.envelope.event {
      let state = try self.state(at: back.index)
      let delay = state.policy.recoverDelay
      words +=
        "; its end after \(formattedDuration(delay)) of contact or more: "
        + "\(state.name(of: recovered.node)) was back that much earlier"
    }
    return [words]
  }

  /// Describes how often high availability was lost before an event, or at all, and names the
  /// command that lists all losses. Empty if it was never lost. Only the newest events are
  /// searched.
  fileprivate func lossSummary(
    before loss: UInt64?, through index: UInt64, _ option: String
  ) throws -> [String] {
    let (all, start) = try losses(through: loss.map { $0 - 1 } ?? index)
    let isWhole = start == 1
    guard loss != nil || !isWhole || !all.isEmpty else { return [] }
    let place = loss.map { "before index \($0)" } ?? "up to index \(index)"
    let since = isWhole ? "" : ", from index \(start) on,"
    guard let last = all.last else {
      return [
        "\(place)\(since) high availability was never lost, as recorded"
          + (isWhole ? "" : "; earlier losses are listed by: \(Self.listCommand)\(option)")
      ]
    }
    let often = all.count == 1 ? "once, " : "\(all.count) times, the last time "
    return [
      "\(place)\(since) high availability was lost \(often)at "
        + "\(Why.position(last.index, last.envelope.time)), as recorded; all losses are listed by: "
        + Self.listCommand + option
    ]
  }

  private static let listCommand = "muster bisect --scan --expect ha.highAvailability=yes"

  /// Returns, for each node, the newest event that gave it its datastore role.
  fileprivate func roleOrigins(
    of nodes: [NodeID], atOrBefore index: UInt64
  ) throws -> [NodeID: UInt64] {
    var origins: [NodeID: UInt64] = [:]
    try readBackwards(from: index, types: EventType.changing(.datastoreRoles)) { events in
      for recorded in events.reversed() {
        for node in nodes where origins[node] == nil && recorded.assigns(node) {
          origins[node] = recorded.index
        }
      }
      return origins.count < nodes.count
    }
    return origins
  }
}

/// Formats a duration in its two largest units: `2 min 26 s`, `3 d 4 h`.
func roundedDuration(_ duration: Duration) -> String {
  let milliseconds = duration.wholeMilliseconds
  guard milliseconds >= 1000 else { return "\(max(0, milliseconds)) ms" }
  var rest = milliseconds / 1000
  var parts: [(count: Int64, unit: String)] = []
  for (seconds, unit) in [(86_400, "d"), (3600, "h"), (60, "min"), (1, "s")] as [(Int64, String)] {
    if rest >= seconds || !parts.isEmpty { parts.append((rest / seconds, unit)) }
    rest %= seconds
  }
  return parts.prefix(2).filter { $0.count > 0 }.map { "\($0.count) \($0.unit)" }
    .joined(separator: " ")
}

extension RecordedEvent {
  /// Whether the event changes who votes.
  fileprivate var changesVoters: Bool {
    switch envelope.event.roleChange {
    case .begins?: true
    case .assigned(_, let joint)?: joint
    case .settled?, nil: false
    }
  }

  /// Whether the event assigns or revokes a node's datastore role.
  func assigns(_ node: NodeID) -> Bool {
    if case .clusterRecovered = envelope.event { return concerns(node) }
    guard case .assigned(let assignments, _)? = envelope.event.roleChange else { return false }
    return assignments.contains { $0.node == node }
  }
}
