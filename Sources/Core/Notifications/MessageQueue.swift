package import Basics
package import Membership

/// Decides which messages about incidents one channel still owes.
///
/// A message counts only once it is delivered, and the log gets the `record` afterwards. So a new
/// leader may repeat a message, but loses none.
package struct MessageQueue: Sendable {
  /// An incident that is shorter gives no message.
  package static let shortestIncident: Duration = .seconds(30)

  package private(set) var record: DeliveryRecord
  /// The incidents whose end was delivered, and which `record.through` has not passed yet.
  private var closed: Set<UInt64> = []
  /// Since when this node has seen each unplanned incident. Unlike its beginning, that needs no
  /// wall clock, and leaves the log the time to record an end.
  private var seen: [UInt64: Instant] = [:]
  private var incidents: [IncidentNews] = []
  /// The condition that fails while this channel does. Only its end can be delivered.
  private let ownCondition: String

  package init(_ record: DeliveryRecord, ownCondition: String) {
    self.record = record
    self.ownCondition = ownCondition
  }

  /// Goes on from what another leader has recorded, unless this node is further.
  package mutating func adopt(_ other: DeliveryRecord) {
    let known = Set(record.open).union(other.open).subtracting(closed)
    record.through = max(record.through, other.through)
    record.open = known.sorted()
  }

  /// Takes the incidents that are open, or have ended after `record.through`.
  package mutating func observe(_ current: [IncidentNews], at now: Instant) {
    incidents = current.filter { ($0.end?.index ?? .max) > record.through }
    let unplanned = incidents.filter { !$0.isPlanned }
    seen = Dictionary(unplanned.map { ($0.id, seen[$0.id] ?? now) }) { first, _ in first }
    let ids = Set(incidents.map(\.id))
    record.open.removeAll { !ids.contains($0) }
    closed.formIntersection(ids)
    advance()
  }

  /// Returns the next message, in the order in which the owner should read them.
  package func next(at now: Instant) -> OwnerMessage.News? {
    if let incident = owedEnds.first {
      return record.open.contains(incident.id) ? .ended(incident) : .passed(incident)
    }
    return incidents.first { incident in
      guard incident.end == nil, let since = seen[incident.id], !record.open.contains(incident.id)
      else { return false }
      // An alarm about a cause that is over would call the owner for nothing.
      return now - since >= Self.shortestIncident && incident.condition != ownCondition
        && !incident.isAbating
    }.map { .began($0) }
  }

  /// The open incidents that the owner knows of.
  package var announced: [IncidentNews] {
    incidents.filter { $0.end == nil && record.open.contains($0.id) }
  }

  /// Notes that the receiver has accepted a message.
  package mutating func noteDelivery(of news: OwnerMessage.News) {
    switch news {
    case .began(let incident): record.open = Set(record.open + [incident.id]).sorted()
    case .ended(let incident), .passed(let incident):
      record.open.removeAll { $0 == incident.id }
      closed.insert(incident.id)
      advance()
    case .test, .noQuorum: break
    }
  }

  /// The incidents whose end needs a message, by the index of that end.
  private var owedEnds: [IncidentNews] {
    incidents.filter { incident in
      guard let end = incident.end, end.isFinal, end.index > record.through,
        !closed.contains(incident.id)
      else { return false }
      let isWorthTelling = !incident.isPlanned && end.time - incident.began >= Self.shortestIncident
      return isWorthTelling || record.open.contains(incident.id)
    }.sorted { ($0.end?.index ?? 0, $0.id) < ($1.end?.index ?? 0, $1.id) }
  }

  private mutating func advance() {
    let ends = incidents.compactMap(\.end)
    let waiting = ends.filter { !$0.isFinal } + owedEnds.compactMap(\.end)
    let limit = waiting.map(\.index).min() ?? .max
    let settled = ends.map(\.index).filter { $0 < limit }
    record.through = max(record.through, settled.max() ?? 0)
  }
}
