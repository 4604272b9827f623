package import Basics
package import PlainText
package import Projections

/// What messages need of a row of `muster incidents`, at one moment.
package struct IncidentNews: Equatable, Sendable {
  /// How an incident has ended.
  package struct End: Equatable, Sendable {
    /// The event that records it.
    package var index: UInt64
    package var time: Timestamp
    /// Like `n2 came back`.
    package var reason: String
    /// Until then, late signs may open the incident again.
    package var isFinal: Bool = true

    package init(index: UInt64, time: Timestamp, reason: String) {
      self.index = index
      self.time = time
      self.reason = reason
    }
  }

  package var id: UInt64
  package var began: Timestamp
  /// False if `began` is only the last time at which all is known to have been well.
  package var isBeginningExact: Bool = true
  /// Nil while it is open.
  package var end: End?
  package var impact: String
  package var cause: String
  /// The name of the condition whose failure is the cause.
  package var condition: String = ""
  /// What to type; may be empty.
  package var fix: String = ""
  package var isPlanned: Bool = false
  /// Whether its cause has just ended, and only symptoms keep it open.
  package var isAbating: Bool = false
  /// The row in the format of `muster incidents -o json`.
  package var row: JSONValue = .null

  package init(id: UInt64, began: Timestamp, impact: String, cause: String) {
    self.id = id
    self.began = began
    self.impact = impact
    self.cause = cause
  }
}

extension IncidentNews {
  /// Takes a row as it is at that time.
  package init(_ incident: Incident, at now: Timestamp) {
    self.init(
      id: incident.id, began: incident.began, impact: incident.impact, cause: incident.cause)
    if let index = incident.endIndex, let time = incident.ended {
      end = End(index: index, time: time, reason: incident.endedBy ?? "")
      end?.isFinal = incident.isFinal(at: now)
    }
    isBeginningExact = incident.isBeginningExact
    isAbating = incident.isAbating(at: now)
    condition = incident.condition
    fix = incident.fix
    isPlanned = incident.isPlanned(at: now)
    row = incident.document(at: now)
  }
}
