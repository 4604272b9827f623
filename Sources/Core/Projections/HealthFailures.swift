package import Membership

/// What fails `muster health` and has no other trouble in the log. With these, the log has a
/// trouble whenever `health` keeps failing.
package struct HealthFailures: Sendable {
  /// The time between two looks.
  package static let interval: Duration = .seconds(30)
  /// At how many looks in a row something must fail. Starts and changes of roles fail at fewer.
  private static let looks = 3
  /// The assertions that no absent node and no other alert makes fail.
  private static let independent = ["history", "clocks", "space"]

  /// For each condition, at how many looks in a row it has failed.
  private var counts: [String?: Int] = [:]
  /// What the log should record.
  package private(set) var alerts: [Alert] = []

  package init() {}

  /// Takes the next look.
  /// - Parameter known: The conditions that fail, and are recorded by themselves.
  package mutating func take(
    _ health: Health, _ cluster: Cluster, _ observation: Observation, alerts known: [Alert]
  ) {
    let open = cluster.troubles.open.map(\.trouble)
    let failing = health.assertions.filter { !$0.holds }
    var found = failing.filter { Self.independent.contains($0.id) }.map {
      Self.alert("health-\($0.id)", $0.detail)
    }
    let isAtWork = cluster.apiServers.allSatisfy { server in
      open.contains { $0.node == server.id && $0.isPlanned }
    }
    if !Verdict(cluster, observation).servesAPI, !isAtWork {
      found.append(Self.alert("api", "no API server of Kubernetes is ready"))
    } else if !Self.explainsFailure(open, known), cluster.setup.openRollout?.isMoving != true,
      // Each of the other assertions depends on those before it.
      let first = failing.first(where: { !Self.independent.contains($0.id) })
    {
      found.append(Self.alert("health", "muster health waits for \(first.what): \(first.detail)"))
    }
    let before = counts
    counts = [:]
    for alert in found { counts[alert.condition] = before[alert.condition, default: 0] + 1 }
    // A new leader must not end what its predecessor has recorded.
    alerts = found.filter { alert in
      counts[alert.condition, default: 0] >= Self.looks
        || open.contains { $0.key.condition == alert.condition }
    }
  }

  private static func explainsFailure(_ open: [Trouble], _ known: [Alert]) -> Bool {
    let causes = [Trouble.server, Trouble.worker, Trouble.writes, Alert.datastore]
    return open.contains { $0.isPlanned || causes.contains($0.key.condition) }
      || known.contains(where: \.failsHealth)
  }

  private static func alert(_ condition: String, _ text: String) -> Alert {
    var alert = Alert(ConditionID(stringLiteral: condition), text: text, fix: "muster health")
    alert.age = interval * (looks - 1)
    return alert
  }
}

extension Alert {
  fileprivate var failsHealth: Bool {
    kind == Self.kubernetes || !isAboutKubernetes && kind != Self.predecessor
  }
}
