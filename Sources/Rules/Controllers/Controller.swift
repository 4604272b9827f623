/// A pure function from the log and the cached objects to a list of changes.
///
/// A controller says in every pass all that is left to do. It never retries, and never looks at a
/// clock: `Reconciliation` decides when a change is tried, and `ControllerLoop` carries it out.
package protocol Controller: Sendable {
  /// Its name in metrics and log lines, which is frozen after a release.
  var name: String { get }

  /// Whether only the leader makes its changes, which is the default. Every control-plane node
  /// makes passes in any case, so that each has the alerts.
  var needsLeadership: Bool { get }

  /// Reads from the pass, and adds changes and alerts to it. What a controller stores in itself is
  /// lost when the agent ends.
  mutating func plan(_ pass: inout ControllerPass)
}

extension Controller {
  package var needsLeadership: Bool { true }
}
