import Basics
package import Membership
package import NodeKit
import Platform
import Replication

/// The steps of `muster add-node`.
///
/// The secrets are drawn here, and the log gets only their digests. While the outcome is unknown, a
/// request with the same command id gets the same secrets.
package struct InvitationOperation: Sendable {
  private let node: any InvitationAccess

  package init(_ node: any InvitationAccess) { self.node = node }

  /// Issues an invitation, unless the cluster has just that one.
  package func invite(_ request: InvitationRequest, actor: String, timeout: Duration) async throws
    -> Invitation
  {
    let replica = try node.replica(to: "invite nodes")
    guard let id = CommandID(request.command) else { throw Failure.missingCommandID }
    let draw = InvitationRules.Draw(
      id: TokenID(Random.number()), secrets: (hex(Random.bytes(16)), hex(Random.bytes(16))))
    let new = try InvitationRules.draft(for: request, from: draw, at: replica.time)
    if let known = await existing(like: new, for: id, on: replica) {
      var answer = invitation(new, issued: known.issued, at: known.index)
      answer.isUnchanged = true
      return answer
    }
    let draft = node.invitationDrafts.withLock { $0.keep(new, for: id) }

    let outcome = await replica.submit(
      Request(id: id, command: .issueToken(draft.token), actor: actor, origin: node.file.nodeID),
      timeout: timeout)
    if outcome.isDecided { node.invitationDrafts.withLock { $0.forget(id) } }
    let index = try outcome.appended().last
    // A machine may present the secret to this node at once.
    await replica.waitForEvent(after: index - 1, timeout: .seconds(1))
    return invitation(draft, issued: draft.token, at: index)
  }

  /// Returns the invitation of another command. Without a confirmed state, the leader decides.
  private func existing(
    like draft: InvitationDraft, for id: CommandID, on replica: any ReplicaAccess
  ) async -> Token? {
    guard draft.request.token != nil, await replica.confirm(within: .seconds(2)) else { return nil }
    let cluster = await replica.cluster()
    guard cluster.recentCommands[id] == nil else { return nil }
    return InvitationRules.existing(like: draft, in: cluster, at: node.clock.wall)
  }

  private func invitation(_ draft: InvitationDraft, issued: TokenIssued, at index: UInt64)
    -> Invitation
  {
    let addresses = [node.settings.clusterAddress] + node.settings.extraClusterAddresses
    return Invitation(
      id: issued.id.description, index: index, token: draft.serverSecret,
      workerToken: draft.workerSecret, check: node.certificateCheck,
      addresses: addresses.map(\.description), uses: issued.uses,
      expires: issued.expires?.rfc3339)
  }

  /// Returns a connection string that admits one node in that role.
  package func connectionString(for role: NodeRole, lifetime: Duration, actor: String) async throws
    -> String
  {
    let request = InvitationRequest(
      command: CommandID.generate().description, uses: 1, ttlSeconds: lifetime.wholeSeconds,
      role: role.name, token: nil)
    let invitation = try await invite(request, actor: actor, timeout: .seconds(10))
    let token = invitation.token ?? invitation.workerToken ?? ""
    return "\(node.settings.clusterAddress)/\(token)/\(invitation.check)"
  }

  /// Returns the answer of an `InvitationProof` for an invitation that still admits nodes.
  package func proof(_ id: String) async throws -> String {
    let cluster = try await node.replica(to: "invite nodes").cluster()
    return try InvitationRules.proof(id, in: cluster, at: node.clock.wall)
      .answer(check: node.certificateCheck)
  }
}
