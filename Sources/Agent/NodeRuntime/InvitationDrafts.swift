package import AgentAPI
package import Basics
package import Membership
import PlainText
import Platform

/// The secrets of invitations whose outcome is not known yet. In memory only.
package struct InvitationDrafts: Sendable {
  package struct Draft: Sendable {
    var request: InvitationRequest
    package var first: String
    package var second: String
    package var token: TokenIssued

    /// Draws the secrets of an invitation.
    package init(_ request: InvitationRequest, at now: Timestamp) {
      self.request = request
      first = request.token ?? hex(Random.bytes(16))
      second = hex(Random.bytes(16))
      let secrets: [TokenIssued.Secret] =
        switch request.role {
        case "worker": [.init(hash: Digest(secret: first), roles: [.worker])]
        case "control-plane": [.init(hash: Digest(secret: first), roles: [.controlPlane])]
        default:
          [
            .init(hash: Digest(secret: first), roles: [.controlPlane, .worker]),
            .init(hash: Digest(secret: second), roles: [.worker]),
          ]
        }
      token = TokenIssued(
        id: TokenID(Random.number()), secrets: secrets, uses: request.uses,
        expires: now + .seconds(request.ttlSeconds))
    }
  }

  private static let capacity = 64
  private var drafts: [CommandID: Draft] = [:]
  private var order: [CommandID] = []

  /// Returns the draft of an earlier identical request, or creates one.
  package mutating func draft(_ id: CommandID, _ request: InvitationRequest, draw: () -> Draft)
    -> Draft
  {
    if let existing = drafts[id], existing.request == request { return existing }
    let draft = draw()
    if drafts.updateValue(draft, forKey: id) == nil { order.append(id) }
    if order.count > Self.capacity { drafts[order.removeFirst()] = nil }
    return draft
  }

  /// Removes a draft once its outcome is known.
  package mutating func forget(_ id: CommandID) {
    drafts[id] = nil
    order.removeAll { $0 == id }
  }
}
