import Membership
import NodeKit

/// Decides what `muster role` has to do. Whether the cluster can spare a vote is up to the leader,
/// in `Cluster.decide`.
enum RoleRules {
  enum Plan: Equatable {
    /// The node has the role already.
    case nothing
    /// A control-plane node stops or starts serving Kubernetes. The votes stay as they are.
    case switchArbiter
    case promote
    case demote
  }

  /// - Parameter runsKubernetesHere: whether muster runs Kubernetes on the node that decides.
  static func plan(
    making member: Member, _ role: RequestedRole, in cluster: Cluster, runsKubernetesHere: Bool
  ) throws -> Plan {
    let isDeparting = cluster.departure?.node == member.id
    if member.record.role == role.recorded, !isDeparting {
      return member.record.isArbiter == (role == .arbiter) ? .nothing : .switchArbiter
    }
    if role != .arbiter {
      let action = "make \(member.name) \(RoleMessages.title(of: role))"
      try VersionRules.requireFittingKubernetes(
        of: member.record, as: role.recorded, in: cluster, runsKubernetesHere: runsKubernetesHere,
        to: action)
      try LeaveRules.requireOtherAPIServer(than: member.id, in: cluster, to: action)
    }
    if role == .worker { return .demote }
    if member.record.hasNoNodeKey { throw Refusal.notPromotable(member) }
    return .promote
  }

  /// Refuses a worker that could not read the log.
  static func requireFittingVersion(_ answer: RoleAnswer, of member: Member, in cluster: Cluster)
    throws
  {
    let action = "promote \(member.name)"
    try VersionRules.requireCurrentRelease(answer.version, of: "it", to: action)
    try VersionRules.requireSameFormat(answer.eventFormat, of: "it", to: action)
    try VersionRules.requireReadableLog(
      of: cluster, by: member.name, reading: answer.newestEventFormat, to: action)
  }

  /// Refuses a promotion unless the servers and the worker all say that they reach each other.
  static func requireReachable(
    _ member: Member, inward: Reachability.Findings, outward: Reachability.Findings
  ) throws {
    let problems = inward.problems + outward.problems + inward.unknown + outward.unknown
    guard problems.isEmpty else { throw RoleMessages.notConnected(member, problems) }
  }

  /// Refuses to make an arbiter of the only node whose API server is ready.
  static func requireOtherServingAPIServer(than member: Member, in cluster: Cluster) throws {
    guard cluster.servingAPIServers.allSatisfy({ $0.id == member.id }) else { return }
    throw RoleMessages.onlyServingAPIServer(member)
  }

  /// Returns why a node does not serve in a role yet; nil if it does.
  /// - Parameter cluster: nil if the node that asks has no log any more.
  static func pendingReason(
    of member: Member, as role: NodeRole, by answer: RoleAnswer, in cluster: Cluster?
  ) -> String? {
    guard answer.role == role.name else { return "it still runs as a \(answer.role) node" }
    if let pending = answer.pending { return pending }
    guard role == .controlPlane, let cluster else { return nil }
    return cluster.node(member.id)?.datastoreRole == nil ? "it has no datastore role yet" : nil
  }
}
