import Basics
import Membership
package import Projections

/// Whether an add-on does its job. A problem becomes an alert once it lasts.
package struct AddOnCondition: Sendable {
  package enum Finding: Sendable {
    /// With a sentence for the operator.
    case works(String)
    case fails(Alert)
    /// Its old pods serve, while new ones start or fail.
    case restarts(Alert)
    case rejects(Alert)
  }

  private static let gracePeriod = Duration.seconds(20)
  /// A new pod may have to pull its image.
  private static let restartGracePeriod = Duration.seconds(300)

  /// Nil while the add-on is off, or not known.
  package private(set) var finding: Finding?
  /// The `KubernetesSetup.index` that the finding is about.
  package private(set) var setupIndex: UInt64 = 0
  private var failingSince: Instant?

  package init() {}

  package mutating func note(_ new: Finding?, _ pass: inout ControllerPass) {
    finding = new
    setupIndex = pass.cluster.setup.index
    switch new {
    case nil, .works: failingSince = nil
    case .fails(let alert), .rejects(let alert): raise(alert, after: Self.gracePeriod, &pass)
    case .restarts(let alert): raise(alert, after: Self.restartGracePeriod, &pass)
    }
  }

  private mutating func raise(
    _ alert: Alert, after gracePeriod: Duration, _ pass: inout ControllerPass
  ) {
    let since = failingSince ?? pass.now
    failingSince = since
    if pass.hasPassed(since + gracePeriod) { pass.alerts.append(alert) }
  }
}
