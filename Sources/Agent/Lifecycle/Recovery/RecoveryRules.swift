import Basics
import Membership
import NodeKit
import Projections

/// Chooses the members that a recovering node asks, and interprets their answers. `RecoveryPlan`
/// then decides. It is in `Projections`, since the simulator runs it, too.
enum RecoveryRules {
  /// Any one worker shows that the cluster works elsewhere.
  private static let surveyedWorkers = 32

  static func requirePrintable(reason: String) throws {
    guard reason.utf8.count > 1024 || hasControlCharacters(reason) else { return }
    throw RecoveryMessages.unprintableReason
  }

  /// Returns all control-plane nodes, and some workers from all ages of the cluster.
  static func surveyed(in tail: Cluster) -> [Member] {
    let workers = tail.nodes.filter { $0.isActive && !$0.isControlPlane && !$0.record.hasNoNodeKey }
    let step = max(1, (workers.count + surveyedWorkers - 1) / surveyedWorkers)
    return tail.controlPlane + stride(from: 0, to: workers.count, by: step).map { workers[$0] }
  }

  /// Returns what it means that a member has not said what it has.
  static func response(of member: Member, failingWith error: any Error) -> RecoveryPlan.Response {
    guard member.isControlPlane else { return .silent }
    if let refusal = error as? APIError {
      return refusal.code == .notAllowed ? .silent : .refuses("says: \(refusal.error)")
    }
    let isSilence = error.exitStatus.mayPass || error.exitStatus == .identity
    return isSilence ? .silent : .refuses("gives no usable answer (\(error)). Stop its agent")
  }

  /// A worker has no log, and no incarnation of its own may make the next one overflow.
  static func response(ofWorker inventory: NodeInventory) -> RecoveryPlan.Response {
    guard inventory.incarnation < 1 << 32 else { return .silent }
    var inventory = inventory
    inventory.events = []
    return .holds(inventory)
  }

  /// Returns the followers that do not count again yet.
  static func lateFollowers(of event: ClusterRecovered, in cluster: Cluster) -> [String] {
    let followers = event.followers.compactMap(cluster.node)
    return followers.filter { $0.datastoreRole == nil || !$0.isHealthy }.map(\.name)
  }
}
