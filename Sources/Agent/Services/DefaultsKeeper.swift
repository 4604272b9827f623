import FeatureKit
import Membership
import Platform
import Projections

/// While this node leads, gives an older cluster today's defaults, once all its nodes are upgraded.
struct DefaultsKeeper: Keeper {
  let condition: ConditionID = "defaults"
  let duty = "give the cluster the defaults of this release"
  /// This program's release.
  let release: String
  let log: any ClusterLog
  let isLeading: @Sendable () async -> Bool
  let begin: @Sendable (RolloutPlan) async throws -> Void
  /// The changes that the last pass has found.
  var changes: [Setting] = []

  var signals: [VersionSignal] { [log.applied] }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    let cluster = await log.cluster()
    changes = cluster.setup.missingDefaults.map { Self.fitting($0, to: cluster) }
    guard !changes.isEmpty, cluster.isUpgraded(to: release) else { return }
    pass.again(after: .seconds(10))
    guard cluster.setup.openRollout == nil, await isLeading() else { return }
    if let reason = cluster.setup.abortReason(ofChangeTo: changes.map(\.key)) {
      pass.report(alert(about: reason, on: pass.node))
    } else {
      try await begin(RolloutPlan(changing: changes))
    }
  }

  /// The command needs `--force` for NetworkPolicies that exist, and for a worker that is away.
  func alert(about reason: String, on node: String) -> Alert {
    let words = changes.map { "\($0.key)=\($0.summary)" }.joined(separator: " ")
    return Alert(
      condition, text: "the cluster lacks the defaults of muster \(release): \(reason)",
      fix: "mend that cause, or choose other values, and run: muster set --force \(words)")
  }

  /// An API server that its operator runs would lack the key with which the others encrypt Secrets.
  private static func fitting(_ change: Setting, to cluster: Cluster) -> Setting {
    let hasForeignServer = cluster.controlPlane.contains {
      $0.record.hasKubernetes && !$0.runs(.apiserver)
    }
    return change.key == SettingKey.hardening && hasForeignServer
      ? Setting(change.key, isOn: false) : change
  }
}
