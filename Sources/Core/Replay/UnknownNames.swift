// Errors for unknown names. They list the known ones.

import Basics
import Membership

extension HistoryQueryError {
  /// Creates the error for a node that never existed.
  init(unknownNode name: String, in state: Cluster) {
    let here = state.nodes.map(\.name)
    let gone = Set(state.departed.map(\.name)).subtracting(here).sorted()
    self.init(
      "the log knows no node \(quoted(name)) up to index \(state.lastIndex); there are: "
        + abbreviatedList(here, near: name)
        + (gone.isEmpty ? "" : "; departed: \(abbreviatedList(gone, near: name))"), .refused)
  }
}

extension Cluster {
  /// Whether a current or departed node has this name or id.
  package func knows(_ name: String) -> Bool {
    let text = name.lowercased()
    return nodes.contains { $0.name == text || $0.id.description == text }
      || departed.contains { $0.matches(text) }
  }
}

extension EventHistory {
  /// Returns the names of the nodes at the end; empty if that state is unknown.
  package func nodeNames() throws -> [String] {
    try knowsState(at: head) ? state(at: head).nodes.map(\.name) : []
  }

  /// Checks that the node of a filter exists.
  /// - Throws: `HistoryQueryError` with the known nodes.
  package func check(_ filter: EventFilter) throws {
    guard let node = filter.node else { return }
    if try knowsState(at: head) {
      let state = try state(at: head)
      if !state.knows(node) { throw HistoryQueryError(unknownNode: node, in: state) }
    } else if NodeID(node) == nil {
      throw HistoryQueryError(
        "no node's name is known: \(unknownStateReason), or ask by id, which -o json prints",
        .damaged)
    }
  }

  /// Explains why a filter found nothing, in particular if its actor never did anything.
  package func emptyResultReason(_ filter: EventFilter) throws -> String {
    let range = "\(max(filter.from, first))..\(min(filter.to, head))"
    let nothing =
      filter.from > min(filter.to, head)
      ? "no event lies in that time" : "no event of \(range) matches"
    guard let actor = filter.actor else { return nothing }
    let state = try knowsState(at: head) ? state(at: head) : Cluster()
    var actors: Set<String> = []
    var occurs = false
    try forEachEvent(from: first, through: head) { recorded in
      let name = recorded.envelope.actor
      actors.insert(NodeID(name).map { state.name(of: $0) } ?? name)
      occurs = EventFilter(actor: actor).matches(recorded, before: state, after: state)
      return !occurs
    }
    if occurs { return nothing }
    // Joining nodes act under their invitation, so there may be many such actors.
    let actorNames =
      actors.filter { !$0.hasPrefix("token ") }.sorted()
      + actors.filter { $0.hasPrefix("token ") }.sorted().map { "\"\($0)\"" }
    return "nobody called \(quoted(actor)) ever acted here; these did: "
      + actorNames.prefix(20).joined(separator: " ") + (actorNames.count > 20 ? " and others" : "")
  }
}

/// Lists all names or, if there are more than 20, those nearest to the one asked for.
func abbreviatedList(_ names: [String], near asked: String) -> String {
  guard names.count > 20 else { return names.joined(separator: " ") }
  let near = nearest(asked, in: names).prefix(10)
  return near.joined(separator: " ") + " and \(names.count - near.count) others"
}
