import Basics
import FeatureKit
import Logging
import Membership
import NodeKit
import Platform
import Projections

/// Looks for lost nodes that still run a control plane. A node that recovered the cluster at the
/// same time never dials this one.
struct SplitBrainKeeper: Keeper {
  let condition = ConditionID(kind: Alert.rival)
  let duty = "look for lost nodes"
  let spacing = Duration.seconds(5)
  let log: any ClusterLog
  let client: any NodeCaller
  /// The hosts of `--peer`.
  let hosts: [String: Host]

  var signals: [VersionSignal] { [log.applied] }

  func pass(_ pass: inout KeeperPass) async {
    // The search reads all nodes, so it stays off the replica's event loop.
    let lost = log.memberDirectory.recovery == nil ? [] : await log.cluster().lostNodes
    if !lost.isEmpty { pass.again(after: spacing) }
    for member in lost {
      let address = NodeAddress(member).preferring(hosts)
      // A lost node is expected to be silent.
      guard
        let answer = try? await client.call(API.membershipState, at: address, timeout: .seconds(2)),
        answer.cluster == log.memberDirectory.cluster.description
      else { continue }
      pass.report(alert(about: member, hasRecovered: answer.departure != nil))
    }
  }

  private func alert(about member: Member, hasRecovered: Bool) -> Alert {
    Alert(
      condition, of: member.name,
      text: hasRecovered
        ? "\(member.name) goes on with this cluster as well, separately: what changes on one side"
          + " does not reach the other"
        : "\(member.name) still runs as a member from before the recovery",
      fix: hasRecovered
        ? "keep the side that the workers follow (muster nodes); on the other:"
          + " muster rejoin --force"
        : "muster rejoin --force on \(member.name)")
  }
}
