package import Membership
package import Projections

/// The last problems that each node reported. A value; its caller passes the time.
package struct ComponentAlerts: Sendable {
  /// The time between two reports, in nanoseconds. A report counts for three times as long.
  package static let interval: UInt64 = 5_000_000_000
  private static let alertLimit = 12
  private var reports: [NodeID: (alerts: [Alert], at: UInt64)] = [:]

  package init() {}

  package mutating func note(_ alerts: [Alert], from node: NodeID, at now: UInt64) {
    let shown = alerts.prefix(Self.alertLimit).map { sent in
      var alert = Alert(
        kind: Alert.kubernetes, node: sent.node.flatMap { NodeID($0) }?.description,
        text: escapedForDisplay(String(sent.text.prefix(2000)), keeping: "\n"),
        fix: escapedForDisplay(String(sent.fix.prefix(500))))
      if sent.probe?.isWellFormed == true { alert.probe = sent.probe }
      return alert
    }
    reports[node] = shown.isEmpty ? nil : (shown, now)
  }

  mutating func current(at now: UInt64) -> [Alert] {
    reports = reports.filter { now < $0.value.at + 3 * Self.interval }
    return reports.sorted { $0.key < $1.key }.flatMap(\.value.alerts)
  }
}
