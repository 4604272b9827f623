import FeatureKit
import PodNetwork
import Projections

extension KeeperPass {
  /// A small board takes minutes to start Kubernetes.
  private static let probeGracePeriod = Duration.seconds(300)

  /// Reports the lasting failures of a probe, and whether its outcome is still open.
  /// - Parameter isWaiting: whether something could not be tried yet.
  mutating func report(_ ledger: ProbeLedger, as id: ConditionID, isWaiting: Bool) {
    for alert in ledger.alerts { report(alert) }
    guard isWaiting || ledger.isUndecided else { return }
    let alert = Alert(
      id, of: node,
      text: "for five minutes, muster could not find out whether pods work on \(node)",
      fix: "on \(node): muster doctor")
    suspect(alert, gracePeriod: Self.probeGracePeriod)
  }
}
