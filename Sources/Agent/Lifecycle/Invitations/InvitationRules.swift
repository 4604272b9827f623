import Basics
import Membership
import NodeKit

/// Decides what an invitation admits. Whether its secret is still free is up to the leader, in
/// `Cluster.decide`.
enum InvitationRules {
  /// The random parts of an invitation.
  struct Draw {
    var id: TokenID
    /// 32 hex digits each. Both follow from a secret that the operator has chosen.
    var secrets: (first: String, second: String)
  }

  /// Returns the invitation that a request asks for, or throws why there can be none.
  static func draft(for request: InvitationRequest, from draw: Draw, at now: Timestamp) throws
    -> InvitationDraft
  {
    let role = try role(in: request)
    guard (1...InvitationRequest.longestLifetime.wholeSeconds).contains(request.ttlSeconds) else {
      throw InvitationMessages.wrongLifetime
    }
    if let chosen = request.token { try requireStrong(chosen) }
    let first = request.token ?? draw.secrets.first
    let second = request.token.map(workerSecret(beside:)) ?? draw.secrets.second

    func secret(_ text: String, admitting roles: [NodeRole]) -> TokenIssued.Secret {
      TokenIssued.Secret(hash: Digest(secret: text), roles: roles)
    }
    // Without a role, the first secret admits any node, and the second only a worker.
    var secrets = [secret(first, admitting: role.map { [$0] } ?? [.controlPlane, .worker])]
    if role == nil { secrets.append(secret(second, admitting: [.worker])) }
    return InvitationDraft(
      request: request,
      token: TokenIssued(
        id: draw.id, secrets: secrets, uses: request.uses,
        expires: now + .seconds(request.ttlSeconds)),
      serverSecret: role == .worker ? nil : first,
      workerSecret: role == .worker ? first : role == nil ? second : nil)
  }

  /// The same request gets the same secret for workers, which does not reveal the chosen one.
  private static func workerSecret(beside chosen: String) -> String {
    String(Digest(secret: "worker token " + chosen).description.prefix(32))
  }

  /// Returns the open invitation that has the secrets, uses and lifetime of a draft.
  static func existing(like draft: InvitationDraft, in cluster: Cluster, at now: Timestamp)
    -> Token?
  {
    guard let (token, _) = draft.token.secrets.first.flatMap({ cluster.token(secret: $0.hash) }),
      token.state(at: now, recorded: cluster.lastTime) == .active,
      token.issued.secrets == draft.token.secrets, token.issued.uses == draft.token.uses,
      let expires = token.issued.expires
    else { return nil }
    // Its event is a moment younger than its draft.
    let difference = expires - token.time - .seconds(draft.request.ttlSeconds)
    return difference.magnitude < .seconds(60) ? token : nil
  }

  /// Returns the only role that the request admits; nil if it admits both.
  private static func role(in request: InvitationRequest) throws -> NodeRole? {
    guard let name = request.role else { return nil }
    guard let role = NodeRole.allCases.first(where: { $0.name == name }) else {
      throw InvitationMessages.unknownRole(name)
    }
    return role
  }

  private static func requireStrong(_ secret: String) throws {
    guard secret.utf8.count == 32, bytes(hex: secret) != nil, secret == secret.lowercased(),
      Set(secret.utf8).count > 4
    else { throw InvitationMessages.weakSecret }
  }

  /// Returns the proof with that id, if its invitation still admits nodes.
  static func proof(_ id: String, in cluster: Cluster, at now: Timestamp) throws -> InvitationProof
  {
    let open = cluster.tokens.filter { $0.state(at: now, recorded: cluster.lastTime) == .active }
    let proofs = open.flatMap(\.issued.secrets).lazy.map { InvitationProof($0.hash) }
    guard let proof = proofs.first(where: { $0.id == id }) else {
      throw InvitationMessages.noSuchInvitation
    }
    return proof
  }
}
