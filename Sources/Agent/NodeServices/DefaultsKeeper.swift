import Membership
import NodeKit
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

  var signals: [VersionSignal] { [log.applied] }

  func pass(_ pass: inout KeeperPass) async throws {
    let cluster = await log.cluster()
    let changes = cluster.setup.missingDefaults
    guard !changes.isEmpty, cluster.isUpgraded(to: release) else { return }
    pass.again(after: .seconds(10))
    guard cluster.setup.openRollout == nil, await isLeading() else { return }
    guard let reason = cluster.setup.abortReason(ofChangeTo: changes.map(\.key)) else {
      return try await begin(RolloutPlan(changing: changes))
    }
    let words = changes.map { "\($0.key)=\($0.summary)" }.joined(separator: " ")
    pass.report(
      Alert(
        condition, text: "the cluster lacks the defaults of muster \(release): \(reason)",
        fix: "mend that cause, or choose other values, and run: muster set \(words)"))
  }
}
