import Certificates
import Lifecycle
import NodeRuntime
import Platform

extension ActingAgent: InvitationAccess {
  var certificateCheck: String { identity.check }
  var invitationDrafts: Shared<InvitationDrafts> { agent.invitations }
}
