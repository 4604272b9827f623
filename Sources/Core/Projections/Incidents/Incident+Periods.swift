// The signs of an incident, as its story tells them.

package import Basics
package import Membership

extension Incident {
  /// The time in which one thing was wrong.
  package struct Period: Sendable {
    package var from: Timestamp
    /// The event that recorded it.
    package var index: UInt64
    package var text: String
    /// Nil while it lasts.
    package var end: (time: Timestamp, index: UInt64, text: String)?
  }

  /// Its signs, by their beginnings.
  package var periods: [Period] {
    let began = began
    // A beginning that nobody saw is not before the one that a witness saw.
    return signs.sorted { (max($0.since, began), $0.index) < (max($1.since, began), $1.index) }
      .map { sign in
        Period(
          from: max(sign.since, began), index: sign.index,
          text: sign.text + doubt(about: sign),
          end: sign.end.map { ($0.time, $0.index, sign.ending) })
      }
  }

  /// Returns a remark if a sign's beginning is not known.
  private func doubt(about sign: Sign) -> String {
    if sign.hasUnknownBeginning { return " (the exact time is unknown)" }
    // A leader that has just started knows nothing of the time before its election.
    let wasFoundAfterOutage = signs.contains { note in
      note.covers(sign) && note.end.map { $0.time <= sign.since + .seconds(1) } == true
    }
    return sign.isSilence && wasFoundAfterOutage ? " (perhaps since the outage began)" : ""
  }

  /// The times in which its machines were silent or off.
  package var absences: [(node: NodeID, from: Timestamp, to: Timestamp?)] {
    signs.filter { $0.kind == .machine && ($0.isSilence || $0.isNote) }.compactMap { sign in
      sign.trouble.node.map { ($0, max(sign.since, began), sign.end?.time) }
    }
  }

  /// The namespaces of its dead or deleted sites, sorted.
  package var siteNamespaces: [String] {
    let sites = signs.filter { [Trouble.site, Trouble.siteDeleted].contains($0.condition) }
    let names = sites.map { $0.trouble.key.subject.split(separator: "/") }.filter { $0.count == 2 }
    return Set(names.map { String($0[0]) }).sorted()
  }

  /// Whether one of its signs is about backups.
  package var isAboutBackups: Bool { signs.contains(where: \.isAboutBackups) }
}

extension Sign {
  /// How it ended.
  fileprivate var ending: String {
    switch kind {
    case .machine where type == .clusterRecovered:
      "the cluster went on without \(trouble.key.subject)"
    case .machine: "\(subject) \(recovery)"
    case .outage where condition == Trouble.writes: "writes resumed"
    case .outage:
      trouble.node == nil ? "the cluster has a quorum again" : "\(subject) has a leader again"
    case .alert: "cleared: \(text)"
    }
  }
}
