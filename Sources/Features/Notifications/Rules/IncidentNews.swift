package import Basics
package import Membership
package import Projections

/// What messages need of a row of `muster incidents`, at one moment.
package struct IncidentNews: Equatable, Sendable {
  package var id: UInt64
  /// The index of the event that has ended it; nil while it is open.
  package var endIndex: UInt64?
  package var duration = Duration.zero
  /// False if it may have begun later.
  package var isBeginningExact = true
  package var impact: String
  package var cause: String
  /// Whether the owner should hear of it afterwards, if no message has told of it.
  package var isNotable = true
  /// The time since its last event.
  package var age = Duration.zero
  /// Its troubles, by the indexes of their first events, and of the last that made each worse.
  package var troubles: [UInt64: Trouble.Key] = [:]
  /// The row in the format of `muster incidents -o json`.
  package var row: JSONValue = .null

  package init(id: UInt64, impact: String, cause: String) {
    self.id = id
    self.impact = impact
    self.cause = cause
  }

  /// Takes a row as it is at that time.
  package init(_ incident: Incident, at now: Timestamp) {
    self.init(id: incident.id, impact: incident.impact, cause: incident.cause)
    endIndex = incident.endIndex
    duration = incident.duration(at: now)
    age = now - incident.lastTime
    isBeginningExact = incident.isBeginningExact
    isNotable =
      duration >= MessageQueue.delay && !incident.isPlanned(at: now)
      && incident.condition != Trouble.siteDeleted
      // A step back can hide a sleep of any length.
      || incident.condition == Trouble.clockSetBack
    troubles = incident.troubles.mapValues { $0.isNote ? Concern.noQuorum : $0.key }
    row = incident.document(at: now)
  }
}
