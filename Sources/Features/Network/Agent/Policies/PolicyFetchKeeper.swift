import FeatureKit
import Kubernetes
import NodeKit
import Platform
import Projections
import Rules

/// Gets the rules for this node's pods from the control plane.
struct PolicyFetchKeeper: Keeper {
  let condition = ConditionID.policyUpdates
  let duty = "follow the NetworkPolicies"
  /// Until the next answer, this node may not reach pods that have started elsewhere.
  let longestPause = Duration.milliseconds(500)
  let components: any ComponentAccess
  /// Takes the rules for `PolicyKeeper`.
  let policy: Shared<NodePolicy?>
  let starting: StartingPods
  /// Waits for rules that differ from a version; nil if none come for a while.
  let poll: @Sendable (String) async throws -> PolicyUpdate?
  var version = ""

  var signals: [VersionSignal] { [components.changes] }

  func alert(about reason: String, on node: String) -> Alert {
    .aboutPolicies(
      condition, on: node, "do not reach \(node), so its rules may be outdated: \(reason)")
  }

  mutating func pass(_ pass: inout KeeperPass) async throws {
    // After a failure it asks for all, so that the next node answers at once.
    let known = exchange(&version, with: "")
    let requirements = await components.networkRequirements
    guard requirements.ranges != nil, requirements.hasPolicies else {
      policy.replace(by: nil)
      return pass.skip()
    }
    let update: PolicyUpdate?
    do { update = try await poll(known) } catch { throw Failure.unanswered(error) }
    version = update?.version ?? known
    if let update {
      policy.replace(by: update.policy)
      starting.work.raise()
    }
    pass.again(after: .zero)
  }
}

extension Alert {
  /// Completes the sentence "the NetworkPolicies ...".
  static func aboutPolicies(_ id: ConditionID, on node: String, _ text: String) -> Alert {
    Alert(id, of: node, text: "the NetworkPolicies \(text)", fix: "on \(node): muster doctor")
  }
}
