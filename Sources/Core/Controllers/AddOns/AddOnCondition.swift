package import Projections

/// Whether an add-on does its job. A problem becomes an alert once it lasts.
package struct AddOnCondition: Sendable {
  package enum Finding: Sendable {
    /// With a sentence for the operator.
    case works(String)
    case fails(Alert)
  }

  private static let patience = Duration.seconds(20)

  /// Nil while the add-on is off, or not known.
  package private(set) var finding: Finding?
  private var failingSince: Duration?

  mutating func note(_ new: Finding?, _ pass: inout ControllerPass) {
    finding = new
    guard case .fails(let alert) = new else {
      failingSince = nil
      return
    }
    let since = failingSince ?? pass.now
    failingSince = since
    if pass.hasPassed(since + Self.patience) { pass.alerts.append(alert) }
  }
}
