// The incidents that the timeline draws. Planned work is left out.

package import Basics
import Membership
import Projections

/// Keeps the incidents of a live page up to date.
package struct TimelineIncidents: Sendable {
  private var reader: IncidentReader?
  private var sent: JSONValue?

  package init() {}

  /// Returns all incidents of the page; nil if they are the same as at the last call.
  package mutating func update(_ history: EventHistory, at now: Timestamp) throws -> JSONValue? {
    guard history.head >= history.first else { return nil }
    let before = TimelinePage.first(of: history.first...history.head) - 1
    if reader == nil { reader = try IncidentReader(history, after: before) }
    try reader?.read(history)
    reader?.forget(endedThrough: before)
    let current = Self.document((reader?.incidents ?? []).sorted { $0.began < $1.began }, at: now)
    defer { sent = current }
    return current == sent ? nil : current
  }

  /// Returns the incidents that lasted into the time of some events.
  static func all(of history: EventHistory, _ range: ClosedRange<UInt64>) throws -> JSONValue {
    guard range.upperBound <= history.head else { return [] }
    func time(_ index: UInt64) throws -> Timestamp { try history.event(at: index).envelope.time }
    let incidents = try history.incidents(from: time(range.lowerBound), to: time(range.upperBound))
    return document(incidents, at: try time(history.head))
  }

  private static func document(_ incidents: [Incident], at now: Timestamp) -> JSONValue {
    .objects(incidents.filter { !$0.isPlanned(at: now) }) { incident in
      [
        ("id", .number(incident.id)), ("from", .number(incident.began.milliseconds)),
        ("to", incident.ended.map { .number($0.milliseconds) } ?? .null),
        ("began", .string(incident.beginning)), ("lasted", .string(incident.lasted)),
        ("impact", .string(incident.impact)),
        ("cause", .string(incident.cause)), ("endedBy", .string(incident.endedBy)),
        (
          "down",
          .objects(incident.absences) {
            [
              ("node", .string($0.node.description)), ("from", .number($0.from.milliseconds)),
              ("to", $0.to.map { .number($0.milliseconds) } ?? .null),
            ]
          }
        ),
      ]
    }
  }
}
