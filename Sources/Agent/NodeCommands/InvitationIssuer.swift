package import AgentAPI
import Basics
import Certificates
package import Membership
import NodeOptions
package import NodeRuntime
import PlainText
import Platform
import Replication

/// Issues invitations. A repeated request with the same command id gets the same secrets, so that a
/// client can ask again after a lost answer.
package struct InvitationIssuer: NodeOperation {
  let agent: RunningNode

  package init(_ agent: RunningNode) { self.agent = agent }

  /// Issues an invitation. Its secrets are created here; the log gets only their digests.
  package func invite(_ request: InvitationRequest, actor: String, timeout: Duration) async throws
    -> Invitation
  {
    let node = try agent.controlPlane("invite nodes")
    guard let id = CommandID(request.command) else { throw Failure.missingCommandID }
    try Self.check(request)
    let now = node.driver.time.value
    let draft = agent.invitations.withLock { $0.draft(id, request) { .init(request, at: now) } }
    let appended: Appended
    do {
      appended = try await CommandSubmitter(agent).append(
        .issueToken(draft.token), id: id, actor: actor, timeout: timeout)
      agent.invitations.withLock { $0.forget(id) }
    } catch {
      // Without an outcome the draft stays: the client may ask again.
      if let refusal = error as? APIError, refusal.exitCode != .timedOut {
        agent.invitations.withLock { $0.forget(id) }
      }
      throw error
    }
    return Invitation(
      id: draft.token.id.description, index: appended.last,
      token: request.role == "worker" ? nil : draft.first,
      workerToken: request.role == "worker"
        ? draft.first : request.role == nil ? draft.second : nil,
      check: identity.check,
      addresses: ([settings.clusterAddress] + settings.extraClusterAddresses).map(\.description),
      uses: request.uses, expires: draft.token.expires?.rfc3339)
  }

  private static func check(_ request: InvitationRequest) throws(Failure) {
    guard ["worker", "control-plane", nil].contains(request.role) else {
      throw Failure("unknown role \"\(request.role ?? "")\"", .usage)
    }
    guard request.ttlSeconds > 0, request.ttlSeconds <= 10 * 366 * 86400 else {
      throw Failure("an invitation lasts from 1 s to 10 years", .usage)
    }
    guard let token = request.token else { return }
    guard token.utf8.count == 32, bytes(hex: token) != nil, token == token.lowercased(),
      Set(token.utf8).count > 4
    else {
      throw Failure("a token has 32 lower-case hex digits, and not all alike", .usage)
    }
  }

  /// Returns a connection string that admits one node in that role.
  package func connectionString(for role: NodeRole, lifetime: Duration, actor: String) async throws
    -> String
  {
    let request = InvitationRequest(
      command: CommandID.generate().description, uses: 1, ttlSeconds: lifetime.wholeSeconds,
      role: role.name,
      token: nil)
    let invitation = try await invite(request, actor: actor, timeout: .seconds(10))
    let token = invitation.token ?? invitation.workerToken ?? ""
    return "\(settings.clusterAddress)/\(token)/\(invitation.check)"
  }

  /// Returns the answer of an `InvitationProof` for an invitation that still admits nodes.
  package func proof(_ id: String) async throws -> String {
    let cluster = try await agent.controlPlane("invite nodes").cluster()
    let open = cluster.tokens.filter { $0.state(at: .now, recorded: cluster.lastTime) == .active }
    let proofs = open.flatMap(\.issued.secrets).lazy.map { InvitationProof($0.hash) }
    guard let proof = proofs.first(where: { $0.id == id }) else {
      throw Failure("there is no such invitation", .refused)
    }
    return proof.answer(check: identity.check)
  }
}
