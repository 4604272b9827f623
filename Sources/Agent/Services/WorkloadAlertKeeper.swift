import FeatureKit
import Membership
import Projections

/// While this node leads, regularly runs the check of the workloads that `muster health` has, so
/// that `status` and the metrics show its result, too.
struct WorkloadAlertKeeper: Keeper {
  let condition = ConditionID.workloads
  let duty = "check the workloads"
  let log: any ControlPlaneAccess
  /// Returns nil only if they are known to be right.
  let check: @Sendable (Cluster) async -> Alert?

  func pass(_ pass: inout KeeperPass) async {
    pass.again(after: .seconds(60))
    let cluster = await log.cluster()
    guard cluster.runsKubernetes, !cluster.servingAPIServers.isEmpty, await log.isLeading() else {
      return pass.skip()
    }
    guard let alert = await check(cluster) else { return }
    pass.suspect(alert)
    pass.again(after: .seconds(5))
  }
}
