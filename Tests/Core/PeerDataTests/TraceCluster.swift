import Raft

/// The nodes of a trace. It gives them turns and carries their messages.
struct TraceCluster {
  /// The ids count from 1.
  private(set) var nodes: [TraceNode] = []
  /// Messages to nodes that a later directive may add.
  private var earlyMessages: [PeerID: [QueuedMessage]] = [:]

  func node(_ id: PeerID) throws -> TraceNode {
    guard let node = find(id) else { throw TraceError("the trace has not added node \(id)") }
    return node
  }

  private func find(_ id: PeerID) -> TraceNode? { nodes.first { $0.machine.id == id } }

  mutating func add(_ template: NodeTemplate, makeLog: TracePlayer.MakeLog) throws {
    let id = PeerID(nodes.count + 1)
    let node = TraceNode(options: template.options(for: id), log: try makeLog(template.start, id))
    for message in earlyMessages.removeValue(forKey: id) ?? [] { node.enqueue(message) }
    nodes.append(node)
  }

  /// Queues the messages that the events send, and returns the events' lines.
  mutating func publish(_ events: [TraceEvent]) -> [String] {
    for message in events.flatMap(\.outgoing) {
      if let recipient = find(message.to) {
        recipient.enqueue(message)
      } else {
        earlyMessages[message.to, default: []].append(message)
      }
    }
    return events.flatMap { $0.text.split(separator: "\n").map(String.init) }
  }

  /// Lets each node do one unit of an activity. A single node's output has no heading.
  mutating func performOnce(_ activity: TraceNode.Activity, on ids: [PeerID]) throws -> [String] {
    if ids.count == 1 { return publish(try node(ids[0]).perform(activity)) }
    return try ids.flatMap { try turn(of: node($0), activity, units: 1) }
  }

  /// Cycles through all pairs of activity and node until every pair is idle.
  mutating func runUntilIdle(_ ids: [PeerID]) throws -> [String] {
    let chosen = ids.isEmpty ? nodes : try ids.map(node)
    let turns = TraceNode.Activity.allCases.flatMap { activity in chosen.map { ($0, activity) } }
    var lines: [String] = []
    // The limit turns a livelock of the core into a failure.
    for _ in 0..<1000 {
      let round = try turns.flatMap { try turn(of: $0, $1, units: $0.backlog(of: $1)) }
      if round.isEmpty { return lines }
      lines += round
    }
    throw TraceError("the nodes do not become idle")
  }

  private mutating func turn(
    of node: TraceNode, _ activity: TraceNode.Activity, units: Int
  ) throws -> [String] {
    guard units > 0 else { return [] }
    let events = try (0..<units).flatMap { _ in try node.perform(activity) }
    return ["> \(node.machine.id) \(activity.rawValue)"] + publish(events).map { "  " + $0 }
  }

  /// Delivers the waiting messages of `recipients`, then drops those of `unreachable`.
  mutating func flush(
    to recipients: [PeerID], droppingFor unreachable: [PeerID], kind: String?
  ) throws -> [String] {
    let matches = { (message: QueuedMessage) in kind == nil || message.kind == kind }
    var events = try recipients.map(node).flatMap {
      try $0.takeMessages(where: matches).flatMap($0.receive)
    }
    for id in unreachable {
      let lost =
        find(id)?.takeMessages { matches($0) && !$0.isLocal }
        ?? earlyMessages[id, default: []].filter(matches)
      earlyMessages[id]?.removeAll(where: matches)
      events += lost.map(TraceEvent.dropped)
    }
    return events.isEmpty ? ["no messages"] : publish(events)
  }
}
