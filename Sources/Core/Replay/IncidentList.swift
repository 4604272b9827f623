// What `muster incidents` prints for a period.

package import Basics
import Membership
package import Projections

/// The incidents of a period, with what the log cannot know about it.
package struct IncidentList: Sendable {
  package let incidents: [Incident]
  /// The number of planned ones that are left out.
  package let omitted: Int
  /// Whether servers of the period were too old to record trouble.
  package let isIncomplete: Bool
  private let now: Timestamp

  /// - Parameter now: the time up to which the history is known to be complete.
  package init(
    _ history: EventHistory, from: Timestamp?, to: Timestamp?, withPlanned: Bool, now: Timestamp
  ) throws {
    let all = try history.incidents(from: from, to: to)
    incidents = all.filter { withPlanned || !$0.isPlanned(at: now) }
    omitted = all.count - incidents.count
    let start = try from.map { try history.firstIndex($0) - 1 } ?? 0
    let end = try to.map { try history.firstIndex($0) - 1 } ?? history.head
    // Servers may have gone back to an older release in between.
    isIncomplete = try [start, end].contains {
      try !history.state(at: min(max($0, history.first), history.head)).recordsTrouble
    }
    self.now = now
  }

  /// The table; empty if there is no incident.
  package var text: String {
    guard !incidents.isEmpty else { return "" }
    let rows = incidents.map { incident in
      [
        "\(incident.id)", incident.beginning, incident.lasted,
        incident.impact + (incident.isPlanned(at: now) ? " (planned)" : ""),
        escapedForDisplay(Self.shortened(incident.cause)),
        incident.endedBy ?? (incident.remainingSymptom == nil ? "-" : "a symptom lasts"),
      ].map(EventText.printable)
    }
    return TextTable(header: ["ID", "BEGAN", "LASTED", "IMPACT", "CAUSE", "ENDED BY"], rows: rows)
      .render()
  }

  /// Leaves out the middle of a long cause, since an error's reason is at its end. The story has
  /// the whole text.
  private static func shortened(_ cause: String) -> String {
    let text = cause.unicodeScalars
    return text.count <= 100 ? cause : "\(String(text.prefix(57)))...\(String(text.suffix(40)))"
  }

  package var document: JSONValue {
    .answer([
      ("asOf", .string(now.rfc3339)), ("complete", .bool(!isIncomplete)),
      ("incidents", .array(incidents.map { $0.document(at: now) })),
    ])
  }
}

extension Incident {
  /// Its beginning, with `after` if no server saw it.
  var beginning: String { (isBeginningExact ? "" : "after ") + began.rfc3339 }

  /// Like `4m10s`, `up to 3h` or `open`.
  var lasted: String {
    ended.map { (isBeginningExact ? "" : "up to ") + "\(Age(duration(at: $0)))" } ?? "open"
  }
}
