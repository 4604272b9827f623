// Selects events by index, type, node, actor and time.

package import Basics
package import Membership

/// A range of indexes and further conditions; an event matches if all hold.
package struct EventFilter: Hashable, Sendable {
  /// The first and the last index.
  package var from: UInt64
  package var to: UInt64
  /// The types that match; all if it is empty.
  package var types: Set<EventType>
  /// A node that the event is about, by name or id, in lower case as names are recorded.
  package var node: String?
  /// The whole actor (`root@n1`), the part before or after the `@`, or an invitation's id.
  package var actor: String?
  /// The first and the last recorded time, both inclusive.
  package var since: Timestamp?
  package var until: Timestamp?
  /// Whether it leaves out the successful backups of claims with an interval of their own.
  package var hidesRoutine: Bool = false
  /// The only indexes that match; nil for all.
  var indexes: Set<UInt64>?

  package init(
    from: UInt64 = 1, to: UInt64 = .max, types: Set<EventType> = [], node: String? = nil,
    actor: String? = nil, since: Timestamp? = nil, until: Timestamp? = nil
  ) {
    self.from = from
    self.to = to
    self.types = types
    self.node = node?.lowercased()
    self.actor = actor
    self.since = since
    self.until = until
  }

  /// Whether every event in the range matches, apart from routine ones.
  var matchesAll: Bool {
    types.isEmpty && node == nil && actor == nil && since == nil && until == nil && indexes == nil
  }

  /// Whether an event matches. The states around it provide the names of nodes.
  func matches(_ recorded: RecordedEvent, before: Cluster, after: Cluster) -> Bool {
    let envelope = recorded.envelope
    guard recorded.index >= from, recorded.index <= to else { return false }
    if hidesRoutine, case .setup(.volume(let event)) = envelope.event, event.isRoutine {
      return false
    }
    if let indexes, !indexes.contains(recorded.index) { return false }
    if let since, envelope.time < since { return false }
    if let until, envelope.time > until { return false }
    if !types.isEmpty, !types.contains(envelope.event.type) { return false }
    if let actor = actor?.lowercased() {
      let name = NodeID(envelope.actor).map { after.name(of: $0) }
      let recorded = envelope.actor.lowercased()
      guard
        recorded == actor || name == actor
          || recorded.split(separator: "@").contains(actor[...])
          || recorded == "token \(actor)"
      else { return false }
    }
    guard let node else { return true }
    return envelope.event.nodes.contains { id in
      id.description == node || before.name(of: id) == node || after.name(of: id) == node
    }
  }
}
