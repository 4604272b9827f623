package import Membership

/// What fails `muster health` and has no other trouble in the log. With these, the log has a
/// trouble whenever `health` keeps failing. It knows nothing of planned work: the log's rule does.
package struct HealthFailures: Sendable {
  /// The time between two looks.
  package static let interval: Duration = .seconds(30)
  /// At how many looks in a row something must fail. Starts and changes of roles fail at fewer.
  private static let looks = 3
  /// The assertions that no absent node and no other alert makes fail.
  private static let independent = ["history", "clocks", "space"]

  /// At how many looks in a row each has failed.
  private var counts: [Trouble.Key: Int] = [:]
  /// What the log should record.
  package private(set) var alerts: [Alert] = []

  package init() {}

  /// Takes the next look.
  /// - Parameter known: The conditions that fail, and are recorded by themselves.
  package mutating func take(
    _ health: Health, _ cluster: Cluster, _ observation: Observation, alerts known: [Alert]
  ) {
    let open = cluster.troubles.open.map(\.trouble)
    let servesAPI = Verdict(cluster, observation).servesAPI
    var found =
      servesAPI ? [] : [Alert(health: Trouble.api, "no API server of Kubernetes is ready")]
    for assertion in health.assertions where !assertion.holds {
      let whole = Alert(
        health: Trouble.health, "muster health waits for \(assertion.what): \(assertion.detail)")
      if assertion.id == "agent" {
        // Without an answer, nothing is known to have ended.
        found += [whole] + alerts.filter { $0.condition != Trouble.api }
        break
      } else if Self.independent.contains(assertion.id) {
        found.append(Alert(health: "health-\(assertion.id)", assertion.detail))
      } else if let parts = assertion.alerts {
        guard servesAPI || assertion.id != "kubernetes" else { continue }
        found += parts.filter { part in !open.contains { $0.isCause(of: part, in: cluster) } }
      } else if !Self.hasServerTrouble(open, known) {
        found.append(whole)
      }
    }
    let before = counts
    counts = [:]
    alerts = []
    for var alert in found where counts[alert.key] == nil {
      let count = before[alert.key, default: 0] + 1
      counts[alert.key] = count
      // The message about an outage must come within two minutes.
      let looks = alert.condition == Trouble.api ? Self.looks - 1 : Self.looks
      alert.age = Self.interval * (looks - 1)
      // A new leader must not end what its predecessor has recorded.
      if count >= looks || cluster.troubles[alert.key] != nil { alerts.append(alert) }
    }
  }

  /// The assertions that fail as a whole are all about the servers.
  private static func hasServerTrouble(_ open: [Trouble], _ known: [Alert]) -> Bool {
    open.contains { [Trouble.server, Trouble.writes, Alert.datastore].contains($0.key.condition) }
      || known.contains { !$0.isAboutKubernetes && $0.kind != Alert.predecessor }
  }
}

extension Trouble {
  /// Returns whether it says already that the node of an alert does not work.
  fileprivate func isCause(of alert: Alert, in cluster: Cluster) -> Bool {
    followsFromAbsence && key != alert.key && node == cluster.node(named: alert.key.subject)?.id
  }
}
