import Membership
package import NodeKit
import Platform
import Replication

/// The steps of `muster remove-node`, on a server that stays.
package struct RemoveOperation: Sendable {
  private let node: any DepartureAccess

  package init(_ node: any DepartureAccess) { self.node = node }

  /// Removes a node. The notes of the answer say what is lost, and what remains of it.
  package func remove(_ removal: RemovalRequest, actor: String, timeout: Duration) async throws
    -> Appended
  {
    guard let id = CommandID(removal.command) else { throw Failure.missingCommandID }
    let replica = try node.replica(to: "remove nodes")
    let time = node.countdown(timeout)
    let cluster = await replica.cluster()
    var notes: [String] = []
    let member = cluster.node(matching: removal.target)
    if let member {
      let left = try await Handover(node, replica).salvage(
        of: member, within: removal.force ? timeout / 3 : .zero)
      notes += left.map { [LeaveMessages.lostAtRemoval($0)] } ?? []
      notes += Self.remains(of: member, in: cluster, hasCAKey: node.hasCAKey)
    }
    let request = Request(
      id: id, command: .removeNode(.init(target: removal.target, force: removal.force)),
      actor: actor, reason: removal.reason, origin: node.file.nodeID)
    let drain = DrainOperation(node, replica, ignoresBudgets: removal.ignoresBudgets == true)
    let outcome = await drain.submit(
      request, timeout: max(time.remaining, timeout / 2)
    ) { notes.insert($0, at: 0) }
    var appended = try outcome.appended()
    await replica.waitForEvent(after: appended.last - 1, timeout: .seconds(1))
    appended.notes = member == nil ? nil : notes
    return appended
  }

  /// Returns what a removed member can still do.
  static func remains(of member: Member, in cluster: Cluster, hasCAKey: Bool) -> [String] {
    var notes = [
      member.record.kubernetes == nil
        ? LeaveMessages.foreignWorkloads(on: member.name)
        : LeaveMessages.removedNode(agentEndsContainers: cluster.setup.programs != nil)
    ]
    if member.isControlPlane, hasCAKey {
      notes.append(LeaveMessages.heldCAKey(member.name))
    }
    if let certificate = member.certificate(.kubelet) {
      notes.append(
        LeaveMessages.kubeletCertificate(of: member.name, validUntil: certificate.expires))
    }
    return notes
  }
}
