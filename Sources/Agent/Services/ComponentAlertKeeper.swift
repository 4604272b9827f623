import FeatureKit
import Projections

/// Posts the problems of the supervisor and of the leader's controllers. Both have loops of their
/// own, which decide when a failure lasts.
struct ComponentAlertKeeper: Keeper {
  let condition = ConditionID.components
  let duty = "ask its supervisor"
  let longestPass = Duration.seconds(60)
  let problems: @Sendable () async -> [Alert]

  func pass(_ pass: inout KeeperPass) async {
    for alert in await problems() { pass.report(alert) }
    pass.again(after: .seconds(1))
  }
}
