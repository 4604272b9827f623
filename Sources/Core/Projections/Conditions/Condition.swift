package import Basics

/// What is known of one id and subject.
package struct Condition: Hashable, Sendable {
  /// A restart of the only API server takes less.
  package static let defaultGracePeriod: Duration = .seconds(30)

  /// Whether it holds.
  package enum State: Hashable, Sendable {
    case holds
    /// It fails with that alert once it has been unknown for longer than the grace period.
    case unknown(Alert, since: Instant, gracePeriod: Duration)
    case fails(Alert)
  }

  /// The name of its `ConditionID`.
  package let id: String
  /// A node's name, an object's, or `cluster`.
  package let subject: String
  package var state: State

  /// Creates one that holds.
  package init(_ id: ConditionID, of subject: String) {
    self.id = id.name
    self.subject = subject
    state = .holds
  }

  /// Creates one that fails.
  package init(failing alert: Alert) {
    id = alert.condition ?? alert.kind
    subject = alert.subject ?? Alert.wholeCluster
    state = .fails(alert)
  }

  /// Creates one that is unknown.
  package init(unknown alert: Alert, since: Instant, gracePeriod: Duration = defaultGracePeriod) {
    self.init(failing: alert)
    state = .unknown(alert, since: since, gracePeriod: gracePeriod)
  }

  /// Nil unless it is unknown.
  package var unknownSince: Instant? {
    if case .unknown(_, let since, _) = state { since } else { nil }
  }

  /// Returns its alert if it fails, or has been unknown for too long.
  package func failure(at now: Instant) -> Alert? {
    switch state {
    case .holds: nil
    case .unknown(let alert, let since, let gracePeriod): now - since >= gracePeriod ? alert : nil
    case .fails(let alert): alert
    }
  }

  /// Returns it as the successor of earlier ones. What was unknown before keeps its time.
  package func following(_ earlier: [Condition]) -> Condition {
    guard case .unknown(let alert, let since, let gracePeriod) = state else { return self }
    let times = earlier.filter { $0.id == id && $0.subject == subject }.compactMap(\.unknownSince)
    return Condition(unknown: alert, since: times.min() ?? since, gracePeriod: gracePeriod)
  }
}
