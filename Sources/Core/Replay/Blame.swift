// For each current fact: which event set it, when, and who caused it. Each fact says where to find
// the event.

package import Basics
import Membership

/// A fact and the event that set it.
package struct Blame: Sendable {
  package var fact: Fact
  package var origin: EventLine

  /// Returns the facts at or below `path` (all if it is empty) as of an index.
  /// - Parameter effects: whether to describe what each event changed, which takes folding the
  ///   history around it.
  /// - Throws: `HistoryQueryError` if no fact has that path.
  package static func lines(
    _ history: EventHistory, at index: UInt64, path: String, effects: Bool = false
  ) throws -> [Blame] {
    let state = try history.state(at: index)
    let path = Facts.normalized(path)
    let facts = Facts(state, under: path).all
    guard !facts.isEmpty else {
      throw missingFactError(of: path, state)
    }
    var search = OriginSearch(of: facts, history: history, state: state, index: index)
    let origins = try facts.map { try search.origin(of: $0) }
    let indexes = Set(origins.compactMap { $0 }.filter { $0 >= history.first })
    let lines =
      effects
      ? try history.lines(at: indexes) : try history.plainLines(at: indexes, names: state)
    return zip(facts, origins).compactMap { fact, origin in
      origin.flatMap { lines[$0] }.map { Blame(fact: fact, origin: $0) }
    }
  }

  /// Returns why there is nothing at a path: the node is gone, or no such path exists.
  private static func missingFactError(of path: String, _ state: Cluster) -> HistoryQueryError {
    let gone = state.departed.last {
      path == "nodes.\($0.name)" || path.hasPrefix("nodes.\($0.name).")
    }
    if let gone, state.node(named: gone.name) == nil {
      return HistoryQueryError(
        "nothing is known at the path \(quoted(path)): \(gone.name) is no member, "
          + "\(gone.how.words) at index \(gone.index). See: muster why \(gone.name)")
    }
    return HistoryQueryError(
      "nothing is known at the path \(quoted(path)). Nearest: "
        + "\(Facts(state).nearestPaths(path, parts: true)); muster blame without a path lists all")
  }

  package static func text(_ lines: [Blame]) -> String {
    let width = lines.map { "\($0.fact.path) = \($0.fact.value)".count }.max() ?? 0
    return lines.map { line in
      let envelope = line.origin.recorded.envelope
      let fact = "\(line.fact.path) = \(line.fact.value)"
      return EventText.printable(
        EventText.padded(fact, min(width, 60))
          + "  \(line.origin.recorded.index)  \(envelope.time.rfc3339)  \(line.origin.actor)  "
          + envelope.event.type.name
          + (envelope.reason.isEmpty ? "" : "  (reason: \(envelope.reason))")) + "\n"
    }.joined()
  }

  package static func document(_ lines: [Blame]) -> JSONValue {
    let facts = JSONValue.objects(lines) {
      [
        ("path", .string($0.fact.path)), ("value", .string($0.fact.value)),
        ("origin", $0.origin.document),
      ]
    }
    return .answer([("facts", facts)])
  }
}

/// An aspect of a node for which the state holds no event index.
enum NodeAspect: CaseIterable {
  case role, suspicion, loss

  private static let roleTypes = EventType.changing(.datastoreRoles)

  /// The types of event that can change it.
  fileprivate var types: Set<EventType> {
    switch self {
    case .role: Self.roleTypes
    case .suspicion: [.nodeSuspected, .nodeRecovered, .nodeDemoted, .nodeLeft, .clusterRecovered]
    case .loss: [.replicaLost, .replicaRefetched, .nodeDemoted, .clusterRecovered]
    }
  }
}

private struct Question: Hashable {
  var aspect: NodeAspect
  var node: NodeID
}

/// Finds the events that set the facts of one state.
private struct OriginSearch {
  let history: EventHistory
  let state: Cluster
  let index: UInt64
  /// What must be looked up in the log; answered together, at the first use.
  private var questions: Set<Question> = []
  private var answers: [Question: UInt64]?
  /// The nodes whose record fields will be asked for.
  private var recordNodes: Set<NodeID> = []
  private var recordOrigins: [NodeID: [RecordField: UInt64]]?
  /// The paths of the facts about availability that will be asked for.
  private var availabilityPaths: Set<String> = []
  /// Their origins, computed at the first use.
  private var availability: [String: UInt64]?
  /// The origins of all changed settings, computed at the first use.
  private var settings: [String: UInt64]?

  /// - Parameter facts: the facts whose origins will be asked for.
  init(of facts: [Fact], history: EventHistory, state: Cluster, index: UInt64) {
    self.history = history
    self.state = state
    self.index = index
    for fact in facts {
      switch fact.origin {
      case .aspect(let aspect, let node): questions.insert(Question(aspect: aspect, node: node))
      case .record(_, let node): recordNodes.insert(node)
      case .availability: availabilityPaths.insert(fact.path)
      default: break
      }
    }
  }

  /// Returns the index of the event that set a fact; nil if this history does not reach back to it.
  mutating func origin(of fact: Fact) throws -> UInt64? {
    switch fact.origin {
    case .index(let index): return index
    case .newest(let types): return try history.last(atOrBefore: index, types: types)?.index
    case .availability:
      if availability == nil { availability = try availabilityOrigins() }
      return availability?[fact.path]
    case .memberCount: return try memberCountOrigin()
    case .listing: return try history.lastChange(ofListing: state)
    case .setting:
      if settings == nil { settings = try history.policyOrigins(state) }
      return settings?[fact.path] ?? 1
    case .aspect(let aspect, let node):
      if answers == nil { answers = try answerQuestions() }
      return answers?[Question(aspect: aspect, node: node)] ?? state.node(node)?.joinIndex
    case .record(let field, let node):
      if recordOrigins == nil {
        let members = recordNodes.compactMap { state.node($0) }
        recordOrigins = try history.recordOrigins(of: members, atOrBefore: index)
      }
      return recordOrigins?[node]?[field] ?? state.node(node)?.joinIndex
    }
  }

  private func memberCountOrigin() throws -> UInt64? {
    // The state finds a departed node by its key, not by its id.
    let departures = Dictionary(state.departed.map { ($0.node, $0.index) }) { first, _ in first }
    return try history.last(atOrBefore: index, types: EventType.changing(.members)) { recorded in
      // A node that had already left does not change the count when it is removed or replaced.
      switch recorded.envelope.event {
      case .nodePromoted, .nodeDemoted: false
      case .nodeRemoved(let removed): departures[removed.node] == recorded.index
      case .nodeReplaced(let replaced): departures[replaced.node] != recorded.index
      case .clusterRecovered(let recovered): !recovered.lost.isEmpty
      default: true
      }
    }?.index
  }

  /// Answers all questions in one pass backwards.
  private func answerQuestions() throws -> [Question: UInt64] {
    var pending = questions
    var answers: [Question: UInt64] = [:]
    // Events that ended a suspicion or a loss by ending the node's role.
    var ends: [Question: UInt64] = [:]
    let types = Set(pending.map(\.aspect)).reduce(into: Set()) { $0.formUnion($1.types) }
    let firstJoin = pending.compactMap { state.node($0.node)?.joinIndex }.min() ?? 1
    try history.readBackwards(from: index, downTo: firstJoin, types: types) { events in
      for recorded in events.reversed() {
        for aspect in NodeAspect.allCases where aspect.types.contains(recorded.envelope.event.type)
        {
          for node in recorded.envelope.event.nodes {
            let question = Question(aspect: aspect, node: node)
            guard pending.contains(question), aspect != .role || recorded.assigns(node)
            else { continue }
            switch recorded.envelope.event.type {
            case .nodeDemoted, .nodeLeft, .clusterRecovered: ends[question] = recorded.index
            case .nodeSuspected, .replicaLost:
              answers[question] = ends[question] ?? recorded.index
              pending.remove(question)
            default:
              answers[question] = recorded.index
              pending.remove(question)
            }
          }
        }
      }
      return !pending.isEmpty
    }
    return answers
  }

  /// A value that never changes is sought through the whole log, so each search takes only the
  /// events that can change its values.
  private func availabilityOrigins() throws -> [String: UInt64] {
    let searches = Dictionary(grouping: availabilityPaths) { path -> Set<EventType> in
      switch path {
      case "ha.voters", "ha.standbys": EventType.changing(.datastoreRoles)
      case "ha.quorumHeld", "ha.healthyVoters": EventType.changing([.datastoreRoles, .health])
      default: EventHistory.availabilityTypes
      }
    }
    var origins: [String: UInt64] = [:]
    for (types, paths) in searches {
      let changes = try history.lastChanges(
        atOrBefore: index, types: types,
        of: { Facts.availability($0).filter { paths.contains($0.path) } },
        where: { before, after in zip(before, after).filter { $0 != $1 }.map(\.0.path) },
        until: { found, _ in found.count == paths.count })
      for (path, change) in changes { origins[path] = change.index }
    }
    return origins
  }
}
