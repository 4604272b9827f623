import Lifecycle
import Platform
import Transport

extension ActingAgent: InvitationAccess {
  var certificateCheck: String { identity.pin }
  var invitationDrafts: Shared<InvitationDrafts> { agent.invitations }
}
