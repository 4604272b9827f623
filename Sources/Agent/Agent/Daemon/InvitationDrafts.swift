// Issues invitations. A repeated request with the same command id gets the same secrets, so that a
// client can ask again after a lost answer.

import AgentAPI
import Certificates
import Crypto
import FoundationEssentials
import Membership
import NodeOptions
import Platform
import Replication
import Synchronization

/// The secrets of invitations whose outcome is not known yet. In memory only.
struct InvitationDrafts: Sendable {
  struct Draft: Sendable {
    var request: InvitationRequest
    var first: String
    var second: String
    var token: TokenIssued
  }

  private static let capacity = 64
  private var drafts: [CommandID: Draft] = [:]
  private var order: [CommandID] = []

  /// Returns the draft of an earlier identical request, or creates one.
  mutating func draft(_ id: CommandID, _ request: InvitationRequest, draw: () -> Draft) -> Draft {
    if let existing = drafts[id], existing.request == request { return existing }
    let draft = draw()
    if drafts.updateValue(draft, forKey: id) == nil { order.append(id) }
    if order.count > Self.capacity { drafts[order.removeFirst()] = nil }
    return draft
  }

  /// Removes a draft once its outcome is known.
  mutating func forget(_ id: CommandID) {
    drafts[id] = nil
    order.removeAll { $0 == id }
  }
}

extension Daemon {
  /// Issues an invitation. Its secrets are created here; the log gets only their digests.
  func invite(_ request: InvitationRequest, actor: String, timeout: Duration) async throws
    -> Invitation
  {
    let node = try controlPlane("invite nodes")
    guard let id = CommandID(request.command) else { throw Query.missingCommandID }
    try Self.check(request)
    let now = await node.driver.withReplica(\.time)
    let draft = invitations.withLock { $0.draft(id, request) { Self.draw(request, now) } }
    let appended: Appended
    do {
      appended = try await append(.issueToken(draft.token), id: id, actor: actor, timeout: timeout)
      invitations.withLock { $0.forget(id) }
    } catch {
      // Without an outcome the draft stays: the client may ask again.
      if let refusal = error as? APIError, refusal.exitCode != .timedOut {
        invitations.withLock { $0.forget(id) }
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

  private static func draw(_ request: InvitationRequest, _ now: Timestamp) -> InvitationDrafts.Draft
  {
    let first = request.token ?? hex(Random.bytes(16))
    let second = hex(Random.bytes(16))
    let secrets: [TokenIssued.Secret] =
      switch request.role {
      case "worker": [.init(hash: digest(first), roles: [.worker])]
      case "control-plane": [.init(hash: digest(first), roles: [.controlPlane])]
      default:
        [
          .init(hash: digest(first), roles: [.controlPlane, .worker]),
          .init(hash: digest(second), roles: [.worker]),
        ]
      }
    return InvitationDrafts.Draft(
      request: request, first: first, second: second,
      token: TokenIssued(
        id: TokenID(Random.number()), secrets: secrets, uses: request.uses,
        expires: now.adding(seconds: request.ttlSeconds)))
  }
}
