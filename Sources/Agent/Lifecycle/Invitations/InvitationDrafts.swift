import Basics
import Membership
import NodeKit

/// An invitation that the log may not have yet, with its secrets.
struct InvitationDraft: Sendable {
  let request: InvitationRequest
  /// What the log will have. It contains only digests of the secrets.
  let token: TokenIssued
  /// Admits a control-plane node; nil in an invitation for workers.
  let serverSecret: String?
  /// Admits only a worker; nil in an invitation for control-plane nodes.
  let workerSecret: String?
}

/// The invitations whose outcome is not known yet. In memory only.
package struct InvitationDrafts: Sendable {
  private static let capacity = 64
  /// The oldest comes first.
  private var drafts: [(id: CommandID, draft: InvitationDraft)] = []

  package init() {}

  /// Returns the draft of an earlier identical request. If there is none, it keeps the new one.
  mutating func keep(_ new: InvitationDraft, for id: CommandID) -> InvitationDraft {
    if let earlier = drafts.first(where: { $0.id == id })?.draft, earlier.request == new.request {
      return earlier
    }
    forget(id)
    drafts.append((id, new))
    if drafts.count > Self.capacity { drafts.removeFirst() }
    return new
  }

  /// Removes a draft once its outcome is known.
  mutating func forget(_ id: CommandID) { drafts.removeAll { $0.id == id } }
}
