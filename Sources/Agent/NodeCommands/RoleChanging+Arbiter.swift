// An arbiter is a control-plane node that serves no Kubernetes API. The node itself remembers that
// in node.json, and reports it to the log with its version.

import AgentAPI
import Membership
import NodeChanges
import NodeFiles
import NodeRuntime
import Platform
import Projections
import Replication

extension RoleChanging {
  /// The name of this role in requests.
  static let arbiterRole = "arbiter"

  /// Makes this node an arbiter, or an ordinary control-plane node. On a worker, that takes effect
  /// with its promotion.
  package func setArbiter(_ isArbiter: Bool) async throws {
    guard isArbiter != (file.isArbiter == true) else { return }
    try changes.begin(.arbiter)
    defer { changes.end() }
    try await agent.apply(.arbiter(isArbiter))
  }

  /// Tells a member whether it is an arbiter.
  func setArbiter(_ isArbiter: Bool, on member: Member) async throws {
    if member.id == file.nodeID { return try await setArbiter(isArbiter) }
    guard !member.record.reported.isFirstRelease else {
      guard isArbiter else { return }
      throw APIError(
        "\(member.name) runs muster 0.1.0, which knows no arbiters. Install a newer one there and "
          + "try again", code: .version, .refused)
    }
    try await client.call(
      API.arbiter.with(.on, isArbiter), at: NodeAddress(member), timeout: .seconds(45))
  }

  /// Refuses a change after which the control plane would have only arbiters.
  func requireOtherAPIServer(than id: NodeID?, to action: String, on node: ControlPlane)
    async throws
  {
    let cluster = await node.cluster()
    guard let id, cluster.controlPlane.count > 1, cluster.apiServers.map(\.id) == [id],
      cluster.controlPlane.allSatisfy({ $0.id == id || $0.record.isArbiter })
    else { return }
    throw APIError(
      "cannot \(action): \(cluster.name(of: id)) has the only API server. Add another "
        + "control-plane node first: muster add-node", code: .lastApiserver, .dangerous)
  }

  /// Returns the effects of `changeArbiter`; nil if the change is another one.
  func arbiterPreview(_ verb: String, of target: String) async -> Preview? {
    guard case .controlPlane(let node) = mode,
      let member = await node.driver.withReplica({ $0.cluster.node(matching: target) }),
      member.isActive, member.isControlPlane,
      verb == (member.record.isArbiter ? "promote" : Self.arbiterRole)
    else { return nil }
    let effect = member.record.isArbiter ? "starts" : "stops"
    return Preview(
      text: "\(member.name) \(effect) serving Kubernetes; the votes stay as they are\n",
      subject: member.name)
  }

  /// Carries out `muster role` for a node that stays a control-plane node.
  func changeArbiter(
    _ member: Member, to isArbiter: Bool, on node: ControlPlane, until deadline: Deadline,
    report: ProgressHandler
  ) async throws {
    let view = await ClusterView.current(on: node, timeout: .seconds(5))
    guard view.basis == .confirmed else {
      throw Failure("timed out: no leader is known; nothing was changed, try again", .timedOut)
    }
    guard !isArbiter || view.state.servingAPIServers.contains(where: { $0.id != member.id }) else {
      throw APIError(
        "cannot make \(member.name) an arbiter: it has the only API server that serves. Add "
          + "another control-plane node first: muster add-node", code: .lastApiserver, .dangerous
      )
    }
    if isArbiter {
      try await Handover(agent).require(of: member, on: node, until: deadline, report)
    }
    try await Drain(agent).draining(member, on: node, until: deadline, report) {
      try await setArbiter(isArbiter, on: member)
    }
    while await node.driver.withReplica({ $0.cluster.node(member.id)?.record.isArbiter })
      != isArbiter
    {
      guard !deadline.hasPassed else {
        throw Failure(
          "timed out: \(member.name) has its new role, which the log will record by itself; see: "
            + "muster status", .timedOut)
      }
      try await Task.sleep(for: .milliseconds(50))
    }
  }
}
